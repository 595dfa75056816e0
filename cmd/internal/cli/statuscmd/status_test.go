// SPDX-License-Identifier: Apache-2.0

package statuscmd

import (
	"bytes"
	"errors"
	"net/netip"
	"testing"
	"time"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/cmd/internal/cli/clitest"
	"github.com/muster-project/muster/internal/daemon/balancer"
	"github.com/muster-project/muster/internal/daemon/etcd"
	"github.com/muster-project/muster/internal/health/diagnose"
	"github.com/muster-project/muster/internal/testutil/golden"
)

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
	risk := &cluster.Survival{Serves: true, Needed: []string{"cp-1", "db-1"}, ControlPlanes: 2, Reason: "etcd has 2 of 3 members and needs 2: start or repair cp-2 first"}
	for name, st := range map[string]cluster.Status{
		"status":     {Cluster: "demo", Hosts: hosts, Survival: &cluster.Survival{Serves: true, Survives: true, ControlPlanes: 3}},
		"status-ill": {Cluster: "demo", Hosts: append(hosts, ill...), Survival: risk, Etcd: members, APIServers: servers},
	} {
		var out bytes.Buffer
		if err := printStatus(&out, st); err != nil {
			t.Fatal(err)
		}
		golden.Equal(t, name+".golden", out.Bytes())
		clitest.Fits(t, out.String())
	}
}
