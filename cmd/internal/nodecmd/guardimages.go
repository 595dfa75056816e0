// SPDX-License-Identifier: Apache-2.0

package nodecmd

import (
	"context"
	"flag"
	"io"
	"log"
	"time"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/agent/host/local"
	"github.com/muster-project/muster/internal/daemon/imageguard"
	"github.com/muster-project/muster/templates"
)

// guardImages runs as a service on the nodes of a cluster whose registry add-on is a mirror.
func guardImages(ctx context.Context, args []string, _ io.Reader, out io.Writer) error {
	if err := flag.NewFlagSet("guard-images", flag.ContinueOnError).Parse(args); err != nil {
		return err
	}
	guard := imageguard.Guard{
		API:  &local.API{Path: func(p string) string { return p }},
		As:   credentials("https://"+templates.LocalAPIAddress().String(), "flannel"),
		Host: &host.Host{Root: "/", Now: time.Now},
		Log:  log.New(out, "", 0),
	}
	return guard.Run(ctx)
}
