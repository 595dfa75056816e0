// SPDX-License-Identifier: Apache-2.0

package render

import (
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"testing"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/internal/health/diagnose"
	"github.com/muster-project/muster/phases/preflight"
)

func TestWarningsOfManyHostsAreTogether(t *testing.T) {
	var findings []preflight.Finding
	for i := range 300 {
		findings = append(findings, preflight.Finding{Host: fmt.Sprint("w-", i), Check: "swap", Measured: fmt.Sprint(i / 299)})
	}
	if got := Together(findings); len(got) != 2 || !strings.HasSuffix(got[0].Host, "w-4 and 294 more") || got[1].Host != "w-299" {
		t.Errorf("%+v", got)
	}
}

func TestPodFaultsOfOneKindAreTogether(t *testing.T) {
	apart := func(peer string) diagnose.Finding {
		return *diagnose.Apart(peer, netip.MustParseAddr("10.244.0.7"), errors.New("no answer"), "a route")
	}
	got := PodFaults(&cluster.PodsError{Hosts: []cluster.Host{
		{Name: "a", Findings: []diagnose.Finding{apart("b"), apart("c")}}, {Name: "b", Findings: []diagnose.Finding{apart("a"), apart("c")}},
	}})
	if strings.Count(got, "next:") != 1 || !strings.Contains(got, "\n    also on b\n") {
		t.Error(got)
	}
}
