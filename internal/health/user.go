// SPDX-License-Identifier: Apache-2.0

package health

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/muster-project/muster/internal/daemon/etcd"
	"github.com/muster-project/muster/internal/health/diagnose"
	"github.com/muster-project/muster/internal/health/diagnose/connectivity"
	"github.com/muster-project/muster/internal/health/fault"
	"github.com/muster-project/muster/internal/health/query"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/kube/workload"
	"github.com/muster-project/muster/internal/poll"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/system/pressure"
	"github.com/muster-project/muster/internal/text/prose"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/templates"
)

// workTester is a Hosts that can write to the API; *hostconn.Pool is one.
type workTester interface {
	TryWork(ctx context.Context, name string, as kube.Credentials) ([]diagnose.Finding, error)
}

// These limit the load of test pods on the API server. A pod costs one write of muster for its start, and one for its end.
const (
	podsAtOnce    = 100
	podsPerSecond = 50
)

// tryAsUser does through the API what users do. With work it tests the controllers, the scheduler and the add-ons too.
func (l *look) tryAsUser(ctx context.Context, aims diagnose.Aims, work bool) {
	l.chooseWriter()
	var all sync.WaitGroup
	var ofCluster diagnose.Probes
	var noService error
	starting, cancel := l.time.during(ctx, startingPods)
	defer cancel()
	if l.writer != "" {
		all.Go(func() { noService = l.createService(starting, &aims) })
		if work && l.runsAnywhere(inventory.ControlPlane, templates.ControllerManagerService) && l.runsAnywhere(inventory.ControlPlane, templates.SchedulerService) {
			all.Go(func() {
				ofCluster = l.work(starting)
				l.excuseBusy(ctx, ofCluster)
			})
		}
	}
	l.startPods(ctx)
	all.Wait()
	writer := slices.IndexFunc(l.status.Hosts, func(h Host) bool { return h.Name == l.writer })
	for _, name := range slices.Sorted(maps.Keys(ofCluster)) {
		l.record(writer, name, ofCluster[name])
	}
	if noService != nil {
		l.record(writer, probeService, diagnose.NotCreated("Service", noService))
	}
	if ofCluster[ProbeWork] != nil || !l.runsAnywhere(inventory.ControlPlane, templates.ControllerManagerService) { // the Service may get no endpoints
		aims.NewName = ""
	}
	aims.FromHost = l.cluster.Network.CNI != inventory.CustomCNI
	reaching, stop := l.time.during(ctx, connecting)
	defer stop()
	l.each(func(i int, h *Host) { l.reach(reaching, i, h, aims) })
	l.each(func(_ int, h *Host) { l.end(ctx, h) }) // when no other host needs them any more
}

// chooseWriter takes a control plane whose API server answers, and prefers one that is being tested. With an alarm etcd refuses all writes.
// On a full disk etcd exits at its next commit. Without etcd, an API server answers from its cache while each write times out.
func (l *look) chooseWriter() {
	alarmed := l.status.Etcd != nil && slices.ContainsFunc(l.status.Etcd.Members, func(m etcd.Member) bool { return len(m.Alarms) > 0 })
	if l.noAPI != nil || alarmed || l.writer != "" || !l.runsAnywhere(inventory.Etcd, templates.EtcdService) {
		return
	}
	for i, h := range l.status.Hosts {
		full := slices.ContainsFunc(Errors(l.examined[i].Probes), func(f *diagnose.Finding) bool { return f.Fault == fault.DiskFull })
		if _, serves := l.servers[h.Name]; !serves || full || l.examined[i].Probes[templates.APIServerService] != nil {
			continue
		}
		if l.examined[i].Probes.Passed(templates.APIServerService) {
			l.writer = h.Name
			return
		}
		l.writer = cmp.Or(l.writer, h.Name)
	}
}

// runsAnywhere reports whether a service may work on at least one host with a role.
func (l *look) runsAnywhere(role inventory.Role, unit string) bool {
	for i, h := range l.cluster.Hosts {
		if h.Has(role) && l.examined[i].Probes[unit] == nil {
			return true
		}
	}
	return false
}

// work tests what the cluster has once.
func (l *look) work(ctx context.Context) diagnose.Probes {
	tester, ok := l.hosts.(workTester)
	if !ok {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, 2*query.PodTimeout)
	defer cancel()
	findings, err := tester.TryWork(ctx, l.writer, l.cluster.AsAdmin())
	if CannotTest(err) != nil { // which the test of its pod reports
		return nil
	}
	if err != nil && errors.Is(ctx.Err(), context.DeadlineExceeded) { // the host has answered its other probes
		return diagnose.Probes{ProbeWork: diagnose.NotCreated("test object", err)}
	}
	if err != nil {
		return diagnose.Probes{ProbeWork: diagnose.Unreachable(err)}
	}
	probes := diagnose.Probes{ProbeWork: nil, ProbeWebhooks: nil, ProbeAddons: l.addons(ctx)}
	for _, f := range findings {
		switch {
		case f.Fault == fault.WebhookDown:
			probes[ProbeWebhooks] = cmp.Or(probes[ProbeWebhooks], &f)
		case severityOf(f) == fault.Error && probes[ProbeWork] == nil:
			probes[ProbeWork] = &f
		default:
			probes[f.Says] = &f
		}
	}
	return probes
}

// excuseBusy replaces the finding that a program has not acted before the deadline, if the control plane lacks CPU time.
func (l *look) excuseBusy(ctx context.Context, probes diagnose.Probes) {
	f := probes[ProbeWork]
	if l.time == nil || f == nil || f.Fault != fault.ProgramIdle || f.Subject != "" || !l.starves(ctx, l.writer, nodePressure) {
		return
	}
	f = diagnose.About("", fault.WorkUntested, "the controllers and the scheduler are not fully tested, because this host's CPUs are too busy")
	f.Remedy = retryWithLessLoad
	probes[ProbeWork] = f
}

// addons finds workloads of muster in kube-system that have pods, of which none is available.
func (l *look) addons(ctx context.Context) *diagnose.Finding {
	var down []string
	err := workload.Each(query.FromAny(ctx, l.cluster.Inventory, []string{l.writer}, l.hosts), kube.System, func(w workload.Workload) {
		if w.Metadata.WrittenBy(step.FieldManager) && w.Status.Replicas+w.Status.DesiredNumberScheduled > 0 && w.Available() == 0 {
			down = append(down, w.Metadata.Name)
		}
	})
	switch {
	case err != nil:
		return diagnose.About("", fault.AddonDown, "the workloads of kube-system cannot be listed", err.Error())
	case len(down) == 0:
		return nil
	}
	return diagnose.About("", fault.AddonDown, "no pod of "+prose.ShortList(down)+" is ready")
}

// createService adds a new Service to the aims of test pods.
func (l *look) createService(ctx context.Context, aims *diagnose.Aims) error {
	hosts, ok := l.hosts.(examiner)
	if !ok {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, query.Timeout)
	defer cancel()
	created, err := hosts.CreateService(ctx, l.writer, l.cluster.AsAdmin(), connectivity.ServiceSpec{ForDNS: true})
	if len(created.Addresses) > 0 {
		aims.NewName = created.Name + ".kube-system.svc." + l.cluster.Network.Domain + "."
		aims.NewService = netip.AddrPortFrom(created.Addresses[0], 53)
	}
	if CannotTest(err) != nil {
		return nil
	}
	return err
}

func (l *look) startPods(ctx context.Context) {
	var starting errgroup.Group
	starting.SetLimit(podsAtOnce)
	for i := range l.status.Hosts {
		if h := &l.status.Hosts[i]; h.Asked {
			starting.Go(func() error {
				l.start(ctx, i, h)
				return nil
			})
			poll.Sleep(ctx, time.Second/podsPerSecond)
		}
	}
	_ = starting.Wait() // none returns an error
}

// podPath has the probes without which a kubelet starts no pod.
var podPath = []string{templates.ShimService, templates.ContainerdService, templates.KubeletService, templates.BalancerService}

// startPod starts a real pod where that is possible. Otherwise the host tests its runtime and its network by itself.
func (l *look) startPod(ctx context.Context, i int, st *Host) (diagnose.Pod, error) {
	probes := l.examined[i].Probes
	for _, unit := range podPath {
		switch f := probes[unit]; {
		case f == nil:
		case unit == templates.BalancerService && l.writer == "": // the runtime can be tested without the API
		case unit == templates.ShimService && f.Fault == fault.UnitDown: // each pod gets a shim of its own
		default:
			return diagnose.Pod{Finding: f}, nil
		}
	}
	unlimited, stopAll := l.time.during(ctx, startingAlone)
	defer stopAll()
	ctx, stop := l.time.during(ctx, startingPods)
	defer stop()
	ctx, cancel := context.WithTimeout(ctx, query.PodTimeout)
	defer cancel()
	hosts, ok := l.hosts.(examiner)
	if ok && st.Name == l.peer {
		if pod, err := hosts.StartPeer(ctx, st.Name); err != nil || pod.Finding == nil { // other networks need a pod of the API
			return pod, err
		}
	}
	if !ok || l.writer == "" || !probes.Passed("node") {
		return l.created.Start(ctx, l.cluster, l.hosts, st.Name, "")
	}
	pod, err := hosts.CreatePod(ctx, l.writer, l.cluster.AsAdmin(), st.Name)
	if err != nil {
		pod.Finding = diagnose.NotTried(err.Error())
	}
	switch {
	case !pod.Creating:
	case l.starves(unlimited, st.Name, bestEffortPressure):
		pod.Finding = diagnose.NotTried("other pods leave no CPU time for a pod without a CPU request")
	case l.time != nil && l.starves(unlimited, st.Name, nodePressure): // the deadline has cut the start short
		return diagnose.Pod{Finding: tooBusy()}, nil
	}
	if pod.Finding == nil || pod.Log != nil {
		l.record(i, probeLog, pod.Log)
	}
	if pod.Finding != nil && pod.Finding.Fault == fault.PodsUntested {
		reason := strings.TrimPrefix(pod.Finding.Says, "no pod was tried: ")
		l.record(i, ProbeAdmission, diagnose.About("", fault.KubeletUntested, "no regular test pod can be used here: "+reason))
		ctx, cancel := context.WithTimeout(unlimited, query.PodTimeout) // an API server that hangs has used up the first one
		defer cancel()
		return l.hosts.StartPod(ctx, st.Name, "")
	}
	if l.cluster.Network.CNI == inventory.CustomCNI {
		adviseOnNetwork(pod.Finding)
	}
	if pod.Finding == nil {
		if err := hosts.EnterPod(unlimited, st.Name, pod); err != nil {
			pod = diagnose.Pod{Finding: diagnose.Start(fmt.Sprintf("the test pod started, but muster cannot enter its network namespace: %v", err))}
		}
	}
	probes[ProbeAdmission] = nil
	probes[ProbePod] = pod.Finding
	return pod, nil
}

// The CPU pressure of a node, and that of its pods without requests. The test pod requests nothing, as it could otherwise
// take the place of a pod that has just been scheduled.
const (
	nodePressure       = "/proc/pressure/cpu"
	bestEffortPressure = "/sys/fs/cgroup/kubepods.slice/kubepods-besteffort.slice/cpu.pressure"
)

// starves reports whether the tasks of a file of CPU pressure mostly wait.
func (l *look) starves(ctx context.Context, node, file string) bool {
	text, _ := l.hosts.Run(ctx, node, "cat", file) // without it the finding stands
	return pressure.Stalls{CPU: pressure.Percent(text)}.High()
}

const retryWithLessLoad = "run `muster status` again when the node has less load"

func tooBusy() *diagnose.Finding {
	f := diagnose.NotTried("the node's CPUs are so busy that the test pod is still being created")
	f.Remedy = retryWithLessLoad
	return f
}
