// SPDX-License-Identifier: Apache-2.0

package cluster_test

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/internal/agent/facts"
	"github.com/muster-project/muster/internal/health/diagnose"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/kube/apiuse"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/apistep"
	"github.com/muster-project/muster/internal/testutil/phasestest"
	"github.com/muster-project/muster/phases/leave"
	"github.com/muster-project/muster/plan"
)

// upgradable returns a running cluster with a version of Kubernetes whose API server has the
// APIs of a minor version.
func upgradable(version, emulated string) cluster.State {
	s := running()
	s.APIServers = map[string]cluster.APIVersion{"cp-1": {Version: version, Emulated: emulated}}
	s.Nodes = map[string]diagnose.Node{}
	for name, f := range s.Facts {
		var n diagnose.Node
		n.Metadata.Name = name
		n.Status.NodeInfo.KubeletVersion = "v" + version
		n.Status.Conditions = kube.Conditions{{Type: "Ready", Status: "True"}}
		s.Nodes[name] = n
		f.Kubernetes, f.Kubelet = []string{version}, version
		if name == "cp-1" {
			f.Serves, f.Served, f.Signs, f.Member = true, true, true, true
			f.APIServer = facts.APIServer{Version: version, Emulated: emulated, Enabled: true}
			f.BackupRecipients = []string{phasestest.Recipient}
		}
		s.Facts[name] = f
	}
	return s
}

// silent returns the state if no API server answers. installed are the versions on cp-1.
func silent(s cluster.State, installed ...string) cluster.State {
	s.APIServers, s.Nodes = nil, nil
	f := s.Facts["cp-1"]
	f.Serves, f.Kubernetes = false, installed
	s.Facts["cp-1"] = f
	return s
}

// withoutBackups returns the state if no control plane creates backups.
func withoutBackups(s cluster.State) cluster.State {
	f := s.Facts["cp-1"]
	f.BackupRecipients = nil
	s.Facts["cp-1"] = f
	return s
}

// interrupted returns the state of an upgrade from 1.36.8 to 1.37.3 that has ended when the new
// API server was started, which does not answer.
func interrupted() cluster.State {
	s := silent(upgradable("1.36.8", "1.36"), "1.36.8", "1.37.3")
	f := s.Facts["cp-1"]
	f.APIServer.Version = "1.37.3"
	s.Facts["cp-1"] = f
	return s
}

// emulation returns the flag of the planned API servers.
func emulation(p plan.Plan) string {
	for _, t := range p.Tasks {
		for _, s := range t.Steps {
			if f, ok := s.(step.File); ok && strings.HasSuffix(f.Path, "kube-apiserver.service") {
				_, after, _ := strings.Cut(f.Data, "--emulated-version=")
				flag, _, _ := strings.Cut(after, " ")
				return flag
			}
		}
	}
	return ""
}

func TestUpgrade(t *testing.T) {
	drain := leave.Drain{Timeout: time.Minute}
	for name, c := range map[string]struct {
		want    string // of the inventory
		state   cluster.State
		change  func(*cluster.State)
		goal    cluster.Converge
		stages  bool // whether the plan has the stages of an upgrade
		drains  bool
		emulate string
		refused string
	}{
		"nothing to do": {want: "1.36.8", state: upgradable("1.36.8", "1.36")},
		"a patch":       {want: "1.36.8", state: upgradable("1.36.3", "1.36"), stages: true},
		"an old patch":  {want: "1.36.3", state: upgradable("1.36.8", "1.36"), stages: true},
		"a minor":       {want: "1.37.3", state: upgradable("1.36.8", "1.36"), stages: true, drains: true, emulate: "1.36"},
		"a kubelet is left": {
			want: "1.37.3", state: upgradable("1.37.3", "1.36"), stages: true, drains: true, emulate: "1.36",
			change: func(s *cluster.State) {
				n := s.Nodes["w-2"]
				n.Status.NodeInfo.KubeletVersion = "v1.36.8"
				s.Nodes["w-2"] = n
			},
		},
		"the other worker is in maintenance": {
			want: "1.37.3", state: upgradable("1.36.8", "1.36"), stages: true, emulate: "1.36",
			change: func(s *cluster.State) {
				s.Nodes["cp-1"] = tainted(s.Nodes["cp-1"])
				w := s.Nodes["w-1"]
				w.Metadata.Annotations, w.Spec.Unschedulable = map[string]string{apistep.CordonNote: "true"}, true
				s.Nodes["w-1"] = w
			},
		},
		"not accepted yet": {want: "1.37.3", state: upgradable("1.37.3", "1.36"), emulate: "1.36"},
		"accepted":         {want: "1.37.3", state: upgradable("1.37.3", "1.36"), goal: cluster.Converge{AcceptUpgrade: true}},
		"back":             {want: "1.36.8", state: upgradable("1.37.3", "1.36"), goal: cluster.Converge{Older: true}, stages: true, drains: true},
		"back without a request": {
			want: "1.36.8", state: upgradable("1.37.3", "1.36"), refused: "`muster rollback` does that",
		},
		"back after it was accepted": {
			want: "1.36.8", state: upgradable("1.37.3", "1.37"), goal: cluster.Converge{Older: true}, refused: "has accepted Kubernetes 1.37",
		},
		"without backups": {
			want: "1.36.8", state: withoutBackups(upgradable("1.36.3", "1.36")), refused: "no control plane creates backups yet: set `kubernetes: 1.36.3`",
		},
		"two minors": {want: "1.37.3", state: upgradable("1.35.4", "1.35"), refused: "run `muster upgrade 1.36.8`"},
		"the next minor before the last is accepted": {
			want: "1.37.3", state: upgradable("1.36.8", "1.35"), refused: "muster apply --accept-upgrade",
		},
		"one host": {
			want: "1.37.3", state: upgradable("1.36.8", "1.36"), goal: cluster.Converge{Hosts: []string{"w-1"}}, refused: "begins with the API servers",
		},
		"back to a later version": {
			want: "1.37.3", state: upgradable("1.36.8", "1.36"), goal: cluster.Converge{Older: true}, refused: "1.37.3 is not an earlier version",
		},
		"no API server answers":                                 {want: "1.37.3", state: silent(upgradable("1.36.8", "1.36"), "1.36.8"), refused: "no API server answers: repair it first: set `kubernetes: 1.36.8`"},
		"no API server answers, and nothing changes":            {want: "1.37.3", state: silent(upgradable("1.37.3", "1.36"), "1.36.8", "1.37.3"), emulate: "1.36"},
		"no API server answers, in a cluster that has accepted": {want: "1.37.3", state: silent(upgradable("1.37.3", "1.37"), "1.36.8", "1.37.3")},
		"no API server answers, back": {
			want: "1.36.8", state: silent(upgradable("1.37.3", "1.36"), "1.36.8", "1.37.3"), goal: cluster.Converge{Older: true}, stages: true, drains: true,
		},
		"no API server answers, back after it was accepted": {
			want: "1.36.8", state: silent(upgradable("1.37.3", "1.37"), "1.36.8", "1.37.3"), goal: cluster.Converge{Older: true}, refused: "has accepted Kubernetes 1.37",
		},
		"no API server answers, an old file": {
			want: "1.36.8", state: silent(upgradable("1.37.3", "1.37"), "1.36.8", "1.37.3"), refused: "restore a backup from before the upgrade",
		},
		"the new API server does not start":       {want: "1.37.3", state: interrupted(), stages: true, drains: true, emulate: "1.36"},
		"the new API server does not start, back": {want: "1.36.8", state: interrupted(), goal: cluster.Converge{Older: true}, stages: true},
	} {
		t.Run(name, func(t *testing.T) {
			cl := planner(t)
			cl.Inventory.Kubernetes, c.goal.Drain = c.want, drain
			if c.change != nil {
				c.change(&c.state)
			}
			p, err := cl.Plan(c.state, c.goal)
			if c.refused != "" {
				if err == nil || !strings.Contains(err.Error(), c.refused) {
					t.Errorf("want %q, got %v", c.refused, err)
				}
				return
			}
			if err := errors.Join(err, p.Check()); err != nil {
				t.Fatal(err)
			}
			has := func(of func(plan.Task) bool) bool { return slices.ContainsFunc(p.Tasks, of) }
			stages := has(func(t plan.Task) bool { return t.Phase == "upgrade" })
			drains := has(func(t plan.Task) bool { return t.Part == "drain-w-2" })
			if got := emulation(p); stages != c.stages || drains != c.drains || got != c.emulate {
				t.Errorf("stages: %t, drains: %t, emulates %q", stages, drains, got)
			}
		})
	}
}

// `muster init` and others that have no time for a drain leave the cluster as it is.
func TestUpgradeWithoutTime(t *testing.T) {
	cl := planner(t)
	cl.Inventory.Kubernetes = "1.37.3"
	if _, err := cl.Plan(upgradable("1.36.8", "1.36"), cluster.Converge{}); err == nil || !strings.Contains(err.Error(), "run `muster apply`") {
		t.Errorf("a minor version: %v", err)
	}
	if _, err := cl.Plan(upgradable("1.37.1", "1.37"), cluster.Converge{}); err != nil {
		t.Errorf("a patch, which moves no pods: %v", err)
	}
}

// Clients of an API that Kubernetes 1.37 has removed are served until the upgrade is accepted.
func TestAcceptChecksRemovedAPIs(t *testing.T) {
	cl, s := planner(t), upgradable("1.37.3", "1.36")
	cl.Inventory.Kubernetes = "1.37.3"
	s.Impact.APIs = map[string]apiuse.Report{"cp-1": {Uses: []apiuse.Use{{API: apiuse.API{Group: "example.org", Version: "v1beta1", Resource: "carts"}, Removed: "1.37"}}}}
	if _, err := cl.Plan(s, cluster.Converge{}); err != nil {
		t.Errorf("without the acceptance: %v", err)
	}
	accept := cluster.Converge{AcceptUpgrade: true}
	if _, err := cl.Plan(s, accept); err == nil || !strings.Contains(err.Error(), "removed-apis") {
		t.Errorf("the API has a client: %v", err)
	}
	accept.Ignore = []string{"removed-apis"}
	text, findings := cl.Announce(s, accept)
	if _, err := cl.Plan(s, accept); err != nil || len(findings) != 1 || !strings.Contains(text, "no longer return to 1.36") {
		t.Errorf("ignored: %v, announced %q with %v", err, text, findings)
	}
	s.APIServers["cp-1"] = cluster.APIVersion{Version: "1.37.3", Emulated: "1.37"}
	accept.Ignore = nil
	if _, err := cl.Plan(s, accept); err != nil {
		t.Errorf("accepted before: %v", err)
	}
}

func TestNeedsAcceptance(t *testing.T) {
	for _, c := range []struct {
		from, emulated, to string
		want               bool
	}{
		{"1.37.3", "1.37", "1.37.4", false},
		{"1.36.8", "1.36", "1.37.3", true},
		{"1.37.3", "1.36", "1.37.4", true}, // the upgrade before is not accepted yet
	} {
		inv := planner(t).Inventory
		inv.Kubernetes = c.to
		if got := upgradable(c.from, c.emulated).NeedsAcceptance(inv); got != c.want {
			t.Errorf("%s with the APIs of %s, to %s: got %t", c.from, c.emulated, c.to, got)
		}
	}
}

func TestAnnounce(t *testing.T) {
	for _, c := range []struct {
		to    string
		state cluster.State
		goal  cluster.Converge
		want  string
	}{
		{to: "1.36.8", state: upgradable("1.36.8", "1.36")},
		{to: "1.37.3", state: upgradable("1.36.8", "1.36"), want: "Kubernetes changes from 1.36.8 to 1.37.3, with a backup at most an hour old. The order is: the API server of cp-1, and then the nodes cp-1, w-1, w-2, which are drained in turn."},
		{
			to: "1.36.8", state: upgradable("1.37.3", "1.36"), goal: cluster.Converge{Older: true},
			want: "Kubernetes changes from 1.37.3 to 1.36.8, with a backup at most an hour old. The order is: the nodes cp-1, w-1, w-2, which are drained in turn, and then the API server of cp-1.",
		},
		{to: "1.36.8", state: interrupted(), goal: cluster.Converge{Older: true}, want: "Kubernetes changes from 1.37.3 to 1.36.8, without a backup, as no API server answers. The order is: the API server of cp-1."},
		{
			to: "1.36.3", state: withoutBackups(upgradable("1.36.8", "1.36")), goal: cluster.Converge{Older: true},
			want: "Kubernetes changes from 1.36.8 to 1.36.3, without a backup, as no control plane creates backups yet. The order is: the nodes cp-1, w-1, w-2, whose pods keep running, and then the API server of cp-1.",
		},
		{to: "1.37.3", state: interrupted(), want: "Kubernetes changes from 1.36.8 to 1.37.3, without a backup, as no API server answers. The order is: the nodes cp-1, w-1, w-2, which are drained in turn."},
	} {
		cl := planner(t)
		cl.Inventory.Kubernetes = c.to
		c.goal.Drain.Timeout = time.Minute
		if got, _ := cl.Announce(c.state, c.goal); got != c.want {
			t.Errorf("got  %s\nwant %s", got, c.want)
		}
		if err := cl.Unfinished(c.state, c.goal); (err != nil) != (c.to == "1.37.3") {
			t.Errorf("to %s, after a failure: %v", c.to, err)
		}
	}
}

// A host that loses power between two steps must not start the new API server with the APIs of its
// own version: the unit's file changes before the program on the way there, and after it on the
// way back.
func TestNoPowerCutAcceptsAnUpgrade(t *testing.T) {
	for _, c := range []struct {
		from, to  string
		fileFirst bool
	}{{"1.36.8", "1.37.3", true}, {"1.37.3", "1.36.8", false}} {
		cl := planner(t)
		cl.Inventory.Kubernetes = c.to
		p, err := cl.Plan(upgradable(c.from, "1.36"), cluster.Converge{Older: !c.fileFirst, Drain: leave.Drain{Timeout: time.Minute}})
		if err != nil {
			t.Fatal(err)
		}
		i := slices.IndexFunc(p.Tasks, func(t plan.Task) bool { return t.ID() == "cp-1/control-plane" })
		file := slices.IndexFunc(p.Tasks[i].Steps, func(s step.Step) bool {
			f, is := s.(step.File)
			return is && strings.HasSuffix(f.Path, "/kube-apiserver.service")
		})
		program := slices.IndexFunc(p.Tasks[i].Steps, func(s step.Step) bool {
			f, is := s.(step.Program)
			return is && strings.HasSuffix(f.Path, "/kube-apiserver")
		})
		if file < 0 || program < 0 || (file < program) != c.fileFirst {
			t.Errorf("%s to %s: the unit's file is step %d, and the program %d", c.from, c.to, file, program)
		}
	}
}

func TestPreviousVersion(t *testing.T) {
	both, three := []string{"1.36.8", "1.37.3"}, []string{"1.36.3", "1.36.8", "1.37.3"}
	for name, c := range map[string]struct {
		file      string // version of the inventory
		runs      string
		installed []string // on the control plane
		want      string
	}{
		"no other version":                {"1.37.3", "1.37.3", []string{"1.37.3"}, ""},
		"after an upgrade":                {"1.37.3", "1.37.3", both, "1.36.8"},
		"by an old file":                  {"1.36.8", "1.37.3", both, "1.36.8"},
		"after a rollback":                {"1.36.8", "1.36.8", both, ""},
		"after a rollback, with its file": {"1.37.3", "1.36.8", both, "1.36.8"},
		"an upgrade that has only begun":  {"1.37.3", "1.36.8", three, "1.36.8"},
		"the next upgrade was refused":    {"1.38.0", "1.37.3", both, "1.36.8"},
		"a directory that has no version": {"1.37.3", "1.37.3", append(both, "lost+found"), "1.36.8"},
		"an earlier patch":                {"1.36.8", "1.36.8", three, "1.36.3"},
	} {
		cl, s := planner(t), upgradable(c.runs, c.runs[:4])
		cl.Inventory.Kubernetes = c.file
		f := s.Facts["cp-1"]
		f.Kubernetes = c.installed
		s.Facts["cp-1"] = f
		for _, s := range []cluster.State{s, silent(s, c.installed...)} {
			if got := cl.PreviousVersion(s); got != c.want {
				t.Errorf("%s, the API answers: %t: got %q, want %q", name, s.Nodes != nil, got, c.want)
			}
		}
	}
}
