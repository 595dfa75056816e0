// SPDX-License-Identifier: Apache-2.0

package pod

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/health/diagnose/service"
	"github.com/muster-project/muster/internal/network/netprobe"
	"github.com/muster-project/muster/internal/system/resolvconf"
)

// Inside runs do in the network of a running pod of this host: sockets that it opens and programs
// that it starts are there. Everything else is the host's, such as files and process IDs.
func Inside(h *host.Host, uid string, do func() error) error {
	ns, err := namespaceOf(h, uid)
	if err != nil {
		return err
	}
	defer ns.file.Close()
	return ns.inside(do)
}

func namespaceOf(h *host.Host, uid string) (*namespace, error) {
	pid := service.Processes(h, []string{uid})[uid]
	if pid == "" {
		return nil, fmt.Errorf("no process of the pod with UID %s runs on this host", uid)
	}
	file, err := os.Open(h.Path("/proc/" + pid + "/ns/net"))
	if err != nil {
		return nil, fmt.Errorf("open the pod's network: %w", err)
	}
	return &namespace{file}, nil
}

// Dialer returns a function that connects from the network of a running pod of this host.
func Dialer(h *host.Host, uid string) netprobe.Dial {
	return func(ctx context.Context, network, address string) (conn net.Conn, err error) {
		inside := Inside(h, uid, func() error {
			conn, err = (&net.Dialer{}).DialContext(ctx, network, address)
			return nil
		})
		return conn, errors.Join(inside, err)
	}
}

// nameServerOf returns the first name server of a running pod, or an invalid address.
func nameServerOf(h *host.Host, uid string) netip.Addr {
	servers := resolvconf.Servers(h.Path("/proc/" + service.Processes(h, []string{uid})[uid] + "/root/etc/resolv.conf"))
	return cmp.Or(servers...)
}
