// SPDX-License-Identifier: Apache-2.0

package health_test

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/muster-project/muster/internal/daemon/renewal"
	"github.com/muster-project/muster/internal/health"
	"github.com/muster-project/muster/internal/health/diagnose"
	"github.com/muster-project/muster/internal/health/diagnose/connectivity"
	"github.com/muster-project/muster/internal/hostconn"
	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/remote"
	"github.com/muster-project/muster/templates"
)

const file = `apiVersion: muster/v1
cluster: demo
kubernetes: 1.36.3
api: {endpoint: "192.0.2.1:6443"}
hosts:
- {name: cp-1, address: 192.0.2.1, roles: [control-plane, etcd]}
- {name: w-1, address: 192.0.2.2, roles: [worker]}
- {name: w-2, address: 192.0.2.3, roles: [worker]}
`

// hosts are three healthy ones; what a test sets is wrong with them.
type hosts struct {
	dead, other string // the names of hosts
	bare        []string
	down        map[string]string
	pods        map[string]*diagnose.Finding
	lost        map[string][]diagnose.Finding // what the pod does not reach
	nodes       string
	report      string    // of the reconciler
	ends        time.Time // the certificates of w-1; zero is in a year
	renewal     []string  // errors of their last renewal
	broken      *step.BrokenLink
	policies    string // of kube-system, which keep pods from DNS
	snapshots   string // what muster-etcd prints; empty is no backup yet
	replicas    string // the index of w-1

	mu    sync.Mutex
	aims  map[string]diagnose.Aims
	alive []string // hosts whose pod was not ended
}

func ready(name string) string {
	return fmt.Sprintf(`{"metadata": {"name": %q}, "status": {"nodeInfo": {"kubeletVersion": "v1.36.3"}, "conditions": [{"type": "Ready", "status": "True"}]}}`, name)
}

func (h *hosts) Run(_ context.Context, host string, argv ...string) ([]byte, error) {
	if host == h.dead {
		return nil, errors.New("no answer within 15s")
	}
	switch {
	case argv[0] == "systemctl":
		var states []string
		for _, u := range argv[2:] {
			state := "active"
			if h.down[host] == u {
				state = "failed"
			}
			if slices.Contains(h.bare, host) {
				state = "inactive"
			}
			states = append(states, state)
		}
		return []byte(strings.Join(states, "\n")), nil
	case argv[len(argv)-1] == "/version" && h.nodes != "":
		return []byte(`{"gitVersion": "v1.36.3"}`), nil
	case strings.Contains(argv[len(argv)-1], "/networkpolicies"):
		return []byte(`{"items": [` + h.policies + `]}`), nil
	case strings.HasSuffix(argv[0], "/kubectl"):
		if h.nodes == "" {
			return nil, errors.New("connection refused")
		}
		return []byte(`{"items": [` + h.nodes + `]}`), nil
	case argv[0] == "test" && slices.Contains(h.bare, host):
		return nil, &remote.ExitError{Cmd: "test", Code: 1}
	case strings.HasSuffix(argv[0], "/muster-node") && argv[1] == "certificates":
		if host != "w-1" || h.ends.IsZero() {
			return certificates(time.Now().AddDate(1, 0, 0)), nil
		}
		return certificates(h.ends, h.renewal...), nil
	case strings.HasSuffix(argv[0], "/muster-etcd") && argv[1] == "snapshots":
		return []byte(cmp.Or(h.snapshots, "{}")), nil
	case argv[0] == "cat" && host == "w-1" && strings.HasPrefix(argv[1], templates.ReplicaDir):
		return []byte(h.replicas), nil
	case argv[0] == "cat" && h.report != "":
		return []byte(h.report), nil
	}
	return nil, os.ErrNotExist
}

// certificates is what a host reports whose certificates end then.
func certificates(end time.Time, errors ...string) []byte {
	made := end.Add(-pki.LeafValidity)
	data, err := json.Marshal(renewal.Report{
		Certificates: []renewal.Certificate{
			{Path: "/etc/kubernetes/pki/ca.crt", CA: "kubernetes", Keeper: renewal.None, From: made, Until: end.AddDate(9, 0, 0)},
			{Path: "/etc/kubernetes/pki/flannel.crt", CA: "kubernetes", Keeper: renewal.Muster, From: made, Until: end},
			{Path: "/var/lib/kubelet/pki/kubelet-client-current.pem", CA: "kubernetes", Keeper: renewal.Kubelet, From: made, Until: end},
		},
		Last: &renewal.Run{Time: made, Errors: errors},
	})
	if err != nil {
		panic(err)
	}
	return data
}

func (h *hosts) StartPod(_ context.Context, host string, _ connectivity.Reservation) (diagnose.Pod, error) {
	if host == h.other {
		return diagnose.Pod{}, fmt.Errorf("install muster-node: %w", hostconn.ErrOtherRelease)
	}
	if f := h.pods[host]; f != nil {
		return diagnose.Pod{Finding: f}, nil
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.alive = append(h.alive, host)
	return diagnose.Pod{Addresses: []netip.Addr{netip.MustParseAddr("10.244.0.7")}}, nil
}

func (h *hosts) PodReaches(_ context.Context, host string, aims diagnose.Aims) (diagnose.Reached, error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.aims == nil {
		h.aims = map[string]diagnose.Aims{}
	}
	h.aims[host] = aims
	lost := h.lost[host]
	return diagnose.Reached{Pods: len(aims.Pods) - len(lost), API: true, DNS: h.broken == nil && h.policies == "", Findings: lost}, nil
}

func (h *hosts) EndPod(_ context.Context, host string) error {
	if host == h.other {
		return fmt.Errorf("install muster-node: %w", hostconn.ErrOtherRelease)
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	h.alive = slices.DeleteFunc(h.alive, func(name string) bool { return name == host })
	return nil
}

func (h *hosts) Await(context.Context, string, step.Condition) (*step.Event, error) {
	if h.broken == nil {
		return nil, nil
	}
	return &step.Event{State: step.Failed, Broken: h.broken, Remedy: "do it"}, nil
}

func look(t *testing.T, h *hosts) health.Status {
	t.Helper()
	inv, err := inventory.Parse(strings.NewReader(file))
	if err != nil {
		t.Fatal(err)
	}
	st, err := health.Look(t.Context(), inv, h, health.Sources{})
	if err != nil {
		t.Fatal(err)
	}
	if len(h.alive) > 0 {
		t.Errorf("pods left on %q", h.alive)
	}
	return st
}

func healthy() *hosts {
	return &hosts{nodes: ready("cp-1") + "," + ready("w-1") + "," + ready("w-2")}
}

func TestHealthy(t *testing.T) {
	h := healthy()
	st := look(t, h)
	if !st.Healthy || st.Schema != "muster/status/v1" {
		t.Errorf("%+v", st)
	}
	for _, host := range st.Hosts {
		if host.Node != "Ready" || host.Pod == nil || *host.Pod != (health.Pod{Starts: true, Nodes: 2, Of: 2, API: true, DNS: true}) {
			t.Errorf("%+v", host)
		}
	}
	aims := h.aims["w-1"]
	if aims.API[0].String() != "10.96.0.1:443" || aims.DNS[0].String() != "10.96.0.10:53" || aims.Name != "kubernetes.default.svc.cluster.local." ||
		aims.Pods[0].Host != "w-2" || aims.Pods[1].Host != "cp-1" {
		t.Errorf("aims %+v", aims)
	}
}

// A kubelet with another version is named, and one that Kubernetes does not support is not healthy.
func TestStatusNamesVersions(t *testing.T) {
	for version, want := range map[string]string{
		"1.36.3": "true",
		"1.35.4": "true other-version: kubelet has version 1.35.4, and the newest API server 1.36.3",
		"1.37.3": "false version-skew: kubelet on w-1 has 1.37.3, and may not be newer than 1.36.3 of cp-1",
	} {
		st := look(t, &hosts{nodes: ready("cp-1") + "," + strings.Replace(ready("w-1"), "1.36.3", version, 1) + "," + ready("w-2")})
		got := fmt.Sprint(st.Healthy)
		for _, f := range st.Hosts[1].Findings {
			got += " " + string(f.Fault) + ": " + f.Says
		}
		if got != want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
	}
}

// Whatever keeps pods from starting, or from reaching what they need, makes a
// cluster unhealthy, on the host where it is, and the others are still shown.
func TestUnhealthy(t *testing.T) {
	node := func(spec, condition string) string {
		return ready("cp-1") + "," + ready("w-2") + `, {"metadata": {"name": "w-1"}, "spec": {` + spec + `}, "status": {"conditions": [` + condition + `]}}`
	}
	for name, c := range map[string]struct {
		spoil func(*hosts)
		host  string
		says  string
		well  bool
	}{
		"dead host": {spoil: func(h *hosts) { h.dead = "w-1" }, host: "w-1", says: "no answer within 15s"},
		"lost machine": {spoil: func(h *hosts) {
			h.dead, h.nodes = "w-1", node("", `{"type": "Ready", "status": "Unknown"}`)
		}, host: "w-1", says: "has not reported to the API server"},
		"no pod starts": {spoil: func(h *hosts) {
			h.pods = map[string]*diagnose.Finding{"w-1": diagnose.Start("failed to setup network for sandbox")}
		}, host: "w-1", says: "failed to setup network"},
		"pods apart": {spoil: func(h *hosts) {
			h.lost = map[string][]diagnose.Finding{"w-1": {*diagnose.Apart("cp-1", netip.Addr{}, errors.New("no answer"), "")}}
		}, host: "w-1", says: "does not reach pods of cp-1"},
		"a policy":     {spoil: func(h *hosts) { h.policies = `{"metadata": {"name": "deny"}}` }, host: "cp-1", says: "CoreDNS answers this host, and no pod"},
		"no names":     {spoil: func(h *hosts) { h.broken = &step.BrokenLink{Link: "DNS", Says: "it asks itself"} }, host: "cp-1", says: "it asks itself"},
		"no API":       {spoil: func(h *hosts) { h.nodes = "" }, host: "cp-1", says: "connection refused"},
		"disk full":    {spoil: func(h *hosts) { h.nodes = node("", `{"type": "DiskPressure", "status": "True", "message": "disk"}`) }, host: "w-1", says: "DiskPressure"},
		"certificates": {spoil: func(h *hosts) { h.ends = time.Now().AddDate(0, 0, 20) }, host: "w-1", says: "the first of them expires on "},
		"renewal": {spoil: func(h *hosts) {
			h.ends, h.renewal = time.Now().AddDate(0, 4, 0), []string{"no control plane has renewed it"}
		}, host: "w-1", says: "could not renew all its certificates"},
		"network":                           {spoil: func(h *hosts) { h.report = `{"errors": {"sysctls": "read-only"}}` }, host: "w-1", says: "could not be repaired"},
		"cordoned":                          {spoil: func(h *hosts) { h.nodes = node(`"unschedulable": true`, `{"type": "Ready", "status": "True"}`) }, host: "w-1", says: "cordoned", well: true},
		"other muster":                      {spoil: func(h *hosts) { h.other = "w-1" }, host: "w-1", says: "another release", well: true},
		"other muster on the control plane": {spoil: func(h *hosts) { h.other = "cp-1" }, host: "cp-1", says: "another release", well: true},
	} {
		t.Run(name, func(t *testing.T) {
			h := healthy()
			c.spoil(h)
			st := look(t, h)
			i := slices.IndexFunc(st.Hosts, func(host health.Host) bool { return host.Name == c.host })
			if st.Healthy != c.well || !slices.ContainsFunc(st.Hosts[i].Findings, func(f diagnose.Finding) bool { return strings.Contains(f.Says, c.says) }) {
				t.Errorf("healthy %t, %s: %+v", st.Healthy, c.host, st.Hosts[i])
			}
		})
	}
	h := healthy()
	h.down = map[string]string{"w-2": "flanneld.service"}
	if st := look(t, h); st.Healthy || !slices.Equal(st.Hosts[2].Units, []string{"flanneld.service failed"}) {
		t.Errorf("a unit that failed: %+v", st)
	}
}

// A check brings muster-node to hosts on which nothing is installed yet. No unit
// of theirs is down, no pod is tried, and nothing is to be restarted there.
func TestBareHosts(t *testing.T) {
	h := healthy()
	h.bare = []string{"w-2"}
	st := look(t, h)
	if w := st.Hosts[2]; st.Healthy || !w.Bare() || len(w.Findings) != 1 || len(w.Units) > 0 || w.Pod != nil {
		t.Errorf("one of three: %+v", w)
	}
	h = healthy()
	h.nodes, h.broken = "", &step.BrokenLink{Link: "socket", Says: "connection refused"}
	h.bare = []string{"cp-1", "w-1", "w-2"}
	for _, host := range look(t, h).Hosts {
		if !host.Bare() || len(host.Findings) != 1 {
			t.Errorf("all: %+v", host)
		}
	}
}

func TestHostsHaveTheirErrors(t *testing.T) {
	st := look(t, &hosts{dead: "w-2"})
	for i, want := range []string{"connection refused", "", "no answer within 15s"} {
		if got := st.Hosts[i].Error; !strings.Contains(got, want) || (got == "") != (want == "") {
			t.Errorf("%s: %q, want %q", st.Hosts[i].Name, got, want)
		}
	}
}

func TestStatusOfAnotherNetwork(t *testing.T) {
	inv, err := inventory.Parse(strings.NewReader(file + "network: {cni: custom, pods: [10.200.0.0/16]}\n"))
	if err != nil {
		t.Fatal(err)
	}
	h := healthy()
	h.lost = map[string][]diagnose.Finding{"w-1": {{Says: "no API"}}}
	ctx, interrupt := context.WithCancel(t.Context())
	st, err := health.Look(ctx, inv, h, health.Sources{})
	want := []string{"w-1: a pod got the address 10.244.0.7, which is outside network.pods [10.200.0.0/16]", "w-1: no API"}
	if err != nil || !slices.Equal(st.Problems(), want) {
		t.Errorf("got %q, %v; want %q", st.Problems(), err, want)
	}
	interrupt()
	if _, err := health.Look(ctx, inv, h, health.Sources{}); !errors.Is(err, context.Canceled) {
		t.Errorf("interrupted: got %v", err)
	}
}

func TestAnUnlistedNodeThatIsNotReady(t *testing.T) {
	h := healthy()
	h.nodes += "," + strings.Replace(ready("old"), `"True"`, `"Unknown"`, 1)
	st := look(t, h)
	text, err := json.Marshal(st)
	if err != nil || st.Healthy || !strings.Contains(string(text), `"unlisted":["old"]`) || !strings.Contains(string(text), "node old is NotReady") {
		t.Errorf("%s: %v", text, err)
	}
}

func parsed(t *testing.T) inventory.Inventory {
	t.Helper()
	inv, err := inventory.Parse(strings.NewReader(file))
	if err != nil {
		t.Fatal(err)
	}
	return inv
}
