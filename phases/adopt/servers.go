// SPDX-License-Identifier: Apache-2.0

package adopt

import (
	"slices"

	"github.com/muster-project/muster/internal/agent/facts"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/adoptstep"
	"github.com/muster-project/muster/internal/step/etcdstep"
	"github.com/muster-project/muster/internal/step/hoststep"
	"github.com/muster-project/muster/internal/units"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/plan"
	"github.com/muster-project/muster/templates"
)

// staticPod returns the pod that a service replaces. Its first port is the one that it closes first.
func staticPod(program string, s units.Service, files ...string) adoptstep.StaticPod {
	return adoptstep.StaticPod{Manifest: templates.StaticPodPath(program), Port: s.Ports[0].Number, Files: files, Database: program == facts.Etcd, Unit: s.Step()}
}

// split returns the steps of a task before the one that starts its units, and those after it.
func split(t plan.Task) (before, after step.List) {
	at := slices.IndexFunc(t.Steps, func(s step.Step) bool { return is[step.Unit](s) || is[step.Together](s) })
	return slices.Clone(t.Steps[:at]), slices.Clone(t.Steps[at+1:])
}

// replacing returns a task whose unit starts when a static pod has ended.
func replacing(t plan.Task, pod adoptstep.StaticPod) plan.Task {
	before, after := split(t)
	t.Steps = slices.Concat(before, step.List{adoptstep.Takeover{Pods: []adoptstep.StaticPod{pod}}}, after)
	return t
}

// controllers replaces the controller manager and the scheduler of a host. They come before the kubelets,
// whose serving certificates muster's controller manager signs.
func (p planner) controllers(h inventory.Host) plan.Stage {
	manager, scheduler := units.ControllerManager(), units.Scheduler()
	return plan.Stage{
		Tasks: inOrder(nil,
			replacing(p.task(h.Name, "control-plane", "controllers"), staticPod(inventory.ControllerManager, manager, templates.ControllerManagerConf)),
			replacing(p.task(h.Name, "control-plane", "scheduler"), staticPod(inventory.Scheduler, scheduler, templates.SchedulerConf)),
			p.task(h.Name, "control-plane", "approver"),
		),
		Gate: own(h.Name, "controllers", hoststep.Running{Units: []string{manager.Unit, scheduler.Unit, templates.ApproverService}, Timeout: timeout}, p.ready()),
	}
}

// servers replaces etcd and the API server of one control plane after the other, first where that has begun.
func (p planner) servers() []plan.Stage {
	var begun, rest []plan.Stage
	for _, h := range p.c.ControlPlanes() {
		if serverBegun(p.c.Facts[h.Name]) {
			begun = append(begun, p.server(h, nil))
		} else {
			rest = append(rest, p.server(h, step.List{etcdstep.QuorumWithout{Member: h.Name, Timeout: timeout}, etcdstep.NotLeader{Member: h.Name}}))
		}
	}
	return append(begun, rest...)
}

// server returns the turn of a control plane. Where there are others, its API server ends before its member, and
// clients use those meanwhile. The only API server holds the requests while etcd is replaced.
func (p planner) server(h inventory.Host, checks step.List) plan.Stage {
	member, api := p.task(h.Name, "etcd", ""), p.task(h.Name, "control-plane", "")
	member.Steps = only(member.Steps, func(s step.Step) bool { _, is := s.(etcdstep.QuorumWithout); return !is }) // checks has that
	memberPod, apiPod := staticPod(facts.Etcd, units.Etcd()), staticPod(inventory.APIServer, units.APIServer())
	s := plan.Stage{Gate: own(h.Name, "server", p.ready())}
	events := p.task(h.Name, "control-plane", "events") // of large clusters
	if len(p.c.ControlPlanes()) == 1 {
		s.Tasks = inOrder(nil, events, replacing(member, memberPod), replacing(api, apiPod))
		return s
	}
	memberFiles, healthy := split(member)
	apiFiles, serves := split(api)
	both := step.List{adoptstep.Takeover{Pods: []adoptstep.StaticPod{apiPod, memberPod}}}
	api.Steps = slices.Concat(memberFiles, apiFiles, checks, both, healthy, serves)
	s.Tasks = inOrder(nil, events, api)
	return s
}
