// SPDX-License-Identifier: Apache-2.0

package diagnose

import (
	"context"
	"fmt"
	"time"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/health/diagnose/cri"
	"github.com/muster-project/muster/internal/health/fault"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/apistep"
	"github.com/muster-project/muster/templates"
)

// linkTimeout is how long the check of one link may take.
const linkTimeout = 10 * time.Second

// link checks one link of a chain, and returns nil if it works.
type link func(ctx context.Context) *Finding

// prober checks the links of one host.
type prober struct {
	*host.Host
	runtime *cri.Client
}

func newProber(h *host.Host) prober {
	return prober{h, cri.New(h.Path(templates.ContainerdSocket))}
}

// first returns the finding of the first broken link of a chain.
func first(ctx context.Context, chain []link) *Finding {
	for _, l := range chain {
		asking, cancel := context.WithTimeout(ctx, linkTimeout)
		f := l(asking)
		cancel()
		if f != nil {
			return f
		}
	}
	return nil
}

// dependencies collects the links of a step.Dependent.
type dependencies struct {
	h     prober
	links []link
}

func (d *dependencies) add(links ...link)            { d.links = append(d.links, links...) }
func (d *dependencies) Unit(name string)             { d.add(d.h.unit(name)) }
func (d *dependencies) API(as kube.Credentials)      { d.add(d.h.api(as)...) }
func (d *dependencies) Version(c step.Condition)     { d.add(d.h.version(c)) }
func (d *dependencies) Node(c apistep.NodeReady)     { d.add(d.h.node(c)...) }
func (d *dependencies) Workloads(c apistep.Settled)  { d.add(d.h.settled(c)) }
func (d *dependencies) Pods(c apistep.Rollout)       { d.add(d.h.rollout(c)...) }
func (d *dependencies) Object(c apistep.ObjectReady) { d.add(d.h.object(c)) }
func (d *dependencies) Webhook(c apistep.Admitted)   { d.add(d.h.admitted(c)) }

func (d *dependencies) DNS(c apistep.Resolves) string {
	d.add(d.h.dns(c)...)
	return d.h.proxy()
}

func (d *dependencies) Services() string {
	d.add(append(d.h.runs(), d.h.unit(templates.FlanneldService), d.h.unit(d.h.proxy()))...)
	return d.h.proxy()
}

// Wait returns why a condition was not met: the first broken link on which it
// depends.
func Wait(ctx context.Context, on *host.Host, c step.Condition) Finding {
	h := newProber(on)
	chain := dependencies{h: h}
	unit := templates.KubeletService // whose log is the evidence if all links work
	if c, is := c.(apistep.Dependent); is {
		unit = c.Depends(&chain)
	}
	if f := first(ctx, chain.links); f != nil {
		return *f
	}
	var evidence []string
	if e, ok := c.(step.Explainer); ok {
		evidence = e.Explain(ctx, on)
	} else {
		evidence = h.log(ctx, unit)
	}
	// A chain does not have all causes of its condition.
	asking, cancel := context.WithTimeout(ctx, linkTimeout)
	defer cancel()
	if done, _ := c.Done(asking, on); !done { // the error of the step has the reason
		return *found(fault.NotMet, fmt.Sprintf("the step still waits until %s", c), evidence...)
	}
	return *found(fault.Slow, fmt.Sprintf("everything works now, but it took longer than %s", c.Within()), evidence...)
}

// Local checks what a host needs to run pods, without the API.
func Local(ctx context.Context, on *host.Host) *Finding {
	h := newProber(on)
	chain := append(h.runs(), h.unit(templates.BalancerService), h.unit(templates.KubeletService), h.unit(templates.FlanneldService), h.network, h.unit(h.proxy()))
	return first(ctx, chain)
}

// api returns the links to an API server that is ready.
func (h prober) api(as kube.Credentials) []link {
	return append(h.connection(as), h.checks(as))
}

// runs returns the links to a runtime that answers.
func (h prober) runs() []link {
	return []link{h.shim, h.unit(templates.ContainerdService), h.answers}
}

// node returns the links to a node that is registered, or ready.
func (h prober) node(c apistep.NodeReady) []link {
	chain := append(h.runs(), h.unit(templates.KubeletService), h.environment(c.As))
	chain = append(chain, h.connection(c.As)...)
	if c.Condition == "" {
		return append(chain, h.registers(c))
	}
	return append(chain, h.unit(templates.FlanneldService), h.network, h.conditions(c), h.registers(c))
}

// rollout returns the links to a Deployment's pods.
func (h prober) rollout(c apistep.Rollout) []link {
	return append(h.api(c.As), h.unit(templates.ControllerManagerService), h.unit(templates.SchedulerService),
		h.pods(c.As, c.Namespace, c.Name))
}

// object checks the condition of an API object.
func (h prober) object(c apistep.ObjectReady) link {
	return func(ctx context.Context) *Finding {
		if _, err := c.Done(ctx, h.Host); err != nil {
			return found(fault.ObjectNotReady, fmt.Sprintf("%s is not %s: %v", c.Name, c.Condition, err))
		}
		return nil
	}
}

// admitted checks that the API server accepts an object.
func (h prober) admitted(c apistep.Admitted) link {
	return func(ctx context.Context) *Finding {
		if _, err := c.Done(ctx, h.Host); err != nil {
			return found(fault.ObjectRefused, fmt.Sprintf("no object can be created in %s: %v", c.Object.Path, err))
		}
		return nil
	}
}

// dns returns the links to a name: each of CoreDNS' pods at its own address, then
// their Service.
func (h prober) dns(c apistep.Resolves) []link {
	return append(h.api(c.As), h.pods(c.As, "kube-system", "coredns"), h.servers(c), h.unit(h.proxy()), h.service(c))
}
