// SPDX-License-Identifier: Apache-2.0

package health_test

import (
	"errors"
	"net/netip"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/muster-project/muster/internal/agent/facts"
	"github.com/muster-project/muster/internal/health"
	"github.com/muster-project/muster/internal/health/diagnose"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/inventory"
)

func apartFrom(peer string) []diagnose.Finding {
	return []diagnose.Finding{*diagnose.Apart(peer, netip.MustParseAddr("10.244.0.7"), errors.New("no answer"), "a route")}
}

func TestPodsAfterARun(t *testing.T) {
	calico := diagnose.Untested("calico")
	for name, c := range map[string]struct {
		hosts                    *hosts
		named                    []string
		cni                      string
		passed, failed, findings string
		untested                 string
	}{
		"all work":     {hosts: &hosts{}, passed: "cp-1 w-1 w-2"},
		"pods apart":   {hosts: &hosts{lost: map[string][]diagnose.Finding{"w-1": apartFrom("w-2")}}, passed: "cp-1 w-2", failed: "w-1", findings: "w-1 pods-apart"},
		"none starts":  {hosts: &hosts{pods: map[string]*diagnose.Finding{"w-2": diagnose.Start("no")}}, passed: "cp-1 w-1", failed: "w-2", findings: "w-2 pod-sandbox"},
		"a join":       {hosts: &hosts{pods: map[string]*diagnose.Finding{"cp-1": diagnose.Start("no"), "w-1": diagnose.Start("no")}}, named: []string{"w-2"}, passed: "w-2"},
		"no DNS":       {hosts: &hosts{lost: map[string][]diagnose.Finding{"w-2": apartFrom("cp-1")}, broken: &step.BrokenLink{Link: "DNS", Says: "it loops"}}, named: []string{"w-2"}, failed: "w-2", findings: "cp-1 wait w-2 pods-apart"},
		"no lookup":    {hosts: &hosts{pods: map[string]*diagnose.Finding{"w-2": diagnose.Start("no")}, broken: &step.BrokenLink{Link: "DNS", Says: "it loops"}}, named: []string{"w-2"}, failed: "w-2", findings: "w-2 pod-sandbox"},
		"no network":   {hosts: &hosts{dead: "cp-1"}, cni: inventory.CustomCNI, untested: "no pod network"},
		"other plugin": {hosts: &hosts{pods: map[string]*diagnose.Finding{"w-2": calico}}, named: []string{"w-2"}, untested: "calico"},
	} {
		t.Run(name, func(t *testing.T) {
			inv := parsed(t)
			if c.cni != "" {
				inv.Network.CNI = c.cni
			}
			result, failed, err := health.TestPods(t.Context(), inv, c.hosts, installed(), health.PodTest{Hosts: c.named})
			var nodes, findings []string
			if failed != nil {
				nodes = failed.Nodes
				for _, h := range failed.Hosts {
					findings = append(findings, h.Name, string(h.Findings[0].Fault))
				}
			}
			if err != nil || strings.Join(result.Passed, " ") != c.passed || strings.Join(nodes, " ") != c.failed || strings.Join(findings, " ") != c.findings ||
				!strings.Contains(result.Untested, c.untested) || c.untested == "" && result.Untested != "" || len(c.hosts.alive) > 0 {
				t.Errorf("%+v, failed %q with %q, pods left on %q: %v", result, nodes, findings, c.hosts.alive, err)
			}
		})
	}
}

// A new node reaches a pod of a control plane, which may learn its route late.
func TestPodTestIsRepeated(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := &hosts{lost: map[string][]diagnose.Finding{"w-2": apartFrom("cp-1")}}
		test := health.PodTest{Hosts: []string{"w-2"}, Timeout: time.Minute, Report: func(string) { h.lost = nil }}
		result, failed, err := health.TestPods(t.Context(), parsed(t), h, installed(), test)
		if peers := h.aims["w-2"].Pods; err != nil || failed != nil || !slices.Equal(result.Passed, test.Hosts) || len(peers) != 1 || peers[0].Host != "cp-1" {
			t.Errorf("%+v with %+v: %v, %v", result, peers, failed, err)
		}
	})
}

// installed returns the state of a cluster in which all hosts have joined.
func installed() health.Before {
	known := map[string]facts.Facts{}
	for _, name := range []string{"cp-1", "w-1", "w-2"} {
		known[name] = facts.Facts{Cluster: "demo"}
	}
	return health.Before{Facts: known}
}
