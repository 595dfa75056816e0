// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"sync/atomic"
	"time"

	"github.com/cert-manager/cert-manager/pkg/controller"
	logf "github.com/cert-manager/cert-manager/pkg/logs"
	"golang.org/x/sync/errgroup"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/discovery"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/manager"

	// Each registers a type of Issuer.
	_ "github.com/cert-manager/cert-manager/pkg/issuer/acme"
	_ "github.com/cert-manager/cert-manager/pkg/issuer/ca"
	_ "github.com/cert-manager/cert-manager/pkg/issuer/selfsigned"
	_ "github.com/cert-manager/cert-manager/pkg/issuer/vault"
	_ "github.com/cert-manager/cert-manager/pkg/issuer/venafi"
)

// runController issues and renews certificates. It is ready when it holds the lease and has read
// all objects, so that a missing right fails the rollout.
func runController(ctx context.Context, args []string) error {
	s, err := parseSettings(args)
	if err != nil {
		return err
	}
	m, err := newManager("controller", "cert-manager-controller", ctrl.Options{})
	if err != nil {
		return err
	}
	api, err := discovery.NewDiscoveryClientForConfig(m.GetConfig())
	if err != nil {
		return fmt.Errorf("create a client of the API server: %w", err)
	}
	var ready atomic.Bool
	err = errors.Join(
		m.AddReadyzCheck("controllers", func(*http.Request) error {
			if !ready.Load() {
				return errors.New("not started")
			}
			return nil
		}),
		m.Add(manager.RunnableFunc(func(ctx context.Context) error {
			if s.EnableGatewayAPI {
				if err := waitForGatewayAPI(ctx, api); err != nil {
					return err
				}
			}
			return runControllers(ctx, s, &ready)
		})))
	if err != nil {
		return err
	}
	return m.Start(ctx)
}

// waitForGatewayAPI returns when the API server has Gateways and HTTPRoutes. The add-on ingress
// defines them while this program starts, and cert-manager would end without them.
func waitForGatewayAPI(ctx context.Context, api discovery.ServerResourcesInterface) error {
	return wait.PollUntilContextCancel(ctx, 2*time.Second, true, func(ctx context.Context) (bool, error) {
		list, err := api.ServerResourcesForGroupVersion("gateway.networking.k8s.io/v1")
		has := func(name string) bool {
			return slices.ContainsFunc(list.APIResources, func(r metav1.APIResource) bool { return r.Name == name })
		}
		if err == nil && has("gateways") && has("httproutes") {
			return true, nil
		}
		logf.FromContext(ctx).Info("waiting for the CustomResourceDefinitions of the Gateway API", "error", err)
		return false, nil
	})
}

// runControllers returns when ctx ends or a controller fails.
func runControllers(ctx context.Context, s settings, ready *atomic.Bool) error {
	group, ctx := errgroup.WithContext(ctx)
	factory, err := controller.NewContextFactory(ctx, s.ContextOptions)
	if err != nil {
		return fmt.Errorf("connect to the API server: %w", err)
	}
	shared, err := factory.Build()
	if err != nil {
		return fmt.Errorf("connect to the API server: %w", err)
	}
	for _, name := range s.controllers {
		c, err := controller.Known()[name](factory)
		if err != nil {
			return fmt.Errorf("create the controller %s: %w", name, err)
		}
		group.Go(func() error { return c.Run(s.workers, ctx) })
	}
	group.Go(func() error { return serveMetrics(ctx, shared) })
	readObjects(ctx.Done(), shared)
	ready.Store(ctx.Err() == nil)
	return group.Wait()
}

// readObjects starts the informers that the controllers have requested, and waits until they
// have all objects or stop is closed.
func readObjects(stop <-chan struct{}, c *controller.Context) {
	c.SharedInformerFactory.Start(stop)
	c.KubeSharedInformerFactory.Start(stop)
	c.HTTP01ResourceMetadataInformersFactory.Start(stop)
	if c.GatewaySolverEnabled { // HTTPRoutes are always requested
		c.GWShared.Start(stop)
		c.GWShared.WaitForCacheSync(stop)
	}
	c.SharedInformerFactory.WaitForCacheSync(stop)
	c.KubeSharedInformerFactory.WaitForCacheSync(stop)
	c.HTTP01ResourceMetadataInformersFactory.WaitForCacheSync(stop)
}

// serveMetrics serves /metrics on port 9402 until ctx ends.
func serveMetrics(ctx context.Context, c *controller.Context) error {
	kinds := c.SharedInformerFactory.Certmanager().V1()
	c.Metrics.SetupCertificateCollector(kinds.Certificates().Lister())
	c.Metrics.SetupIssuerCollector(kinds.Issuers().Lister())
	c.Metrics.SetupClusterIssuerCollector(kinds.ClusterIssuers().Lister())
	c.Metrics.SetupACMECollector(c.SharedInformerFactory.Acme().V1().Challenges().Lister())
	listener, err := new(net.ListenConfig).Listen(ctx, "tcp", ":9402")
	if err != nil {
		return fmt.Errorf("serve metrics: %w", err)
	}
	server := c.Metrics.NewServer(listener)
	defer context.AfterFunc(ctx, func() { _ = server.Close() })()
	if err := server.Serve(listener); !errors.Is(err, http.ErrServerClosed) {
		return fmt.Errorf("serve metrics: %w", err)
	}
	return nil
}
