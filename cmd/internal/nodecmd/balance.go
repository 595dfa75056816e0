// SPDX-License-Identifier: Apache-2.0

package nodecmd

import (
	"context"
	"flag"
	"io"
	"log/slog"

	"github.com/muster-project/muster/internal/agent/host/local"
	"github.com/muster-project/muster/internal/daemon/balancer"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/templates"
)

// balance runs as a service on every node.
func balance(ctx context.Context, args []string, _ io.Reader, out io.Writer) error {
	flags := flag.NewFlagSet("balance", flag.ContinueOnError)
	config := flags.String("config", templates.BalancerConfigPath, "where to listen, and the API servers")
	memory := flags.String("memory", templates.BalancerMemoryPath, "file for the API servers that the API lists")
	status := flags.String("status", templates.BalancerStatusPath, "file for the state of the API servers")
	if err := flags.Parse(args); err != nil {
		return err
	}
	ca, cert, key := templates.BalancerCredentials()
	b := balancer.Balancer{
		ConfigPath: *config, MemoryPath: *memory, StatusPath: *status,
		API: &local.API{Path: func(p string) string { return p }},
		As:  kube.Credentials{CA: ca, Cert: cert, Key: key},
		Log: slog.New(slog.NewTextHandler(out, &slog.HandlerOptions{ReplaceAttr: withoutTime})),
	}
	return b.Run(ctx)
}

// withoutTime leaves out what the journal has.
func withoutTime(groups []string, a slog.Attr) slog.Attr {
	if len(groups) == 0 && a.Key == slog.TimeKey {
		return slog.Attr{}
	}
	return a
}
