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

	"github.com/muster-project/muster/internal/daemon/liveness"
	"github.com/muster-project/muster/internal/daemon/lowdisk"
	"github.com/muster-project/muster/internal/daemon/reconciler"
	"github.com/muster-project/muster/internal/daemon/shutdown"
	"github.com/muster-project/muster/internal/daemon/underlay"
	"github.com/muster-project/muster/templates"
)

// reconcile runs as a service on every node.
func reconcile(ctx context.Context, args []string, _ io.Reader, out io.Writer) error {
	flags := flag.NewFlagSet("reconcile", flag.ContinueOnError)
	path := flags.String("config", templates.ReconcilerConfigPath, "what the node has to be like")
	if err := flags.Parse(args); err != nil {
		return err
	}
	config, err := readConfig[templates.Reconciler](*path)
	if err != nil {
		return err
	}
	logger := log.New(out, "", 0)
	systemd := &local.Systemd{}
	r := reconciler.Reconciler{
		Config:         config,
		Host:           &host.Host{Root: "/", Exec: local.Exec{}, Units: systemd, Now: time.Now},
		Kernel:         reconciler.Linux{},
		API:            &local.API{Path: func(p string) string { return p }},
		As:             credentials(config.Server, "flannel"),
		RestartFlannel: func(ctx context.Context) error { return systemd.Restart(ctx, templates.FlanneldService) },
		Logf:           logger.Printf,
	}
	if config.Underlay != nil {
		r.Underlay = underlay.Uplink(*config.Underlay)
	}
	guard := shutdown.Guard{Node: config.Node, API: r.API, As: r.As, Host: &shutdown.Systemd{}, Logf: logger.Printf}
	go guard.Run(ctx)
	go guard.AfterBoot(ctx)
	if config.Volumes != nil {
		go lowdisk.Reporter{Node: config.Node, Space: *config.Volumes, API: r.API, As: r.As, Logf: logger.Printf}.Run(ctx)
	}
	go liveness.Run(ctx, systemd.Kill, logger)
	err = r.Run(ctx)
	guard.LeaveLate(context.WithoutCancel(ctx))
	return err
}
