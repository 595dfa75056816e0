// SPDX-License-Identifier: Apache-2.0

package health

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/muster-project/muster/internal/agent/facts"
	"github.com/muster-project/muster/internal/daemon/etcd"
	"github.com/muster-project/muster/internal/health/diagnose"
	"github.com/muster-project/muster/internal/health/fault"
	"github.com/muster-project/muster/internal/health/query"
	"github.com/muster-project/muster/internal/kube/workload"
	"github.com/muster-project/muster/inventory"
)

func TestCausesAndSymptoms(t *testing.T) {
	const apart = "cp-1 pods-apart w-2, w-1 pods-apart w-2, w-2 pods-apart cp-1, w-2 pods-apart w-1, w-1 pod-dns"
	for _, c := range []struct {
		name, findings string // each is a host, a fault and maybe a subject
		noAPI          bool
		want           string // severity, host and fault of each cause, with the number of its symptoms
	}{
		{"a check explains the traffic", apart + ", w-2 host-check forwarding", false, "error w-2 host-check 5"},
		{"the host that reaches no other", apart, false, "error w-2 pods-apart 4"},
		{"a check without symptoms", "w-2 host-check swap", false, "warning w-2 host-check 0"},
		{"a firewall stops no unit", "w-2 host-check forwarding, w-2 unit-down kubelet.service", false, "error w-2 unit-down 0, warning w-2 host-check 0"},
		{"deleted objects", "w-1 pod-dns, w-2 pod-dns, cp-1 drift objects", false, "error cp-1 drift 2"},
		{"files of another host", "w-1 dns-host, cp-1 drift", false, "error w-1 dns-host 0, warning cp-1 drift 0"},
		{"drift freezes nothing", "w-1 drift, w-1 unit-frozen kubelet.service", false, "error w-1 unit-frozen 0, warning w-1 drift 0"},
		{"the lower unit", "w-1 unit-down kubelet.service, w-1 unit-down containerd.service", false, "error w-1 unit-down 1"},
		{"two hosts", "w-1 unit-down kubelet.service, w-2 cri-silent", false, "error w-1 unit-down 0, error w-2 cri-silent 0"},
		{"backups are apart", "cp-1 backup-fails, cp-1 pod-sandbox", false, "error cp-1 backup-fails 0, error cp-1 pod-sandbox 0"},
		{"undo before apply", "cp-1 drift, cp-1 last-run, cp-1 unit-down kube-apiserver.service, w-1 pod-api", true, "error cp-1 last-run 2, warning cp-1 drift 0"},
		{"no API", "cp-1 service-fails kube-apiserver.service, w-1 service-fails muster-balancer.service", true, "error cp-1 service-fails 1"},
		{"a firewall explains the balancer", "w-1 service-fails muster-balancer.service, w-1 kubelet-silent, w-1 api-cut-off, w-1 api-isolated", false, "error w-1 api-isolated 3"},
		{"a damaged CA isolates a host too", "w-1 api-cut-off, w-1 api-isolated, w-1 drift", false, "error w-1 drift 2"},
		{"an empty etcd", "cp-1 unit-down etcd.service, cp-1 data-lost, w-1 pod-api", true, "error cp-1 data-lost 2"},
		{"lost disks", "w-1 not-installed, cp-1 api-checks, cp-1 quorum-lost", true, "error cp-1 quorum-lost 2"},
	} {
		st := Status{Hosts: []Host{{Name: "cp-1", Roles: []string{"control-plane"}}, {Name: "w-1"}, {Name: "w-2"}}}
		l := look{status: st}
		for one := range strings.SplitSeq(c.findings, ", ") {
			words := append(strings.Fields(one), "")
			l.host(words[0]).found(diagnose.About(words[2], fault.Code(words[1]), one))
		}
		judge(st.Hosts, c.noAPI)
		var got []string
		for _, issue := range st.Issues() {
			got = append(got, fmt.Sprint(issue.Severity, " ", issue.Hosts[0], " ", issue.Fault, " ", len(issue.Symptoms)))
		}
		if strings.Join(got, ", ") != c.want {
			t.Errorf("%s: got %q, want %q", c.name, got, c.want)
		}
	}
}

func TestLostData(t *testing.T) {
	roles := []inventory.Role{inventory.ControlPlane, inventory.Etcd}
	inv := inventory.Inventory{Hosts: []inventory.Host{{Name: "a", Roles: roles}, {Name: "b", Roles: roles}}}
	for name, c := range map[string]struct {
		known  map[string]facts.Facts
		backup *query.Backup
		want   bool
	}{
		"all are empty":          {map[string]facts.Facts{"a": {}, "b": {}}, &query.Backup{}, true},
		"one has data":           {map[string]facts.Facts{"a": {}, "b": {Database: true}}, &query.Backup{}, false},
		"one does not answer":    {map[string]facts.Facts{"a": {}}, &query.Backup{}, false},
		"an interrupted install": {map[string]facts.Facts{"a": {}, "b": {}}, nil, false},
	} {
		l := newLook(inv, nil)
		l.facts, l.status.Backup, l.noAPI = c.known, c.backup, errors.New("no answer")
		l.addLostData()
		if got := l.host("a").has("data-lost"); got != c.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}

func TestAnErasedNodeIsToBeReplaced(t *testing.T) {
	l := newLook(inventory.Inventory{Hosts: []inventory.Host{{Name: "erased"}, {Name: "new"}}}, nil)
	l.each(func(_ int, h *Host) { h.found(diagnose.NotInstalled()) })
	erased := l.host("erased")
	erased.Node, erased.Version = "Ready", "v1.37.3"
	l.status.Volumes = []Volume{{Claim: "shop/data", Node: "erased"}, {Claim: "shop/other", Node: "other"}}
	l.status.Workloads = &workload.Summary{Total: 1}
	l.explainErased()
	f := erased.Findings[0]
	if !strings.Contains(f.Remedy, "`muster replace erased`") || strings.Contains(f.Remedy, "init") || fmt.Sprint(f.Evidence) != "[its local volumes: shop/data]" {
		t.Errorf("the erased host has %+v", f)
	}
	if f := l.host("new").Findings[0]; !strings.Contains(f.Remedy, "`muster join new`") {
		t.Errorf("the new host has %+v", f)
	}
	if line := l.status.WorkloadsLine(); !strings.Contains(line, "the pods on erased are gone") {
		t.Errorf("got %q", line)
	}
}

func TestEarlyReportNamesTheCause(t *testing.T) {
	l := newLook(inventory.Inventory{Hosts: []inventory.Host{{Name: "a"}, {Name: "b"}}}, nil)
	var got []string
	l.sources.Early = func(host string, f diagnose.Finding) { got = append(got, host, string(f.Fault)) }
	l.reportEarly()
	l.examined[0].Probes["kubelet.service"] = diagnose.About("", "service-fails", "a symptom")
	l.examined[1].Probes["disks"] = diagnose.About("", "disk-full", "its cause")
	l.reportEarly()
	if strings.Join(got, " ") != "b disk-full" {
		t.Errorf("got %q", got)
	}
}

func TestNoWritesThatWouldHang(t *testing.T) {
	roles := []inventory.Role{inventory.ControlPlane, inventory.Etcd}
	inv := inventory.Inventory{Hosts: []inventory.Host{{Name: "a", Roles: roles}, {Name: "b", Roles: roles}}}
	full := diagnose.Probes{"disks": diagnose.About("", "disk-full", "")}
	noEtcd := diagnose.Probes{"etcd.service": diagnose.About("", "unit-down", "")}
	for want, probes := range map[string][2]diagnose.Probes{"a": {noEtcd, nil}, "b": {full, nil}, "": {noEtcd, noEtcd}} {
		l := newLook(inv, nil)
		l.servers = map[string]query.APIVersion{"a": {}, "b": {}}
		l.examined[0].Probes, l.examined[1].Probes = probes[0], probes[1]
		if l.chooseWriter(); l.writer != want {
			t.Errorf("got %q, want %q", l.writer, want)
		}
	}
}

func TestLostQuorum(t *testing.T) {
	members := []etcd.Member{{Name: "a"}, {Name: "b"}, {Name: "c"}}
	data := facts.Facts{Database: true}
	for _, c := range []struct {
		known map[string]facts.Facts
		want  string
	}{
		{map[string]facts.Facts{"a": {}, "b": data, "c": {}}, "b"},
		{map[string]facts.Facts{"a": {}, "b": data, "c": data}, ""},
		{map[string]facts.Facts{"a": {}, "b": data}, ""}, // c may only be off
		{map[string]facts.Facts{"a": {}, "b": {}, "c": {}}, ""},
	} {
		got, f := LostQuorum(members, c.known)
		if got != c.want || f != nil && !strings.HasPrefix(f.Remedy, "`muster etcd recover b`") {
			t.Errorf("got %q, %v; want %q", got, f, c.want)
		}
	}
}
