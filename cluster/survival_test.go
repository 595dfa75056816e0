// SPDX-License-Identifier: Apache-2.0

package cluster_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/internal/agent/facts"
	"github.com/muster-project/muster/internal/daemon/balancer"
	"github.com/muster-project/muster/internal/daemon/etcd"
	"github.com/muster-project/muster/internal/health"
	"github.com/muster-project/muster/internal/health/diagnose"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/plan"
)

// shape returns an inventory with hosts of these roles; zones are a, b, c, ... if asked.
func shape(t *testing.T, zones string, roles ...string) inventory.Inventory {
	t.Helper()
	text := "apiVersion: muster/v1\ncluster: demo\nkubernetes: 1.36.3\nhosts:\n"
	for i, r := range roles {
		text += fmt.Sprintf("- {name: h-%d, address: 192.0.2.%d, roles: [%s]", i+1, i+1, r)
		if zones != "" {
			text += ", zone: " + string(zones[i])
		}
		text += "}\n"
	}
	inv, err := inventory.Parse(strings.NewReader(text))
	if err != nil {
		t.Fatal(err)
	}
	return inv
}

func TestSurvival(t *testing.T) {
	const both = "control-plane, etcd"
	three := []string{both, both, both}
	for name, c := range map[string]struct {
		roles  []string
		zones  string
		silent []string // members of etcd that do not answer
		dead   []string // API servers that are not ready
		want   string
	}{
		"three":       {roles: three, want: "survives the loss of one control plane"},
		"three sites": {roles: three, zones: "abc", want: "survives the loss of one control plane"},
		"two sites": {roles: three, zones: "aab", want: "survives the loss of one control plane; " +
			"losing zone a would lose the quorum: 1 of 3 voting members would answer, and 2 are needed"},
		"one is down": {roles: three, silent: []string{"h-3"}, dead: []string{"h-3"},
			want: "would not survive the loss of h-1 or h-2: etcd has 2 of 3 members and needs 2: start or repair h-3 first"},
		"two are down": {roles: three, silent: []string{"h-2", "h-3"}, dead: []string{"h-1", "h-2", "h-3"},
			want: "does not serve its API: etcd has 1 of 3 members and needs 2: start or repair h-2 or h-3 first"},
		"one API server is ready": {roles: three, dead: []string{"h-1", "h-3"}, want: "would not survive the loss of h-2: no other API server is ready"},
		"no API server is ready":  {roles: three, dead: []string{"h-1", "h-2", "h-3"}, want: "does not serve its API: no API server is ready"},
		"one":                     {roles: []string{both}, want: "has one control plane, h-1"},
		"one, and etcd apart":     {roles: []string{"control-plane", "etcd", "etcd", "etcd"}, want: "has one control plane, h-1"},
		"one, and etcd apart is down": {roles: []string{"control-plane", "etcd", "etcd", "etcd"}, silent: []string{"h-2"},
			want: "has one control plane, and would not survive the loss of h-1 or h-3 or h-4: etcd has 2 of 3 members and needs 2: start or repair h-2 first"},
		"etcd on one of three": {roles: []string{both, "control-plane", "control-plane"}, want: "would not survive the loss of h-1: etcd has one member"},
	} {
		t.Run(name, func(t *testing.T) {
			inv := shape(t, c.zones, c.roles...)
			var members []etcd.Member
			for _, h := range inv.WithRole(inventory.Etcd) {
				members = append(members, etcd.Member{Name: h.Name, Healthy: !slices.Contains(c.silent, h.Name)})
			}
			var servers []cluster.APIServer
			for _, h := range inv.WithRole(inventory.ControlPlane) {
				state := balancer.Ready
				if slices.Contains(c.dead, h.Name) {
					state = balancer.Dead
				}
				servers = append(servers, cluster.APIServer{Host: h.Name, State: state})
			}
			if got := health.SurvivalOf(inv, members, servers).String(); got != c.want {
				t.Errorf("got  %s\nwant %s", got, c.want)
			}
		})
	}
}

func TestDisruption(t *testing.T) {
	task := func(host string) plan.Task { return plan.Task{Host: host, Phase: "etcd", Lane: plan.ControlPlane} }
	all := []plan.Task{task("cp-1"), task("cp-2"), task("cp-3")}
	members := func(silent ...string) []etcd.Member {
		var list []etcd.Member
		for _, name := range []string{"cp-1", "cp-2", "cp-3"} {
			list = append(list, etcd.Member{Name: name, Healthy: !slices.Contains(silent, name)})
		}
		return list
	}
	for name, c := range map[string]struct {
		members []etcd.Member
		down    []string // of the lane
		tasks   []plan.Task
		away    string // cannot be reached
		empty   string // has a new disk
		want    string
	}{
		"all serve": {members: members(), tasks: all},
		"a member is down": {members: members("cp-3"), down: []string{"cp-3"}, tasks: all,
			want: "etcd has 2 of 3 members and needs 2, and a restart of another one would leave 1: this run repairs cp-3 first"},
		"a member is down that the plan leaves out": {members: members("cp-3"), tasks: all[:2],
			want: "etcd has 2 of 3 members and needs 2, and a restart of another one would leave 1: run `muster apply cp-3` first"},
		"a member cannot be reached": {members: members("cp-3"), down: []string{"cp-3"}, tasks: all[:2], away: "cp-3",
			want: "etcd has 2 of 3 members and needs 2, and a restart of another one would leave 1: start cp-3 first"},
		"a control plane has a new disk": {members: members(), down: []string{"cp-3"}, tasks: all[:2], empty: "cp-3",
			want: "cp-3 is down, and no other control plane is restarted until it is back: run `muster replace cp-3` next"},
		"a worker gains a role":                     {members: members(), down: []string{"w-1"}, tasks: append(all[:3:3], task("w-1"))},
		"only the member that is down is restarted": {members: members("cp-3"), tasks: all[2:]},
		"only workers are restarted":                {members: members("cp-3"), tasks: []plan.Task{{Host: "w-1", Lane: plan.Workers}}},
		"an API server is down": {members: members(), down: []string{"cp-2"}, tasks: all,
			want: "cp-2 is down, and no other control plane is restarted until it is back: this run repairs cp-2 first"},
	} {
		t.Run(name, func(t *testing.T) {
			s := cluster.State{Members: c.members, Facts: map[string]facts.Facts{"cp-1": {Cluster: "demo"}, "cp-2": {Cluster: "demo"}, "cp-3": {Cluster: "demo"}}}
			var worker diagnose.Node
			worker.Status.Conditions = kube.Conditions{{Type: "Ready", Status: "True"}}
			s.Nodes, s.Facts["w-1"] = map[string]diagnose.Node{"w-1": worker}, facts.Facts{Cluster: "demo"}
			s.Facts[c.empty] = facts.Facts{}
			delete(s.Facts, c.away)
			p := plan.Plan{Tasks: c.tasks, Slots: map[plan.Lane]plan.Slots{plan.ControlPlane: {Max: 1, Down: c.down}}}
			if got := cluster.Disruption(s, p); got != c.want {
				t.Errorf("got  %s\nwant %s", got, c.want)
			}
		})
	}
}
