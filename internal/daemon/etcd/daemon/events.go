// SPDX-License-Identifier: Apache-2.0

package daemon

import (
	"context"
	"errors"
	"slices"
	"time"

	"github.com/coreos/go-systemd/v22/daemon"
	"github.com/spf13/cobra"

	"github.com/muster-project/muster/internal/daemon/etcd/member"
)

// events returns the command that runs the etcd for Events.
func (c *command) events() *cobra.Command {
	// A restart takes less than the timeout, and the election of another controller manager, which does not start
	// without Events, takes more. The quota is etcd's own default: Events of an hour at 500 a second.
	e := member.Events{Interval: 3 * time.Second, Timeout: 5 * time.Second, QuotaBytes: 2 << 30}
	cmd := &cobra.Command{
		Use: "events", Short: "Run the etcd for Events of a control plane until SIGTERM", Args: arguments("events", ""),
		RunE: func(cmd *cobra.Command, _ []string) error {
			if len(e.Servers) == 0 || slices.Contains([]string{e.DataDir, e.Listen, e.Relay, e.TLS.CA, e.TLS.Cert, e.TLS.Key}, "") {
				return usageError{errors.New("events needs --ca, --cert, --data-dir, --key, --listen, --relay and --servers")}
			}
			context.AfterFunc(cmd.Context(), func() { notify(daemon.SdNotifyStopping) })
			return e.Serve(cmd.Context(), &eventsProgress{progress{log: c.log}})
		},
	}
	flags := cmd.Flags()
	flags.StringVar(&e.DataDir, "data-dir", "", "directory for the data, which is deleted if they are not complete")
	flags.StringVar(&e.Listen, "listen", "", "ADDRESS:PORT of this host's server")
	flags.StringVar(&e.Relay, "relay", "", "ADDRESS:PORT at which the API server reaches the server that is in use")
	flags.StringSliceVar(&e.Servers, "servers", nil, "ADDRESS:PORT of all servers; the first one that answers is used")
	flags.StringVar(&e.TLS.CA, "ca", "", "certificates of the CA of clients and servers")
	flags.StringVar(&e.TLS.Cert, "cert", "", "certificate of this host")
	flags.StringVar(&e.TLS.Key, "key", "", "its key")
	return cmd
}

// eventsProgress keeps the status when it is ready, which names the server in use.
type eventsProgress struct{ progress }

func (*eventsProgress) Ready() { notify(daemon.SdNotifyReady) }
