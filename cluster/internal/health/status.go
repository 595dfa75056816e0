// SPDX-License-Identifier: Apache-2.0

package health

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/muster-project/muster/agent/renewal"
	"github.com/muster-project/muster/balancer"
	"github.com/muster-project/muster/cluster/internal/query"
	"github.com/muster-project/muster/diagnose"
	"github.com/muster-project/muster/diagnose/connectivity"
	"github.com/muster-project/muster/etcd"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases"
	"github.com/muster-project/muster/plan/step"
	"github.com/muster-project/muster/pool"
	"github.com/muster-project/muster/services"
)

// Hosts is what Look asks; *pool.Pool is one.
type Hosts interface {
	query.Runner
	StartPod(ctx context.Context, host string, reserved connectivity.Reservation) (diagnose.Pod, error)
	PodReaches(ctx context.Context, host string, aims diagnose.Aims) (diagnose.Reached, error)
	EndPod(ctx context.Context, host string) error
	Await(ctx context.Context, host string, c step.Condition) (*step.Event, error)
}

// Status is how a cluster is; it is what `muster status -o json` prints.
type Status struct {
	Schema  string `json:"schema"`
	Cluster string `json:"cluster"`
	Healthy bool   `json:"healthy"`
	Hosts   []Host `json:"hosts"`
	// Survival is nil if no member of etcd answers.
	Survival   *Survival        `json:"survival,omitempty"`
	Etcd       *etcd.MemberList `json:"etcd,omitempty"`
	APIServers []APIServer      `json:"apiServers"`
	// Backup is the newest one that can be restored, nil if there is none yet.
	Backup *query.Backup `json:"backup,omitempty"`
	// ReturnsTo is the minor version before the last upgrade of Kubernetes, as long as the
	// upgrade can be undone.
	ReturnsTo string `json:"returnsTo,omitempty"`
	// Unlisted are hosts of the cluster that the inventory does not have.
	Unlisted []string `json:"-"`
}

// Host is how one host is. It is well if it has no findings that count.
type Host struct {
	Name    string   `json:"name"`
	Address string   `json:"address"`
	Roles   []string `json:"roles"`
	Node    string   `json:"node"`    // Ready, NotReady, absent, unknown, or - if the host is no node
	Version string   `json:"version"` // of the kubelet
	Units   []string `json:"units"`   // those that should run and do not
	Asked   bool     `json:"asked"`   // whether the host let muster in and answered
	Shim    *Shim    `json:"shim,omitempty"`
	Pod     *Pod     `json:"pod,omitempty"` // of nodes
	// CertificateEnds is when the first of the host's certificates expires.
	CertificateEnds *time.Time `json:"certificateEnds,omitempty"`
	// Findings are what is wrong, each with its evidence and what to do.
	Findings []diagnose.Finding `json:"findings"`
	// Error is why the host, or on a control plane the API, could not be asked. Findings has it with a remedy.
	Error string `json:"error,omitempty"`
}

// Pod is what came of a pod that was started on a node.
type Pod struct {
	Starts bool `json:"starts"`
	Nodes  int  `json:"nodes"` // whose pods it reached
	Of     int  `json:"of"`    // that it tried
	API    bool `json:"api"`
	DNS    bool `json:"dns"`
}

// Shim is how a node's containers are served; it comes from the shim itself
// (docs/shim.md).
type Shim struct {
	Mode           string `json:"mode"` // node or pod
	Containers     int    `json:"containers"`
	WorkerRestarts int    `json:"workerRestarts"`
}

const (
	// peersTried is how many other nodes each node tries: all in small clusters,
	// and in large ones enough for each to be tried by as many.
	peersTried = 10
)

// Sources are the evidence that only the workflows can provide.
type Sources struct {
	// Mark returns an error if a machine is not the host that the inventory claims.
	Mark func(ctx context.Context, host string) error
}

// look is one look at a cluster.
type look struct {
	hosts   Hosts
	sources Sources
	cluster phases.Cluster
	status  Status
	pods    []diagnose.Pod // by host, of those that started
	created APIPods
	nodes   map[string]diagnose.Node
	noAPI   error                       // why there are no nodes
	servers map[string]query.APIVersion // by host, of those that answer
	// balancers are the API servers as each host's balancer sees them.
	balancers [][]balancer.ServerStatus
}

// Look asks all hosts side by side how they are, and tries from a pod on each
// node what users need. Nothing of it stays. A host that does not answer
// delays the others only for a short time.
func Look(ctx context.Context, inv inventory.Inventory, hosts Hosts, from Sources) (Status, error) {
	l := &look{
		hosts: hosts, sources: from, cluster: phases.Cluster{Inventory: inv},
		pods: make([]diagnose.Pod, len(inv.Hosts)), balancers: make([][]balancer.ServerStatus, len(inv.Hosts)),
	}
	l.status = Status{Schema: "muster/status/v1", Cluster: inv.Cluster, Hosts: make([]Host, len(inv.Hosts))}
	aims, err := l.aims()
	if err != nil {
		return Status{}, err
	}
	l.each(func(i int, h *Host) { l.ask(ctx, i, h) })
	l.controlPlane(ctx)
	l.work(ctx)
	// Not before the API has answered: on a small machine the start of a pod keeps
	// it from that for long.
	l.each(func(i int, h *Host) { l.start(ctx, i, h) })
	kubelets, unreached := l.runningKubelets(), make(chan map[string][]string, 1)
	go func() { unreached <- l.unreachedKubelets(ctx, kubelets) }()
	l.each(func(i int, h *Host) { l.reach(ctx, i, h, aims) })
	l.each(func(_ int, h *Host) { l.end(ctx, h) }) // when no other host needs them any more
	l.registered()
	l.explainControlPlane()
	l.explainKubelets(<-unreached)
	var members []etcd.Member
	if l.status.Etcd != nil {
		members = l.status.Etcd.Members
	}
	l.status.Unlisted = query.Unlisted(inv, l.nodes, members)
	l.explain(ctx, aims)
	l.explainVersions()
	if errors.Is(ctx.Err(), context.Canceled) { // the tests that it ended have not failed
		return Status{}, context.Cause(ctx)
	}
	return l.status.Only(nil), nil
}

// Only is the status of some hosts; nil means all. A host is asked together with
// the others, whose pods it should reach.
func (s Status) Only(names []string) Status {
	if names != nil {
		s.Hosts = slices.DeleteFunc(slices.Clone(s.Hosts), func(h Host) bool { return !slices.Contains(names, h.Name) })
	}
	s.Healthy = !slices.ContainsFunc(s.Hosts, func(h Host) bool { return !h.Well() })
	return s
}

func (l *look) each(do func(i int, h *Host)) {
	var all sync.WaitGroup
	for i := range l.status.Hosts {
		all.Go(func() { do(i, &l.status.Hosts[i]) })
	}
	all.Wait()
}

// intended are findings that a person wants so, or that do not concern the
// cluster's health.
var intended = []string{"node-cordoned", "other-release", "other-version", "pods-untested", "work-untested"}

// Well reports whether nothing is wrong with a host.
func (h Host) Well() bool { return len(h.problems(nil)) == 0 }

// problems returns what is wrong with a host, one line each, without some faults.
func (h Host) problems(harmless []string) []string {
	var lines []string
	if len(h.Units) > 0 {
		lines = append(lines, fmt.Sprintf("%s: not running: %s", h.Name, strings.Join(h.Units, ", ")))
	}
	if h.Node != "Ready" && h.Node != "-" {
		lines = append(lines, fmt.Sprintf("%s: its node is %s", h.Name, h.Node))
	}
	for _, f := range h.Findings {
		if !slices.Contains(intended, f.Fault) && !slices.Contains(harmless, f.Fault) {
			lines = append(lines, fmt.Sprintf("%s: %s", h.Name, f.Says))
		}
	}
	return lines
}

// Problems returns why the hosts are not healthy, one line each. It is empty if Healthy is set.
func (s Status) Problems() []string { return s.problems() }

// problems leaves out some faults.
func (s Status) problems(harmless ...string) []string {
	var lines []string
	for _, h := range s.Hosts {
		lines = append(lines, h.problems(harmless)...)
	}
	return lines
}

// Bare reports whether nothing of the cluster is installed on a host.
func (h Host) Bare() bool { return h.has(diagnose.NotInstalled().Fault) }

func (h Host) has(fault string) bool {
	return slices.ContainsFunc(h.Findings, func(f diagnose.Finding) bool { return f.Fault == fault })
}

func (h *Host) found(f *diagnose.Finding) {
	if f != nil && !slices.ContainsFunc(h.Findings, func(have diagnose.Finding) bool { return have.Says == f.Says }) {
		own := *f
		own.Remedy = strings.ReplaceAll(f.Remedy, " HOST", " "+h.Name) // in commands, which can then be copied
		h.Findings = append(h.Findings, own)
	}
}

// aims are what every pod should reach besides other pods.
func (l *look) aims() (diagnose.Aims, error) {
	aims := diagnose.Aims{CA: phases.PKI("ca.crt"), Name: "kubernetes.default.svc." + l.cluster.Network.Domain + "."}
	api, err := l.cluster.ServiceIP(1)
	if err != nil {
		return aims, err
	}
	dns, err := l.cluster.ServiceIP(phases.DNSIndex)
	// The Services kubernetes and kube-dns: of two families the first one's
	// address is sure to be there.
	aims.API = []netip.AddrPort{netip.AddrPortFrom(api[0], 443)}
	if err == nil {
		aims.DNS = []netip.AddrPort{netip.AddrPortFrom(dns[0], 53)}
	}
	return aims, err
}

// ask asks one host for its units and services.
func (l *look) ask(ctx context.Context, i int, st *Host) {
	h := l.cluster.Hosts[i]
	*st = Host{Name: h.Name, Address: h.Address.String(), Node: "-", Units: []string{}, Findings: []diagnose.Finding{}}
	for _, r := range h.Roles {
		st.Roles = append(st.Roles, string(r))
	}
	if h.IsNode() {
		st.Node = "unknown"
	}
	down, err := l.units(ctx, h)
	if err != nil {
		st.Error = err.Error()
		st.found(diagnose.Unreachable(err))
		return
	}
	st.Asked = true
	if len(down) == len(services.On(l.cluster.Inventory, h)) && l.bare(ctx, h.Name) {
		st.found(diagnose.NotInstalled())
		return
	}
	st.Units = down
	var asked sync.WaitGroup
	var mark error
	var certificates renewal.Report
	var unmended *diagnose.Finding
	asked.Go(func() { mark = l.sources.Mark(ctx, h.Name) })
	asked.Go(func() { certificates, _ = query.Certificates(ctx, l.hosts, h.Name) }) // an earlier muster-node lists none
	if h.IsNode() {
		asked.Go(func() { st.Shim = l.shim(ctx, h.Name) })
		asked.Go(func() { unmended = l.reconciler(ctx, h.Name) })
		asked.Go(func() { l.balancers[i] = l.balancer(ctx, h.Name) })
	}
	asked.Wait()
	st.found(diagnose.OtherMark(mark))
	st.addCertificates(certificates)
	st.found(unmended)
}

// CannotTest returns why a host has no muster-node that could test, or nil if err has another cause.
func CannotTest(err error) *diagnose.Finding {
	switch {
	case errors.Is(err, pool.ErrNotInstalled):
		return diagnose.NotInstalled()
	case errors.Is(err, pool.ErrOtherRelease):
		return diagnose.OtherRelease()
	}
	return nil
}

// start starts a pod on a node that answers.
func (l *look) start(ctx context.Context, i int, st *Host) {
	if !st.Asked || st.Bare() || !l.cluster.Hosts[i].IsNode() || l.unregistered(i) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, query.PodTimeout)
	defer cancel()
	pod, err := l.created.Start(ctx, l.cluster, l.hosts, st.Name, "")
	if f := CannotTest(err); f != nil {
		st.found(f)
		return
	}
	if err != nil {
		st.found(diagnose.Start(fmt.Sprintf("no pod could be tried: %v", err)))
	}
	st.found(pod.Finding)
	st.found(pod.Stray)
	if pod.Finding == nil || !slices.Contains(intended, pod.Finding.Fault) {
		l.pods[i], st.Pod = pod, &Pod{Starts: len(pod.Addresses) > 0}
	}
}

// reach has a pod try what it should reach, and ends it.
func (l *look) reach(ctx context.Context, i int, st *Host, aims diagnose.Aims) {
	if st.Pod == nil || !st.Pod.Starts {
		return
	}
	for n := 1; n < len(l.pods) && len(aims.Pods) < peersTried; n++ {
		other := (i + n) % len(l.pods)
		if len(l.pods[other].Addresses) > 0 {
			aims.Pods = append(slices.Clip(aims.Pods), diagnose.Peer{Host: l.cluster.Hosts[other].Name, Addresses: l.pods[other].Addresses})
		}
	}
	ctx, cancel := context.WithTimeout(ctx, query.PodTimeout)
	defer cancel()
	reached, err := l.hosts.PodReaches(ctx, st.Name, aims)
	if err != nil {
		st.found(diagnose.Start(fmt.Sprintf("what a pod reaches could not be tried: %v", err)))
		return
	}
	st.Pod.Nodes, st.Pod.Of, st.Pod.API, st.Pod.DNS = reached.Pods, len(aims.Pods), reached.API, reached.DNS
	if n := l.cluster.Network; n.CNI == inventory.CustomCNI && len(reached.Findings) > 0 {
		st.found(diagnose.OutsideNetwork(l.pods[i].Addresses[0], n.Pods))
	}
	for _, f := range reached.Findings {
		st.found(&f)
	}
}

// unregistered reports whether the API is known to lack a host's Node. No host has a route to its pods then.
func (l *look) unregistered(i int) bool {
	_, has := l.nodes[l.cluster.Hosts[i].Name]
	return l.nodes != nil && !has
}

// end takes a host's pod back. If it is not asked to, the host does so when the
// connection ends.
func (l *look) end(ctx context.Context, st *Host) {
	if (st.Pod == nil || !st.Pod.Starts) && !slices.Contains(l.created.Creators, st.Name) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, query.PodTimeout)
	defer cancel()
	if err := l.hosts.EndPod(ctx, st.Name); err != nil {
		st.found(diagnose.Start(fmt.Sprintf("the network of the pod that was tried is not taken back: %v", err)))
	}
}

// registered adds what the API says of each node.
func (l *look) registered() {
	for i := range l.status.Hosts {
		st := &l.status.Hosts[i]
		if l.noAPI != nil && l.cluster.Hosts[i].Has(inventory.ControlPlane) {
			st.Error = cmp.Or(st.Error, l.noAPI.Error())
			if len(st.Findings) == 0 {
				st.found(diagnose.NoNodes(l.noAPI))
			}
		}
		if st.Node == "-" || l.noAPI != nil {
			continue
		}
		n, ok := l.nodes[st.Name]
		if !ok {
			st.Node = "absent"
			if st.Asked && !st.Bare() && !st.has("other-mark") && len(st.Units) == 0 {
				st.found(diagnose.Absent(st.Name))
			}
			continue
		}
		st.Node, st.Version = "NotReady", n.Status.NodeInfo.KubeletVersion
		if n.Ready() {
			st.Node = "Ready"
		}
		if lost := n.Lost(); lost != nil && !st.Asked {
			st.found(lost)
			continue
		}
		st.found(n.Finding())
	}
}

// HoldTime is how long the control plane waits for a condition before it looks
// for what is broken.
const HoldTime = time.Second

// why has a control plane look for the first broken link to a condition, once for
// the cluster: CoreDNS runs on some node, and its log says more than that a pod got
// no answer.
func (l *look) why(ctx context.Context, c step.Condition) {
	ctx, cancel := context.WithTimeout(ctx, query.PodTimeout)
	defer cancel()
	i := slices.IndexFunc(l.status.Hosts, func(h Host) bool {
		return h.Asked && !h.Bare() && slices.Contains(h.Roles, string(inventory.ControlPlane))
	})
	if i < 0 {
		return // there is nothing that could be broken, or no host that can be asked
	}
	event, err := l.hosts.Await(ctx, l.status.Hosts[i].Name, c)
	if err != nil || event == nil {
		return // it cannot be asked, which is said already, or it holds there
	}
	l.status.Hosts[i].found(diagnose.Parse(event.Evidence, event.Remedy))
}

// explain looks for the causes of what hosts cannot tell by themselves.
func (l *look) explain(ctx context.Context, aims diagnose.Aims) {
	if l.noAPI != nil {
		l.why(ctx, step.Ready{As: l.cluster.AsAdmin(), Path: "/readyz", Timeout: HoldTime})
		return
	}
	if l.cluster.OwnEvents() { // the API serves without them, and their service runs without a server
		l.why(ctx, step.Ready{As: l.cluster.AsAdmin(), Path: "/readyz", Timeout: HoldTime})
	}
	if slices.ContainsFunc(l.status.Hosts, func(h Host) bool { return h.Pod != nil && h.Pod.Starts && !h.Pod.DNS }) {
		l.why(ctx, step.Resolves{As: l.cluster.AsAdmin(), Server: aims.DNS[0], Name: aims.Name, Timeout: HoldTime})
	}
}

// RotationProblems returns what is wrong with the cluster and has to be corrected before the next step of
// a rotation, one line each. A certificate that expires is a reason for a rotation, and not
// against it.
func (s Status) RotationProblems() []string {
	return s.problems("certificates-end", "renewal", "backup-fails")
}
