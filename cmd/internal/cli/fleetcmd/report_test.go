// SPDX-License-Identifier: Apache-2.0

package fleetcmd

import (
	"bytes"
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/cmd/internal/cli/accesscmd"
	"github.com/muster-project/muster/cmd/internal/cli/clitest"
	"github.com/muster-project/muster/cmd/internal/cli/console"
	"github.com/muster-project/muster/cmd/internal/cli/exit"
	"github.com/muster-project/muster/cmd/internal/cli/statuscmd"
	"github.com/muster-project/muster/fleet"
	"github.com/muster-project/muster/internal/daemon/renewal"
	"github.com/muster-project/muster/internal/health/diagnose"
	"github.com/muster-project/muster/internal/health/inspect"
	"github.com/muster-project/muster/internal/testutil/golden"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/plan"
	"github.com/muster-project/muster/remote/ssh"
)

func member(name string) fleet.Cluster {
	return fleet.Cluster{
		Name: name, File: "clusters/" + name + ".yaml", Labels: map[string]string{"site": "west"},
		Inventory: inventory.Inventory{Cluster: name, Hosts: make([]inventory.Host, 2)},
	}
}

func answered[T any](name string, value T, err error) fleet.Answer[T] {
	return fleet.Answer[T]{Cluster: member(name), Value: &value, Err: err}
}

// The tables of commands for several clusters fit a terminal of the usual width.
func TestFleetReports(t *testing.T) {
	now := time.Now()
	well := cluster.Host{Name: "cp-1", Node: "Ready", Version: "v1.37.3", Asked: true}
	down := cluster.Host{Name: "w-1", Node: "NotReady", Version: "v1.36.8", Units: []string{"kubelet.service failed", "containerd.service failed"}, Findings: []diagnose.Finding{
		*diagnose.Start("no pod starts here: write /var/lib/containerd/x: no space left on device"), *diagnose.Unreachable(errors.New("no answer")),
	}}
	backup := &cluster.Backup{}
	backup.Created = now.Add(-3 * time.Hour)
	certificate := func(name string, keeper renewal.Keeper, days int) renewal.Certificate {
		return renewal.Certificate{Path: "/etc/kubernetes/pki/" + name + ".crt", Keeper: keeper, From: now.Add(-300 * 24 * time.Hour), Until: now.Add(time.Duration(days)*24*time.Hour + time.Hour)}
	}
	unreached := fleet.Answer[fleet.Preview]{Cluster: member("rome"), Err: &ssh.UnreachableError{}}
	plans := []fleet.Answer[fleet.Preview]{
		answered("berlin-edge-0017", fleet.Preview{Version: "1.36.8 to 1.37.3", Summary: cluster.Summary{
			Tasks: []cluster.PlannedTask{{Task: "a", Changes: []string{"x", "y"}}, {Task: "b", Changes: []string{"z"}}}, Restarts: []string{"cp-1", "w-1"}, Drains: []string{"w-1"},
			Question: "w-1 loses a role: its pods move to other nodes, then it leaves the cluster and joins again",
		}}, nil),
		answered("paris", fleet.Preview{Version: "1.37.3"}, &cluster.UnfitError{Findings: clitest.Findings()[:1]}), unreached,
	}
	outcome := fleet.Outcome{Results: []fleet.Result{
		{Cluster: member("berlin-edge-0017"), Wave: "canary", State: fleet.Done, Changed: 12, Took: 74 * time.Second},
		{Cluster: member("paris"), Wave: "50%", State: fleet.Unhealthy, Took: time.Second, Err: errors.New("it is not healthy")},
		{Cluster: member("rome"), Wave: "100%", State: fleet.Untouched},
	}}
	for name, print := range map[string]func(io.Writer) error{
		"status": func(out io.Writer) error {
			return printFleetStatus(out, []fleet.Answer[cluster.Status]{
				answered("berlin-edge-0017", cluster.Status{Healthy: true, Hosts: []cluster.Host{well, well}, Survival: &cluster.Survival{Survives: true, ControlPlanes: 3}, Backup: backup}, nil),
				answered("paris", cluster.Status{Hosts: []cluster.Host{well, down}, Survival: &cluster.Survival{ControlPlanes: 1}}, nil),
				{Cluster: member("rome"), Err: errors.New("no bundle")},
			})
		},
		"check": func(out io.Writer) error {
			return printFleetCheck(out, []fleet.Answer[statuscmd.CheckJSON]{answered("berlin-edge-0017", statuscmd.NewCheckJSON(2, nil), nil), answered("paris", statuscmd.NewCheckJSON(1, clitest.Findings()), nil)})
		},
		"plan": func(out io.Writer) error { return printPlans(out, plans, nil) },
		"waves": func(out io.Writer) error {
			return printPlans(out, plans, map[string]string{plans[0].File: "canary", plans[1].File: "100%"})
		},
		"apply": func(out io.Writer) error { return printOutcome(out, outcome) },
		"certs": func(out io.Writer) error {
			return printFleetCerts(out, []fleet.Answer[accesscmd.CertsReport]{answered("berlin-edge-0017", accesscmd.CertsReport{Hosts: []inspect.HostCertificates{
				{Host: "cp-1", Report: renewal.Report{Certificates: []renewal.Certificate{certificate("ca", renewal.None, 3000), certificate("apiserver", renewal.Muster, 100)}}},
				{Host: "w-1", Report: renewal.Report{Certificates: []renewal.Certificate{certificate("node-client", renewal.Muster, 3)}}},
			}}, nil), {Cluster: member("rome")}})
		},
	} {
		var out bytes.Buffer
		if err := print(&out); err != nil {
			t.Fatal(err)
		}
		golden.Equal(t, "fleet-"+name+".golden", out.Bytes())
		clitest.Fits(t, out.String())
	}
	plans[1].Err = nil
	var out bytes.Buffer
	if err := errors.Join(printAnswers(&out, "json", "plan", plans), console.Encode(&out, "json", (&fleetRun{logs: "nowhere", Proposal: fleet.Proposal{Waves: make([]fleet.Wave, 3)}}).json(outcome))); err != nil {
		t.Fatal(err)
	}
	golden.Equal(t, "fleet.json.golden", out.Bytes())
}

// The same error of several clusters is printed once, and the exit code is the first one of the table.
func TestFleetErrors(t *testing.T) {
	none := errors.New("no bundle of Kubernetes 1.37.3")
	all := []fleet.Answer[statuscmd.CheckJSON]{
		{Cluster: member("a"), Err: none}, {Cluster: member("b"), Err: none}, {Cluster: member("c")},
		{Cluster: member("d"), Err: errors.Join(&plan.Error{Host: "w-1", Phase: "etcd", Cause: errors.New("no room")}, none)},
		{Cluster: member("e"), Err: reportedError{&exit.PreflightError{Errors: 2}}},
	}
	broken := member("f")
	broken.Err = inventory.Faults{{Problem: "no hosts"}}
	all = append(all, fleet.Answer[statuscmd.CheckJSON]{Cluster: broken, Err: broken.Err})
	err := fleetErrors(all, "not fit")
	want := "a, b, d: no bundle of Kubernetes 1.37.3\nd: w-1: etcd: no room\ninventory: 1 error\n  no hosts\nnot fit: 1 of 6 clusters"
	if err == nil || err.Error() != want || exit.Code(err) != exit.Preflight {
		t.Errorf("got exit code %d and\n%v\nwant\n%s", exit.Code(err), err, want)
	}
	for n, want := range map[int]int{3: exit.Error, 4: exit.Step} {
		if got := exit.Code(fleetErrors(all[:n], "")); got != want {
			t.Errorf("%d clusters: %d, want %d", n, got, want)
		}
	}
	if err := fleetErrors(all[2:3], ""); err != nil {
		t.Error(err)
	}
}

func TestLineWriter(t *testing.T) {
	var out bytes.Buffer
	w := &lineWriter{out: &out, prefix: "a | "}
	for _, part := range []string{"one\ntw", "o\r\n\n", strings.Repeat("x", longestLine), "three"} {
		if n, err := w.Write([]byte(part)); n != len(part) || err != nil {
			t.Fatal(n, err)
		}
	}
	if err := w.flush(); err != nil {
		t.Fatal(err)
	}
	if want := "a | one\na | two\na | \na | " + strings.Repeat("x", longestLine) + "\na | three\n"; out.String() != want {
		t.Errorf("got %q", out.String())
	}
	var kept beginning
	for range 3 {
		if n, err := kept.Write(make([]byte, 100<<10)); n != 100<<10 || err != nil {
			t.Fatal(n, err)
		}
	}
	if len(kept.text) != 256<<10 {
		t.Errorf("kept %d bytes", len(kept.text))
	}
}
