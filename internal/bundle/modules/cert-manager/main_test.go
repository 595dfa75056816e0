// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cert-manager/cert-manager/pkg/controller"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/discovery/fake"
	clienttesting "k8s.io/client-go/testing"
	"sigs.k8s.io/yaml"
)

func TestSettings(t *testing.T) {
	for _, gateways := range []bool{false, true} {
		args := []string{"--acme-http01-solver-image=solver:1"}
		if gateways {
			args = append(args, "--enable-gateway-api")
		}
		s, err := parseSettings(args)
		if err != nil {
			t.Fatal(err)
		}
		if s.HTTP01SolverImage != "solver:1" || s.EnableGatewayAPI != gateways || slices.Contains(s.controllers, "gateway-shim") != gateways {
			t.Errorf("%q: %+v", args, s)
		}
		// Users of a namespace must not get the rights of the controller's machine.
		if s.IssuerAmbientCredentials || !s.ACMEHTTP01SolverRunAsNonRoot || s.workers == 0 || s.MaxConcurrentChallenges == 0 || s.CertificateRequestMinimumBackoffDuration == 0 {
			t.Errorf("defaults: %+v", s)
		}
		for _, name := range s.controllers {
			if controller.Known()[name] == nil {
				t.Errorf("the program has no controller %s", name)
			}
		}
	}
	if _, err := parseSettings(nil); err == nil {
		t.Error("without the solver's image: no error")
	}
}

func TestWaitForGatewayAPI(t *testing.T) {
	for _, kinds := range [][]metav1.APIResource{nil, {{Name: "gateways"}}, {{Name: "gateways"}, {Name: "httproutes"}}} {
		api := &fake.FakeDiscovery{Fake: &clienttesting.Fake{}}
		if kinds != nil {
			api.Resources = []*metav1.APIResourceList{{GroupVersion: "gateway.networking.k8s.io/v1", APIResources: kinds}}
		}
		ctx, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
		if err := waitForGatewayAPI(ctx, api); (err == nil) != (len(kinds) == 2) {
			t.Errorf("with %v: %v", kinds, err)
		}
		cancel()
	}
}

// The bundle has the files of deploy/crds, which need no Helm. cert-manager supports only those
// of its chart, so they have to be the same.
func TestKindsAreThoseOfTheChart(t *testing.T) {
	dir, err := exec.CommandContext(t.Context(), "go", "list", "-m", "-f", "{{.Dir}}", "github.com/cert-manager/cert-manager").Output()
	if err != nil {
		t.Fatal(err)
	}
	specs := func(pattern string) (all []any) {
		files, _ := filepath.Glob(filepath.Join(strings.TrimSpace(string(dir)), "deploy", pattern))
		for _, file := range files {
			text, err := os.ReadFile(file)
			var kind struct{ Spec any }
			if err == nil {
				err = yaml.Unmarshal(regexp.MustCompile(`(?m)^ *\{\{.*$`).ReplaceAll(text, nil), &kind)
			}
			if err != nil {
				t.Fatal(err)
			}
			all = append(all, kind.Spec)
		}
		return all
	}
	if ours, chart := specs("crds/*.yaml"), specs("charts/cert-manager/templates/crd-*.yaml"); len(ours) == 0 || !reflect.DeepEqual(ours, chart) {
		t.Errorf("the %d kinds of deploy/crds differ from the %d of the chart", len(ours), len(chart))
	}
}
