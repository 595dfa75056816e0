// SPDX-License-Identifier: Apache-2.0

package health

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/muster-project/muster/internal/agent/facts"
	"github.com/muster-project/muster/internal/daemon/balancer"
	"github.com/muster-project/muster/internal/daemon/etcd"
	"github.com/muster-project/muster/internal/health/diagnose"
	"github.com/muster-project/muster/internal/health/diagnose/connectivity"
	"github.com/muster-project/muster/internal/health/fault"
	"github.com/muster-project/muster/internal/health/query"
	"github.com/muster-project/muster/internal/hostconn"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/apistep"
	"github.com/muster-project/muster/internal/units"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases"
)

// Hosts is what Look asks; *hostconn.Pool is one.
type Hosts interface {
	query.Runner
	StartPod(ctx context.Context, host string, reserved connectivity.Reservation) (diagnose.Pod, error)
	PodReaches(ctx context.Context, host string, aims diagnose.Aims) (diagnose.Reached, error)
	EndPod(ctx context.Context, host string) error
	Await(ctx context.Context, host string, c step.Condition) (*step.Event, error)
}

// Sources are the evidence that only the workflows can provide.
type Sources struct {
	// Differences returns findings about drift, and about failed runs on the named hosts. A second call is quick. It may be nil.
	Differences func(ctx context.Context, hosts []string) map[string][]*diagnose.Finding
	// Objects returns the paths of the objects that the control plane and CoreDNS need. It may be nil.
	Objects func(map[string]facts.Facts) []string
	// Early gets the likeliest cause among the hosts' own probes, if one has failed. The other tests then
	// wait for their timeouts. It may be nil.
	Early func(host string, f diagnose.Finding)
	// Deadline is when a look should end. If it is zero, each test gets all the time that it may need.
	Deadline time.Time
}

const (
	// peersTried is how many other nodes each node tries: all in small clusters,
	// and in large ones enough for each to be tried by as many.
	peersTried = 10
)

// look is one look at a cluster.
type look struct {
	hosts   Hosts
	sources Sources
	time    *schedule
	cluster phases.Cluster
	status  Status
	pods    []diagnose.Pod // by host, of those that started
	created APIPods
	nodes   map[string]diagnose.Node
	noAPI   error                       // why there are no nodes
	servers map[string]query.APIVersion // by host, of those that answer
	// balancers are the API servers as each host's balancer sees them.
	balancers [][]balancer.ServerStatus
	examined  []diagnose.Examination // by host, with the probes that other hosts take part in
	facts     map[string]facts.Facts
	// differences are those that were found beside the test pods, by host.
	differences map[string][]*diagnose.Finding
	// writer is the control plane that creates the objects of tests. If it is empty, pods are started without the API.
	writer string
	// peer is a node that is not tested itself. It may be empty.
	peer string
}

func newLook(inv inventory.Inventory, hosts Hosts) *look {
	n := len(inv.Hosts)
	l := &look{
		hosts: hosts, cluster: phases.Cluster{Inventory: inv}, status: Status{Schema: "muster/status/v1", Cluster: inv.Cluster},
		pods: make([]diagnose.Pod, n), balancers: make([][]balancer.ServerStatus, n), examined: make([]diagnose.Examination, n),
	}
	for i, h := range inv.Hosts {
		st := Host{Name: h.Name, Address: h.Address.String(), Node: "-", Units: []string{}, Findings: []diagnose.Finding{}}
		for _, r := range h.Roles {
			st.Roles = append(st.Roles, string(r))
		}
		l.status.Hosts = append(l.status.Hosts, st)
		l.examined[i].Probes = diagnose.Probes{}
	}
	return l
}

// Look asks all hosts side by side how they are, and tries from a pod on each
// node what users need. Nothing of it stays. A host that does not answer
// delays the others only for a short time. If it turns out to be slow
// rather than hung, the look is repeated with more time.
func Look(ctx context.Context, inv inventory.Inventory, hosts Hosts, from Sources) (Status, error) {
	l := newLook(inv, hosts)
	l.sources, l.time = from, newSchedule(from.Deadline, len(inv.Hosts))
	awaitMembers := l.askMembers(ctx)
	lackedTime := l.askAgain(ctx, l.askHosts(ctx))
	slowedDown := l.watchLoad(ctx)
	st, err := l.test(ctx, awaitMembers)
	failedUnderLoad := slowedDown() && !st.Healthy
	if !lackedTime() && !failedUnderLoad || err != nil {
		return st, err
	}
	rest, suffices := l.time.rest()
	if !suffices {
		return st, nil
	}
	again := newLook(inv, hosts)
	again.sources, again.time = from, rest
	awaitMembers = again.askMembers(ctx)
	again.askHosts(ctx)
	return again.test(ctx, awaitMembers)
}

// test is the part of a look after the hosts were asked about themselves.
func (l *look) test(ctx context.Context, awaitMembers func(context.Context) *etcd.MemberList) (Status, error) {
	aims, err := Aims(l.cluster)
	if err != nil {
		return Status{}, err
	}
	enforced := l.enforcesPolicies()
	l.awaitsApply(units.ImageGuard())
	backsUpVolumes := !l.awaitsApply(units.Volumes(), units.VolumeController()) && units.Volumes().Wanted(l.cluster.Inventory)
	l.reportEarly()
	l.controlPlane(ctx, awaitMembers)
	ctx, cancel := l.time.during(ctx, explaining)
	defer cancel()
	testing, stop := l.time.during(ctx, startingAlone)
	defer stop()
	// Not before the API has answered: on a small machine the start of a pod delays that.
	kubelets := l.runningKubelets()
	var unreached map[string][]string
	var others sync.WaitGroup
	installed := l.installed()
	others.Go(func() { unreached = l.unreachedKubelets(testing, kubelets) })
	others.Go(func() {
		l.readFacts(testing, installed)
		l.findObjects(testing)
		l.compareEarly(testing)
	})
	var cutOff []placedFinding
	control := l.answering(inventory.ControlPlane)
	others.Go(func() { cutOff = l.readWorkloads(testing, control) })
	l.tryAsUser(ctx, aims, true)
	others.Wait()
	l.registered()
	l.explainControlPlane()
	l.explainKubelets(unreached)
	members := l.members()
	l.status.Unlisted = query.Unlisted(l.cluster.Inventory, l.nodes, members)
	l.addProbes()
	l.explain(ctx, aims)
	l.explainVersions()
	l.addLostQuorum(l.factsOfAll())
	l.addLostData()
	l.addUnlisted(members)
	l.addIgnoredPolicies(ctx, enforced)
	l.addVolumes(ctx, backsUpVolumes)
	l.explainErased()
	l.addClosedWorkers()
	for _, f := range cutOff {
		l.host(f.host).found(f.finding)
	}
	l.addPools(ctx)
	l.conclude(ctx)
	if errors.Is(ctx.Err(), context.Canceled) { // the tests that it ended have not failed
		return Status{}, context.Cause(ctx)
	}
	return l.status.Only(nil), nil
}

// members returns the members of etcd, or nil if they are unknown.
func (l *look) members() []etcd.Member {
	if l.status.Etcd == nil {
		return nil
	}
	return l.status.Etcd.Members
}

func (l *look) each(do func(i int, h *Host)) {
	var all sync.WaitGroup
	for i := range l.status.Hosts {
		all.Go(func() { do(i, &l.status.Hosts[i]) })
	}
	all.Wait()
}

// CannotTest returns why a host has no muster-node that could test, or nil if err has another cause.
func CannotTest(err error) *diagnose.Finding {
	switch {
	case errors.Is(err, hostconn.ErrNotInstalled):
		return diagnose.NotInstalled()
	case errors.Is(err, hostconn.ErrOtherRelease):
		return diagnose.OtherRelease()
	}
	return nil
}

// unregistered reports whether the API is known to lack a host's Node. No host has a route to its pods then.
func (l *look) unregistered(i int) bool {
	_, has := l.nodes[l.cluster.Hosts[i].Name]
	return l.nodes != nil && !has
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
			if st.Asked && !st.Bare() && !st.has(fault.OtherMark) && len(st.Units) == 0 {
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
// no answer. It returns that control plane if the condition holds there, and otherwise nil.
func (l *look) why(ctx context.Context, c step.Condition) *Host {
	ctx, cancel := context.WithTimeout(ctx, query.PodTimeout)
	defer cancel()
	i := slices.IndexFunc(l.status.Hosts, func(h Host) bool {
		return h.Asked && !h.Bare() && slices.Contains(h.Roles, string(inventory.ControlPlane))
	})
	if i < 0 {
		return nil // there is nothing that could be broken, or no host that can be asked
	}
	event, err := l.hosts.Await(ctx, l.status.Hosts[i].Name, c)
	if err != nil {
		return nil // it cannot be asked, which is said already
	}
	if event == nil {
		return &l.status.Hosts[i]
	}
	l.status.Hosts[i].found(diagnose.OfEvent(*event))
	return nil
}

// explain looks for the causes of what hosts cannot tell by themselves.
func (l *look) explain(ctx context.Context, aims diagnose.Aims) {
	if l.noAPI != nil {
		l.why(ctx, apistep.Ready{As: l.cluster.AsAdmin(), Path: "/readyz", Timeout: HoldTime})
		return
	}
	if l.cluster.OwnEvents() { // the API serves without them, and their service runs without a server
		l.why(ctx, apistep.Ready{As: l.cluster.AsAdmin(), Path: "/readyz", Timeout: HoldTime})
	}
	l.explainDNS(ctx, aims, l.status.Hosts)
}

// explainDNS looks for the cause if the test pod of one of the suspects has found no name.
func (l *look) explainDNS(ctx context.Context, aims diagnose.Aims, suspects []Host) {
	somePod := func(hosts []Host, resolves bool) bool {
		return slices.ContainsFunc(hosts, func(h Host) bool { return h.Pod != nil && h.Pod.Starts && h.Pod.DNS == resolves })
	}
	if !somePod(suspects, false) {
		return
	}
	host := l.why(ctx, apistep.Resolves{As: l.cluster.AsAdmin(), Server: aims.DNS[0], Name: aims.Name, Timeout: HoldTime})
	if host == nil || somePod(l.status.Hosts, true) {
		return
	}
	// The host may have asked a replica on its own node, which no policy forbids.
	policies, _ := diagnose.SystemPolicies(query.FromAny(ctx, l.cluster.Inventory, []string{host.Name}, l.hosts)) // the pods' findings stand without them
	host.found(policies.BlockingDNS())
}
