// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"fmt"

	cmapi "github.com/cert-manager/cert-manager/pkg/apis/certmanager/v1"
	"github.com/cert-manager/cert-manager/pkg/controller/cainjector"
	corev1 "k8s.io/api/core/v1"
	apiextensions "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/scheme"
	apiregistration "k8s.io/kube-aggregator/pkg/apis/apiregistration/v1"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
)

// runInjector copies CAs into the webhook configurations, APIServices and
// CustomResourceDefinitions that have an annotation cert-manager.io/inject-ca-from*.
func runInjector(ctx context.Context, args []string) error {
	if len(args) > 0 {
		return fmt.Errorf("cainjector has no arguments, and got %q", args)
	}
	kinds, all := runtime.NewScheme(), runtime.NewSchemeBuilder(scheme.AddToScheme, cmapi.AddToScheme, apiextensions.AddToScheme, apiregistration.AddToScheme)
	if err := all.AddToScheme(kinds); err != nil {
		return fmt.Errorf("register the kinds of objects: %w", err)
	}
	manager, err := newManager("cainjector", "cert-manager-cainjector-leader-election", ctrl.Options{
		Scheme: kinds,
		// Otherwise it would have all Secrets of the cluster in memory.
		Client: client.Options{Cache: &client.CacheOptions{DisableFor: []client.Object{&corev1.Secret{}}}},
	})
	if err != nil {
		return err
	}
	err = cainjector.RegisterAllInjectors(ctx, manager, cainjector.SetupOptions{
		EnableCertificatesDataSource: true,
		EnabledReconcilersFor: map[string]bool{
			cainjector.MutatingWebhookConfigurationName: true, cainjector.ValidatingWebhookConfigurationName: true,
			cainjector.APIServiceName: true, cainjector.CustomResourceDefinitionName: true,
		},
	})
	if err != nil {
		return fmt.Errorf("register the injectors: %w", err)
	}
	return manager.Start(ctx)
}
