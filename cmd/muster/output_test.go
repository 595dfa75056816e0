// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bytes"
	"errors"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/muster-project/muster/balancer"
	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/diagnose"
	"github.com/muster-project/muster/etcd"
	"github.com/muster-project/muster/internal/golden"
	"github.com/muster-project/muster/internal/prose"
	"github.com/muster-project/muster/phases/preflight"
	"github.com/muster-project/muster/plan"
	"github.com/muster-project/muster/plan/step"
	"github.com/muster-project/muster/pool"
)

func findings() []preflight.Finding {
	return []preflight.Finding{
		{Host: "cp-1", Check: "cpus", Severity: preflight.Warning, Measured: "1 CPU", Wanted: "2 CPUs on control-plane hosts", Remedy: "give the host another one"},
		{Host: "w-1", Check: "kernel-features", Severity: preflight.Error, Measured: "missing overlay, bridge-nf", Wanted: "overlay, bridge-nf, seccomp, conntrack",
			Remedy: "install a kernel that has them, such as the distribution's standard one"},
		{Host: "w-1", Check: "swap", Severity: preflight.Error, Measured: "512 MiB of swap", Wanted: "no swap", Remedy: "swapoff -a, and remove it from /etc/fstab"},
		{Host: "w-2", Check: "kernel-features", Severity: preflight.Error, Measured: "missing seccomp", Wanted: "overlay, bridge-nf, seccomp, conntrack",
			Remedy: "install a kernel that has them, such as the distribution's standard one"},
		{Host: "w-2", Check: "swap", Severity: preflight.Error, Measured: "512 MiB of swap", Wanted: "no swap", Remedy: "swapoff -a, and remove it from /etc/fstab"},
	}
}

func TestReport(t *testing.T) {
	for _, output := range []format{"text", "json"} {
		var out bytes.Buffer
		if err := printCheck(&out, output, 2, 3, findings()); err != nil {
			t.Fatal(err)
		}
		golden.Equal(t, "check."+string(output)+".golden", out.Bytes())
		if output == "text" {
			fits(t, out.String())
		}
	}
	var list bytes.Buffer
	if err := printChecks(&list); err != nil {
		t.Fatal(err)
	}
	fits(t, list.String())
	var out bytes.Buffer
	if err := printCheck(&out, "json", 2, 2, nil); err != nil || !strings.Contains(out.String(), `"findings": []`) {
		t.Errorf("no findings are an empty list, not %s (%v)", out.String(), err)
	}
}

// fits demands lines that a terminal of the usual width shows whole.
func fits(t *testing.T, text string) {
	t.Helper()
	for line := range strings.Lines(text) {
		if line = strings.TrimSuffix(line, "\n"); len(line) > prose.Width || strings.HasSuffix(line, " ") {
			t.Errorf("longer than %d columns, or padded: %q", prose.Width, line)
		}
	}
}

func reportOf(tasks ...plan.TaskReport) plan.Report {
	return plan.Report{Took: 1234 * time.Millisecond, Unchanged: 7, Tasks: tasks}
}

func TestPrintPlan(t *testing.T) {
	r := reportOf(
		plan.TaskReport{Task: plan.Task{Host: "cp-1", Phase: "etcd", Part: "install"}},
		plan.TaskReport{Task: plan.Task{Host: "cp-1", Phase: "etcd"}, WouldChange: []string{"file /etc/muster/etcd.yaml", "unit etcd.service"},
			Pending: []step.Event{{Text: "file /etc/muster/etcd.yaml", Difference: "@@ -1,2 +1,2 @@\n name: cp-1\n-heartbeat: 100ms\n+heartbeat: 200ms\n"}, {Text: "unit etcd.service"}}},
	)
	for name, print := range map[string]func(*bytes.Buffer) error{
		"plan.text":         func(b *bytes.Buffer) error { return printPlan(b, r) },
		"plan.json":         func(b *bytes.Buffer) error { return encode(b, "json", cluster.Summarize(r)) },
		"plan-nothing.text": func(b *bytes.Buffer) error { return printPlan(b, reportOf()) },
		"plan-nothing.json": func(b *bytes.Buffer) error { return encode(b, "json", cluster.Summarize(reportOf())) },
	} {
		var out bytes.Buffer
		if err := print(&out); err != nil {
			t.Fatal(err)
		}
		golden.Equal(t, name+".golden", out.Bytes())
	}
}

func TestPrintReport(t *testing.T) {
	changed := reportOf(
		plan.TaskReport{Task: plan.Task{Host: "cp-1", Phase: "cert"}, Begin: 200 * time.Millisecond, Took: time.Second, Changed: 3},
		plan.TaskReport{Task: plan.Task{Host: "cp-1", Phase: "etcd"}, Begin: time.Second, Took: 2 * time.Second, Changed: 2},
	)
	changed.Changed = 5
	for name, r := range map[string]plan.Report{"run": changed, "run-nothing": reportOf()} {
		var out, errOut bytes.Buffer
		if err := printReport(streams{nil, &out, &errOut}, r, pool.Transfers{Sent: 12_345_678, Node: 2_000_000, Shared: 45_000_000, Faults: []string{"w-1 did not get runc from w-2"}}); err != nil {
			t.Fatal(err)
		}
		golden.Equal(t, name+".golden", []byte("stdout:\n"+out.String()+"stderr:\n"+errOut.String()))
	}
}

func TestPrintError(t *testing.T) {
	step5 := &plan.Error{Host: "w-1", Phase: "kubelet", Step: "unit kubelet.service", Cause: errors.New("it failed to start"),
		Evidence: []string{"kubelet.service: enabled=true active=false sub=failed", "kubelet.service: E0101 no cpu MHz"}}
	plain := &plan.Error{Host: "w-2", Phase: "cert", Step: "directory /etc/kubernetes", Cause: errors.New("read-only file system")}
	var errOut bytes.Buffer
	printError(streams{nil, nil, &errOut}, errors.Join(step5, plain, &pool.HostError{Host: "w-3", Err: errors.New("gone")}))
	golden.Equal(t, "errors.golden", errOut.Bytes())
}

func TestPrintStatus(t *testing.T) {
	well := cluster.Pod{Starts: true, Nodes: 2, Of: 2, API: true, DNS: true}
	hosts := []cluster.Host{
		{Name: "cp-1", Node: "Ready", Version: "v1.36.3", Asked: true, Pod: &well},
		{Name: "db-1", Node: "-", Asked: true},
	}
	ill := []cluster.Host{
		{
			Name: "w-1", Node: "Ready", Version: "v1.36.3", Asked: true, Pod: &cluster.Pod{Starts: true, Of: 2, API: true},
			Findings: []diagnose.Finding{*diagnose.Apart("cp-1", netip.MustParseAddr("10.244.0.7"), errors.New("no answer"),
				"this host's route to it: 10.244.0.7 via 192.0.2.254 dev eth0 src 192.0.2.12 uid 0")},
		},
		{
			Name: "w-2", Node: "NotReady", Version: "v1.36.3", Asked: true, Pod: &cluster.Pod{}, Units: []string{"kubelet.service failed", "containerd.service failed"},
			Findings: []diagnose.Finding{*diagnose.Start("no pod starts here: write /var/lib/containerd/x: no space left on device")},
		},
		{Name: "w-3", Node: "unknown", Findings: []diagnose.Finding{*diagnose.Unreachable(errors.New("reach 192.0.2.4:22: no answer within 15s"))}},
		{Name: "w-4", Node: "absent", Asked: true, Findings: []diagnose.Finding{*diagnose.NotInstalled()}},
		{Name: "w-5", Node: "absent", Asked: true, Findings: []diagnose.Finding{*diagnose.NotInstalled()}},
	}
	end := time.Date(2027, 12, 20, 9, 0, 0, 0, time.UTC)
	hosts[0].CertificateEnds = &end
	members := &etcd.MemberList{Members: []etcd.Member{
		{Name: "cp-1", Healthy: true, Leader: true, DBSize: 25e6}, {Name: "cp-2"}, {Name: "db-1", Healthy: true, DBSize: 25e6},
	}}
	servers := []cluster.APIServer{{Host: "cp-1", State: balancer.Ready, ReadyOn: 3, Nodes: 4}, {Host: "cp-2", State: balancer.Dead, Nodes: 4}}
	risk := &cluster.Survival{Serves: true, Needed: []string{"cp-1", "db-1"}, ControlPlanes: 2, Reason: "etcd has 2 of 3 members and needs 2: start cp-2 first"}
	for name, st := range map[string]cluster.Status{
		"status":     {Cluster: "demo", Hosts: hosts, Survival: &cluster.Survival{Serves: true, Survives: true, ControlPlanes: 3}},
		"status-ill": {Cluster: "demo", Hosts: append(hosts, ill...), Survival: risk, Etcd: members, APIServers: servers},
	} {
		var out bytes.Buffer
		if err := printStatus(&out, st); err != nil {
			t.Fatal(err)
		}
		golden.Equal(t, name+".golden", out.Bytes())
		fits(t, out.String())
	}
}

func TestTaskLine(t *testing.T) {
	task := plan.Task{Host: "w-1", Phase: "coredns", Part: "image"}
	for want, err := range map[string]error{
		"w-1          coredns (image)                  done in 2.0s, 3 changed": nil,
		"w-1          coredns (image)                  FAILED in 2.0s: image coredns: write /var/lib/containerd: no space left on device": &plan.Error{
			Host: "w-1", Phase: "coredns", Step: "image coredns", Cause: errors.New("write /var/lib/containerd:\nno space left on device")},
		"w-1          coredns (image)                  FAILED in 2.0s: the connection broke off": &plan.Error{
			Host: "w-1", Phase: "coredns", Cause: errors.New("the connection broke off")},
	} {
		if got := taskLine(plan.Event{Task: task, Took: 2 * time.Second, Changed: 3, Err: err}); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

// A log of many hosts has a line for each host and each failure, not for each
// task.
func TestProgressOfManyHosts(t *testing.T) {
	for hosts, want := range map[int]string{3: "node-1       runtime (install)                done in 0.0s, 2 changed", 50: "node-1       done, 5 changed"} {
		p := fleetPlan(hosts)
		var errOut bytes.Buffer
		r := newProgress(t.Context(), streams{nil, nil, &errOut}, p, time.Now())
		for i, task := range p.Tasks {
			e := plan.Event{Kind: plan.TaskFinished, Task: task, Changed: 2 + i%2}
			if i == 4 {
				e.Err = &plan.Error{Host: task.Host, Phase: task.Phase, Step: "install", Cause: errors.New("no space left")}
			}
			r.event(e)
		}
		r.stop()
		lines := strings.Count(errOut.String(), "\n")
		if !strings.Contains(errOut.String(), want) || !strings.Contains(errOut.String(), "FAILED in 0.0s: install: no space left") || lines != min(2*hosts, 50) {
			t.Errorf("%d hosts, %d lines:\n%s", hosts, lines, errOut.String())
		}
	}
}
