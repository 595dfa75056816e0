// SPDX-License-Identifier: Apache-2.0

package main

import (
	"errors"
	"fmt"
	"slices"

	config "github.com/cert-manager/cert-manager/internal/apis/config/controller"
	"github.com/cert-manager/cert-manager/internal/apis/config/controller/scheme"
	defaults "github.com/cert-manager/cert-manager/internal/apis/config/controller/v1alpha1"
	"github.com/cert-manager/cert-manager/pkg/apis/config/controller/v1alpha1"
	"github.com/cert-manager/cert-manager/pkg/controller"
	gateways "github.com/cert-manager/cert-manager/pkg/controller/certificate-shim/gateways"
	dns "github.com/cert-manager/cert-manager/pkg/issuer/acme/dns/util"
	"github.com/spf13/pflag"
	"k8s.io/apimachinery/pkg/api/resource"
)

// settings are those of the controller.
type settings struct {
	controller.ContextOptions
	controllers []string // names
	workers     int      // of each controller
}

// parseSettings returns cert-manager's defaults, with what the arguments change.
func parseSettings(args []string) (settings, error) {
	c, err := defaultConfiguration()
	if err != nil {
		return settings{}, fmt.Errorf("read the defaults of the controller: %w", err)
	}
	flags := pflag.NewFlagSet("controller", pflag.ContinueOnError)
	flags.StringVar(&c.ACMEHTTP01Config.SolverImage, "acme-http01-solver-image", "", "image of the pods that answer HTTP-01 challenges")
	flags.BoolVar(&c.GatewayAPIConfig.Enabled, "enable-gateway-api", false, "create Certificates for Gateways, and HTTPRoutes for challenges")
	if err := flags.Parse(args); err != nil {
		return settings{}, err
	}
	if c.ACMEHTTP01Config.SolverImage == "" {
		return settings{}, errors.New("--acme-http01-solver-image is missing")
	}
	s := settings{ContextOptions: contextOptions(c), controllers: slices.Clone(defaults.DefaultEnabledControllers), workers: c.NumberOfConcurrentWorkers}
	if s.EnableGatewayAPI {
		s.controllers = append(s.controllers, gateways.ControllerName)
	}
	return s, nil
}

func defaultConfiguration() (config.ControllerConfiguration, error) {
	var c config.ControllerConfiguration
	kinds, _, err := scheme.NewSchemeAndCodecs()
	if err != nil {
		return c, err
	}
	versioned := &v1alpha1.ControllerConfiguration{}
	kinds.Default(versioned)
	err = kinds.Convert(versioned, &c, nil)
	return c, err
}

func contextOptions(c config.ControllerConfiguration) controller.ContextOptions {
	solver, shim := c.ACMEHTTP01Config, c.IngressShimConfig
	return controller.ContextOptions{
		KubernetesAPIQPS: c.KubernetesAPIQPS, KubernetesAPIBurst: c.KubernetesAPIBurst,
		IssuerOptions: controller.IssuerOptions{
			ClusterResourceNamespace:        namespace,
			ClusterIssuerAmbientCredentials: c.ClusterIssuerAmbientCredentials,
			IssuerAmbientCredentials:        c.IssuerAmbientCredentials,
		},
		ACMEOptions: controller.ACMEOptions{
			HTTP01SolverImage:                 solver.SolverImage,
			HTTP01SolverResourceRequestCPU:    resource.MustParse(solver.SolverResourceRequestCPU),
			HTTP01SolverResourceRequestMemory: resource.MustParse(solver.SolverResourceRequestMemory),
			HTTP01SolverResourceLimitsCPU:     resource.MustParse(solver.SolverResourceLimitsCPU),
			HTTP01SolverResourceLimitsMemory:  resource.MustParse(solver.SolverResourceLimitsMemory),
			ACMEHTTP01SolverRunAsNonRoot:      solver.SolverRunAsNonRoot,
			DNS01CheckAuthoritative:           !c.ACMEDNS01Config.RecursiveNameserversOnly,
			DNS01Nameservers:                  dns.RecursiveNameservers, // of /etc/resolv.conf
			DNS01CheckRetryPeriod:             c.ACMEDNS01Config.CheckRetryPeriod,
		},
		IngressShimOptions: controller.IngressShimOptions{
			DefaultIssuerKind: shim.DefaultIssuerKind, DefaultIssuerGroup: shim.DefaultIssuerGroup,
			DefaultAutoCertificateAnnotations: shim.DefaultAutoCertificateAnnotations,
		},
		CertificateOptions: controller.CertificateOptions{
			EnableOwnerRef:                           c.EnableCertificateOwnerRef,
			CopiedAnnotationPrefixes:                 c.CopiedAnnotationPrefixes,
			CertificateRequestMinimumBackoffDuration: c.CertificateRequestMinimumBackoffDuration,
			CertificateRequestMaximumBackoffDuration: c.CertificateRequestMaximumBackoffDuration,
		},
		SchedulerOptions: controller.SchedulerOptions{MaxConcurrentChallenges: c.MaxConcurrentChallenges},
		ConfigOptions:    controller.ConfigOptions{EnableGatewayAPI: c.GatewayAPIConfig.Enabled},
	}
}
