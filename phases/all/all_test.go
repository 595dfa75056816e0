// SPDX-License-Identifier: Apache-2.0

package all_test

import (
	"encoding/json"
	"fmt"
	"net/netip"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/muster-project/muster/internal/agent/facts"
	"github.com/muster-project/muster/internal/catalogue"
	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/certstep"
	"github.com/muster-project/muster/internal/testutil/golden"
	"github.com/muster-project/muster/internal/testutil/phasestest"
	"github.com/muster-project/muster/phases"
	"github.com/muster-project/muster/phases/all"
	"github.com/muster-project/muster/phases/backup"
	"github.com/muster-project/muster/phases/cni"
	"github.com/muster-project/muster/phases/preflight"
	"github.com/muster-project/muster/phases/sample"
	"github.com/muster-project/muster/plan"
	"github.com/muster-project/muster/templates"
)

// clusters are inventories of each shape that version 1 installs.
func clusters() map[string][]string {
	return map[string][]string{
		"alone":       {"hosts: [{name: cp-1, address: 192.0.2.1, roles: [control-plane, etcd]}]"},
		"one-and-two": phasestest.OneAndTwo(),
		"etcd-apart": {
			"hosts:",
			"- {name: cp-1, address: 192.0.2.1, roles: [control-plane]}",
			"- {name: db-1, address: 192.0.2.2, roles: [etcd]}",
			"- {name: db-2, address: 192.0.2.3, roles: [etcd]}",
			"- {name: db-3, address: 192.0.2.4, roles: [etcd]}",
			"- {name: w-1, address: 192.0.2.11, roles: [worker]}",
		},
		"three-and-one": {
			"hosts:",
			"- {name: cp-1, address: 192.0.2.1, roles: [control-plane, etcd]}",
			"- {name: cp-2, address: 192.0.2.2, roles: [control-plane, etcd]}",
			"- {name: cp-3, address: 192.0.2.3, roles: [control-plane, etcd]}",
			"- {name: w-1, address: 192.0.2.11, roles: [worker]}",
		},
		"addons": append(phasestest.Addons(catalogue.Names()...),
			"hosts:",
			"- {name: cp-1, address: 192.0.2.1, roles: [control-plane, etcd]}",
			"- {name: cp-2, address: 192.0.2.2, roles: [control-plane]}",
			"- {name: w-1, address: 192.0.2.11, roles: [worker]}",
		),
		"large": {
			"size: 1000", "network: {nodeMask: 26}",
			"hosts:",
			"- {name: cp-1, address: 192.0.2.1, roles: [control-plane, etcd]}",
			"- {name: cp-2, address: 192.0.2.2, roles: [control-plane]}",
			"- {name: w-1, address: 192.0.2.11, roles: [worker]}",
		},
		"vip": {
			"api: {vip: 192.0.2.100}",
			"hosts:",
			"- {name: cp-1, address: 192.0.2.1, roles: [control-plane, etcd]}",
			"- {name: cp-2, address: 192.0.2.2, roles: [control-plane]}",
		},
		"pools": {
			"pools: [{name: spare, max: 1, subnet: 192.0.2.16/28, machines: [{address: 192.0.2.17}], ssh: {key: pool-key, firstContact: accept-new}}]",
			"hosts: [{name: cp-1, address: 192.0.2.1, roles: [control-plane, etcd, worker]}]",
		},
		"worker-too": {
			"hosts:",
			"- {name: all-1, address: 192.0.2.1, roles: [control-plane, etcd, worker]}",
			"- {name: w-1, address: 192.0.2.11, roles: [worker]}",
		},
		"settings": {
			"sysctl: {vm.swappiness: 1}", "featureGates: {ContainerStopSignals: true}", "kubelet: {maxPods: 200}", "cloudProvider: external",
			"scheduler: {profiles: [{schedulerName: packed}]}", "arguments: {kube-apiserver: {event-ttl: 3h}}",
			"hosts:",
			"- {name: cp-1, address: 192.0.2.1, roles: [control-plane, etcd]}",
			"- {name: w-1, address: 192.0.2.11, roles: [worker], kubelet: {maxPods: 50}, sysctl: {vm.swappiness: 2}}",
		},
		"kube-proxy": {
			"shim: runc", "network: {proxy: kube-proxy}",
			"hosts:",
			"- {name: cp-1, address: 192.0.2.1, roles: [control-plane, etcd]}",
			"- {name: w-1, address: 192.0.2.11, roles: [worker]}",
		},
		"underlay": {
			"network: {cni: underlay, underlay: {addresses: [192.0.2.100-192.0.2.199]}}",
			"hosts:",
			"- {name: cp-1, address: 192.0.2.1, roles: [control-plane, etcd]}",
			"- {name: w-1, address: 192.0.2.11, roles: [worker]}",
		},
		"no-proxy":       {"network: {proxy: none}", "hosts: [{name: cp-1, address: 192.0.2.1, roles: [control-plane, etcd]}]"},
		"custom-network": {"network: {cni: custom, proxy: none}", "hosts: [{name: cp-1, address: 192.0.2.1, roles: [control-plane, etcd]}]"},
		"ipv6": {
			"network: {pods: [\"2001:db8:1::/48\"], services: [\"2001:db8:2::/112\"]}",
			"hosts:",
			"- {name: cp-1, address: \"2001:db8::1\", roles: [control-plane, etcd]}",
			"- {name: w-1, address: \"2001:db8::11\", roles: [worker]}",
		},
		"dual-stack": {
			"network: {pods: [10.244.0.0/16, \"2001:db8:1::/48\"], services: [10.96.0.0/16, \"2001:db8:2::/112\"]}",
			"api: {endpoint: \"api.example.org:6443\", names: [192.0.2.100, kube.example.org]}",
			"hosts:",
			"- {name: cp-1, address: [192.0.2.1, \"2001:db8::1\"], roles: [control-plane, etcd]}",
			"- {name: w-1, address: [192.0.2.11, \"2001:db8::11\"], roles: [worker]}",
		},
	}
}

func whole(t *testing.T, c phases.Cluster) plan.Plan {
	t.Helper()
	p, err := all.Plan(c)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// each runs a test on the plan of every cluster.
func each(t *testing.T, test func(*testing.T, phases.Cluster, plan.Plan)) {
	for name, lines := range clusters() {
		t.Run(name, func(t *testing.T) {
			c := phasestest.Cluster(t, lines...)
			test(t, c, whole(t, c))
		})
	}
}

// text is a plan for people.
func text(p plan.Plan) []byte {
	var b strings.Builder
	for _, task := range p.Tasks {
		b.WriteString(string(task.ID()))
		if task.For != "" {
			fmt.Fprintf(&b, " (for %s)", task.For)
		}
		if task.Lane != "" {
			fmt.Fprintf(&b, " (lane %s)", task.Lane)
		}
		b.WriteString("\n")
		for _, n := range task.Needs {
			fmt.Fprintf(&b, "  after %s\n", n)
		}
		for _, s := range task.Steps {
			fmt.Fprintf(&b, "  - %s\n", s)
		}
	}
	return []byte(b.String())
}

func TestPlans(t *testing.T) {
	for name, lines := range clusters() {
		golden.Equal(t, name+".golden", text(whole(t, phasestest.Cluster(t, lines...))))
	}
	released := phasestest.Cluster(t, clusters()["alone"]...)
	released.Artifacts = phasestest.Released()
	golden.Equal(t, "alone-released.golden", text(whole(t, released)))
	p, err := sample.Plan(phasestest.Cluster(t, phasestest.OneAndTwo()...))
	if err != nil {
		t.Fatal(err)
	}
	golden.Equal(t, "sample.golden", text(p))
}

// Each program of a dual-stack cluster is told both families.
func TestBothFamiliesAreInTheFiles(t *testing.T) {
	lines := clusters()["dual-stack"]
	addresses := regexp.MustCompile(`2001:db8:|\b(192\.0\.2|10\.244\.0|10\.96\.0)\.`)
	var out strings.Builder
	for _, task := range whole(t, phasestest.Cluster(t, lines...)).Tasks {
		for _, s := range task.Steps {
			for line := range strings.Lines(content(s)) {
				if addresses.MatchString(line) {
					fmt.Fprintf(&out, "%s: %s: %s\n", task.ID(), s, strings.Trim(line, " \\\n"))
				}
			}
		}
	}
	golden.Equal(t, "dual-stack-addresses.golden", []byte(out.String()))
}

// content is what a step writes, as far as it is text.
func content(s step.Step) string {
	switch s := s.(type) {
	case step.File:
		return s.Data
	case step.Object:
		return s.YAML
	case certstep.Certificate:
		return fmt.Sprintln(s.Request.IPs)
	}
	return ""
}

// What a person writes first makes no host the first.
func TestPlanIsTheSameInAnyOrderOfHosts(t *testing.T) {
	// The copy of the inventory is as its author wrote it.
	cluster := func(lines ...string) phases.Cluster {
		c := phasestest.Cluster(t, lines...)
		c.Source = nil
		return c
	}
	for name, lines := range clusters() {
		first := slices.Index(lines, "hosts:") + 1
		if first == 0 {
			continue // one host, in one line
		}
		want := whole(t, cluster(lines...))
		for i := range len(lines) - first {
			turned := slices.Concat(lines[:first], lines[first+i:], lines[first:first+i])
			if got := whole(t, cluster(turned...)); !reflect.DeepEqual(got, want) {
				t.Errorf("%s: another plan from\n%s", name, strings.Join(turned, "\n"))
			}
		}
	}
}

func TestPlanSurvivesJSON(t *testing.T) {
	each(t, func(t *testing.T, _ phases.Cluster, p plan.Plan) {
		data, err := json.Marshal(p)
		if err != nil {
			t.Fatal(err)
		}
		var back plan.Plan
		if err := json.Unmarshal(data, &back); err != nil {
			t.Fatal(err)
		}
		again, err := json.Marshal(back)
		if err != nil || string(again) != string(data) {
			t.Errorf("differs after a round trip: %v\n%s\n%s", err, data, again)
		}
	})
}

// A link to a program that no earlier task installs would dangle.
func TestProgramsAreInstalledBeforeTheirUse(t *testing.T) {
	each(t, func(t *testing.T, c phases.Cluster, built plan.Plan) {
		released := c
		released.Artifacts = phasestest.Released()
		for _, p := range []plan.Plan{built, whole(t, released)} {
			for _, task := range p.Tasks {
				for _, s := range task.Steps {
					if use, ok := s.(step.Program); ok && !installs(p, task.ID(), task.Host, use.Target, map[plan.ID]bool{}) {
						t.Errorf("%s: %s, which is not installed before", task.ID(), use)
					}
				}
			}
		}
	})
}

// installs reports whether a task, or one that it needs, installs a file on a host.
func installs(p plan.Plan, id plan.ID, host, path string, seen map[plan.ID]bool) bool {
	if seen[id] {
		return false
	}
	seen[id] = true
	task := p.Tasks[slices.IndexFunc(p.Tasks, func(t plan.Task) bool { return t.ID() == id })]
	for _, s := range task.Steps {
		if install, ok := s.(step.Install); ok && task.Host == host && install.Path == path {
			return true
		}
	}
	return slices.ContainsFunc(task.Needs, func(need plan.ID) bool { return installs(p, need, host, path, seen) })
}

// A plan may be printed, saved and mailed.
func TestPlanHoldsNoSecret(t *testing.T) {
	secrets := map[string]*regexp.Regexp{
		"a PEM block": regexp.MustCompile(`-----BEGIN|LS0tLS1CRUdJTi`),
		"a password":  regexp.MustCompile(`(?i)(password|token)[\\"\s]*[:=][\\"\s]*[a-z0-9+/.]{16,}`),
	}
	each(t, func(t *testing.T, _ phases.Cluster, p plan.Plan) {
		data, err := json.Marshal(p)
		if err != nil {
			t.Fatal(err)
		}
		for what, pattern := range secrets {
			if found := pattern.Find(data); found != nil {
				t.Errorf("%s: %s", what, found)
			}
		}
	})
}

func TestJoin(t *testing.T) {
	c := phasestest.Cluster(t, phasestest.OneAndTwo()...)
	p := whole(t, c)
	join := all.Join(c, p, []string{"w-2"})
	golden.Equal(t, "join.golden", text(join))
	if err := join.Check(); err != nil {
		t.Error(err)
	}
	for _, task := range join.Tasks {
		switch {
		case task.Host == "w-2":
		case task.Host == "cp-1" && task.For == "w-2":
		default:
			t.Errorf("%s is not about w-2", task.ID())
		}
	}
	for _, task := range p.Tasks {
		chosen := slices.ContainsFunc(join.Tasks, func(j plan.Task) bool { return j.ID() == task.ID() })
		if want := task.About() == "w-2"; chosen != want {
			t.Errorf("%s: chosen %t, want %t", task.ID(), chosen, want)
		}
	}
	if none := all.Join(c, p, nil); len(none.Tasks) != 0 {
		t.Errorf("joining nobody has tasks: %s", text(none))
	}
	c.Facts = map[string]facts.Facts{"cp-1": {Cluster: "demo"}}
	if more := all.Join(c, p, []string{"w-2"}); !slices.ContainsFunc(more.Tasks, backup.CopiesInventory) {
		t.Error("the control plane keeps an inventory without w-2")
	}
	c.Facts["cp-1"] = facts.Facts{Cluster: "demo", Mark: preflight.Mark(c.Inventory, c.ControlPlane())}
	c.Network.Pods = []netip.Prefix{netip.MustParsePrefix("10.240.0.0/12")}
	if more := all.Join(c, p, []string{"w-2"}); !slices.ContainsFunc(more.Tasks, func(t plan.Task) bool { return t.ID() == "cp-1/control-plane/controllers" }) {
		t.Error("the controller manager has no subnet for w-2")
	}
}

func TestNewWorkerIsReadyBeforeItGetsTheRest(t *testing.T) {
	c := phasestest.Cluster(t, phasestest.OneAndTwo()...)
	c.Facts = map[string]facts.Facts{"cp-1": {Cluster: "demo", Serves: true}, "w-1": {Cluster: "demo", Installed: []string{templates.KubeletService}}}
	var later []string
	for _, task := range whole(t, c).Tasks {
		for _, s := range task.Steps {
			if _, fetches := s.(step.Fetcher); fetches && slices.Contains(task.Needs, cni.Ready(task.Host)) {
				what, _, _ := strings.Cut(s.String(), " (")
				later = append(later, task.Host+": "+what)
			}
		}
	}
	if want := []string{"w-2: install /opt/cni/bin/loopback", "w-2: image muster.local/coredns:1.0.0"}; !slices.Equal(later, want) {
		t.Errorf("after Ready: %q, want %q", later, want)
	}
}

// Pods would not start on the worker, which gets no images.
func TestJoinChangesNoPodsOfOtherHosts(t *testing.T) {
	c := phasestest.Cluster(t, clusters()["addons"]...)
	for hosts, want := range map[string][]string{
		"cp-1":          {"cp-1/addons/metrics-server"},
		"cp-1 cp-2 w-1": {"cp-1/coredns", "cp-1/addons/ingress", "cp-1/addons/metrics-server"},
	} {
		var applied []string
		for _, task := range all.Join(c, whole(t, c), strings.Fields(hosts)).Tasks {
			if id := string(task.ID()); id == "cp-1/coredns" || id == "cp-1/addons/ingress" || id == "cp-1/addons/metrics-server" {
				applied = append(applied, id)
			}
		}
		if !slices.Equal(applied, want) {
			t.Errorf("with %s: %q", hosts, applied)
		}
	}
}

// A cluster with one control plane gets two more. They have the keys from the one
// that runs, whatever its name, and begin to elect after it does.
func TestGrowingFromOneControlPlane(t *testing.T) {
	c := phasestest.Cluster(t, clusters()["three-and-one"]...)
	c.Facts = map[string]facts.Facts{"cp-2": {Cluster: "demo", Serves: true, Signs: true, Member: true, Alone: true}, "cp-3": {}}
	join := all.Join(c, whole(t, c), []string{"cp-1", "cp-3"})
	if err := join.Check(); err != nil {
		t.Fatal(err)
	}
	tasks := map[plan.ID]plan.Task{}
	for _, task := range join.Tasks {
		tasks[task.ID()] = task
		if task.Host == "w-1" {
			t.Errorf("%s: the worker has nothing to do with it", task.ID())
		}
		for _, s := range task.Steps {
			if _, makes := s.(certstep.Authority); makes {
				t.Errorf("%s makes a CA", task.ID())
			}
		}
	}
	for _, host := range []string{"cp-1", "cp-3"} {
		if needs := tasks["cp-2/control-plane"].Needs; !slices.Contains(needs, plan.ID(host+"/control-plane")) {
			t.Errorf("the only API server restarts before that of %s serves: it needs %v", host, needs)
		}
		for _, part := range []string{"controllers", "scheduler"} {
			needs := tasks[plan.ID(host+"/control-plane/"+part)].Needs
			if !slices.Contains(needs, plan.ID("cp-2/control-plane/"+part)) {
				t.Errorf("%s of %s needs %v, and not that cp-2 elects", part, host, needs)
			}
		}
		copied := 0
		for _, s := range tasks[plan.ID(host+"/cert")].Steps {
			if _, is := s.(certstep.SharedKey); is {
				copied++
			}
		}
		if copied != len(pki.Shared()) {
			t.Errorf("%s gets %d keys", host, copied)
		}
	}
}

// A host's plan does not change when another host is added: joining touches
// nobody else. Only the waits of the control plane know all nodes.
func TestAddingAWorkerChangesNoOther(t *testing.T) {
	lines := phasestest.OneAndTwo()
	before := whole(t, phasestest.Cluster(t, lines[:3]...))
	after := whole(t, phasestest.Cluster(t, lines...))
	for _, was := range before.Tasks {
		i := slices.IndexFunc(after.Tasks, func(task plan.Task) bool { return task.ID() == was.ID() })
		if i < 0 {
			t.Errorf("%s is gone", was.ID())
			continue
		}
		if !reflect.DeepEqual(after.Tasks[i].Steps, was.Steps) && !backup.CopiesInventory(was) {
			t.Errorf("%s has other steps:\n%s\n%s", was.ID(), was.Steps, after.Tasks[i].Steps)
		}
	}
}

func TestPlanWithFacts(t *testing.T) {
	c := phasestest.Cluster(t, phasestest.OneAndTwo()...)
	c.Facts = map[string]facts.Facts{"w-1": {Resolver: "/run/systemd/resolve/resolv.conf"}}
	data, err := json.Marshal(all.Join(c, whole(t, c), []string{"w-1"}))
	if err != nil || !strings.Contains(string(data), "/run/systemd/resolve/resolv.conf") {
		t.Errorf("the kubelet of w-1 does not know its resolv.conf: %v", err)
	}
}

func TestPlanNamesWhatTheBundleLacks(t *testing.T) {
	for name := range phasestest.Built() {
		c := phasestest.Cluster(t, phasestest.OneAndTwo()...)
		b := phasestest.Built()
		delete(b, name)
		c.Artifacts = b
		_, err := all.Plan(c)
		// That of the sample, the operator's, and those of add-ons and pools that the cluster does not have.
		needed := !slices.Contains(append(catalogue.Artifacts(catalogue.Names()...), "agnhost", "muster-node", "muster-pools", "muster-storage"), name) || name == "kube-network-policies"
		if needed != (err != nil) || (needed && !strings.Contains(err.Error(), name)) {
			t.Errorf("without %s: %v", name, err)
		}
	}
}

// A plan of a thousand hosts is made and checked in the time a person does not
// notice.
func BenchmarkPlanOfThousandHosts(b *testing.B) {
	lines := []string{"network: {pods: [10.0.0.0/8], services: [172.16.0.0/16]}", "hosts:", "- {name: cp-1, address: 192.168.0.1, roles: [control-plane, etcd]}"}
	for i := 1; i < 1000; i++ {
		lines = append(lines, fmt.Sprintf("- {name: w-%d, address: 192.168.%d.%d, roles: [worker]}", i, 1+i/200, 1+i%200))
	}
	c := phasestest.Cluster(b, lines...)
	for b.Loop() {
		if _, err := all.Plan(c); err != nil {
			b.Fatal(err)
		}
	}
}
