// SPDX-License-Identifier: Apache-2.0

// Command cert-manager runs the controller, the webhook or the CA injector of
// github.com/cert-manager/cert-manager, as its first argument selects. That project's own programs
// are modules without releases, which no module proxy has.
package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/cert-manager/cert-manager/pkg/healthz"
	logf "github.com/cert-manager/cert-manager/pkg/logs"
	"github.com/cert-manager/cert-manager/pkg/util"
	"k8s.io/utils/clock"
	ctrl "sigs.k8s.io/controller-runtime"

	_ "golang.org/x/crypto/x509roots/fallback" // Mozilla's CAs, for ACME servers: the image has no others
)

// namespace has the leases, and the Secrets of ClusterIssuers.
const namespace = "cert-manager"

func main() {
	logf.InitLogs()
	ctrl.SetLogger(logf.Log)
	err := run(ctrl.SetupSignalHandler(), os.Args[1:])
	logf.FlushLogs()
	if err != nil {
		fmt.Fprintln(os.Stderr, "cert-manager:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, args []string) error {
	programs := map[string]func(context.Context, []string) error{"controller": runController, "webhook": runWebhook, "cainjector": runInjector}
	if len(args) == 0 || programs[args[0]] == nil {
		return errors.New("the first argument has to be controller, webhook or cainjector")
	}
	logf.Log.Info("starting", "program", args[0], "version", util.AppVersion)
	return programs[args[0]](logf.NewContext(ctx, logf.Log, args[0]), args[1:])
}

// newManager returns a manager that runs its work only while it holds the lease. It serves
// /healthz and /readyz on port 9403.
func newManager(program, lease string, options ctrl.Options) (ctrl.Manager, error) {
	config, err := ctrl.GetConfig()
	if err != nil {
		return nil, fmt.Errorf("find the API server: %w", err)
	}
	options.LeaderElection, options.LeaderElectionReleaseOnCancel = true, true
	options.LeaderElectionNamespace, options.LeaderElectionID = namespace, lease
	// cert-manager's defaults, which outlast the restart of an API server.
	options.LeaseDuration, options.RenewDeadline = new(60*time.Second), new(40*time.Second)
	options.RetryPeriod = new(5 * time.Second)
	options.HealthProbeBindAddress, options.Metrics.BindAddress = ":9403", "0"
	manager, err := ctrl.NewManager(util.RestConfigWithUserAgent(config, program), options)
	if err != nil {
		return nil, fmt.Errorf("create the manager of the %s: %w", program, err)
	}
	// Renewals are timers, which would be late after the machine was suspended: a restart sets them again.
	return manager, manager.AddHealthzCheck("clock", healthz.NewClockHealthAdaptor(clock.RealClock{}).Check)
}
