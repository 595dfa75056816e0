// SPDX-License-Identifier: Apache-2.0

package inspect

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/muster-project/muster/internal/health"
	"github.com/muster-project/muster/internal/health/diagnose"
	"github.com/muster-project/muster/internal/health/diagnose/objects"
	"github.com/muster-project/muster/internal/health/diagnose/service"
	"github.com/muster-project/muster/internal/health/diagnose/stuck"
	"github.com/muster-project/muster/internal/health/query"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/kube/workload"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/apistep"
	"github.com/muster-project/muster/internal/text/prose"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases"
)

// diagnosed are the hosts of a cluster that is diagnosed; *hostconn.Pool is one.
type diagnosed interface {
	query.Runner
	Reach(ctx context.Context, names []string) error
	TryService(ctx context.Context, host string, aims service.Aims) (service.Seen, error)
	Await(ctx context.Context, host string, c step.Condition) (*step.Event, error)
}

// WayTo is a Service, and from where connections to it are tried.
type WayTo struct {
	Namespace, Name string
	Hosts           []string // empty is all nodes
	// Client is a running pod, NAMESPACE/NAME, that is used instead of a test pod on each node. It
	// may be empty.
	Client string
}

// Stuck finds what is not deleted, or does not start, in a namespace or in all.
func (c *Cluster) Stuck(ctx context.Context, namespace string) (stuck.Report, error) {
	return stuck.Diagnose(ctx, newReader(ctx, c.Inventory, c.Pool), namespace, time.Now())
}

// DiagnoseService follows the path to a Service.
func DiagnoseService(ctx context.Context, inv inventory.Inventory, hosts diagnosed, to WayTo) (service.Report, error) {
	cluster := phases.Cluster{Inventory: inv}
	dns, err := cluster.ServiceIP(phases.DNSIndex)
	if err != nil {
		return service.Report{}, err
	}
	r := newReader(ctx, inv, hosts)
	c := service.Cluster{API: r, Hosts: tester{r, hosts, netip.AddrPortFrom(dns[0], 53)}, DNS: netip.AddrPortFrom(dns[0], 53), Domain: inv.Network.Domain}
	from := to.Hosts
	if to.Client != "" {
		namespace, name, _ := strings.Cut(to.Client, "/")
		client, err := runningPod(ctx, r, namespace, name)
		if err != nil {
			return service.Report{}, err
		}
		c.Client = &client
		if len(from) > 0 {
			from = append(slices.Clip(from), client.Spec.NodeName)
		}
	}
	for _, h := range cluster.Nodes() {
		if len(from) == 0 || slices.Contains(from, h.Name) {
			c.Nodes = append(c.Nodes, service.Address{Name: h.Name, At: h.Address})
		}
	}
	if len(c.Nodes) == 0 {
		return service.Report{}, fmt.Errorf("%s: connections cannot be tested from this host, because it runs no pods", prose.ShortList(from))
	}
	return service.Diagnose(ctx, c, to.Namespace, to.Name)
}

// runningPod returns a pod that is on a node.
func runningPod(ctx context.Context, from objects.Getter, namespace, name string) (workload.Pod, error) {
	pods, err := objects.List[workload.Pod](ctx, from, kube.In(kube.Pods, namespace), objects.Named(name))
	switch {
	case err != nil:
		return workload.Pod{}, err
	case len(pods) == 0:
		return workload.Pod{}, fmt.Errorf("namespace %s has no pod %s: `kubectl get pods -A` lists all", namespace, name)
	case pods[0].Spec.NodeName == "":
		return workload.Pod{}, fmt.Errorf("pod %s/%s is not scheduled: `muster diagnose stuck %s` shows why", namespace, name, namespace)
	}
	return pods[0], nil
}

// reader reads from the API by the control planes, the one that has answered first at the
// beginning. It is an objects.Getter.
type reader struct {
	inv     inventory.Inventory
	hosts   query.Runner
	control []string
}

// newReader connects to the control planes, and waits for the first one.
func newReader(ctx context.Context, inv inventory.Inventory, hosts interface {
	query.Runner
	Reach(ctx context.Context, names []string) error
}) reader {
	control := query.WithRole(inv, inventory.ControlPlane)
	reached := make(chan string, len(control)) // so that late ones block no goroutine
	for _, name := range control {
		go func() {
			if hosts.Reach(ctx, []string{name}) != nil {
				name = ""
			}
			reached <- name
		}()
	}
	for range control {
		if name := <-reached; name != "" {
			others := slices.DeleteFunc(slices.Clone(control), func(other string) bool { return other == name })
			return reader{inv, hosts, append([]string{name}, others...)}
		}
	}
	return reader{inv, hosts, control} // whose errors say why
}

// Get returns the answer to a GET of a path.
func (r reader) Get(ctx context.Context, path string) ([]byte, error) {
	return query.Get(ctx, r.inv, r.control, r.hosts, path)
}

// tester is service.Hosts.
type tester struct {
	reader
	hosts diagnosed
	dns   netip.AddrPort
}

// Try tests a Service from a node.
func (t tester) Try(ctx context.Context, node string, aims service.Aims) (service.Seen, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, query.PodTimeout, fmt.Errorf("no answer within %s", query.PodTimeout))
	defer cancel()
	return t.hosts.TryService(ctx, node, aims)
}

// Names has a control plane look for the first broken link to the cluster's DNS.
func (t tester) Names(ctx context.Context) *diagnose.Finding {
	ctx, cancel := context.WithTimeout(ctx, query.PodTimeout)
	defer cancel()
	as := phases.Cluster{Inventory: t.inv}.AsAdmin()
	event, err := t.hosts.Await(ctx, t.control[0], apistep.Resolves{As: as, Server: t.dns, Name: "kubernetes.default.svc." + t.inv.Network.Domain + ".", Timeout: health.HoldTime})
	if err != nil || event == nil {
		return nil // it cannot be asked, or the name resolves there
	}
	return diagnose.OfEvent(*event)
}
