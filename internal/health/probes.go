// SPDX-License-Identifier: Apache-2.0

package health

import (
	"cmp"
	"context"
	"maps"
	"net/netip"
	"slices"
	"strings"
	"sync"

	"github.com/muster-project/muster/internal/agent/facts"
	"github.com/muster-project/muster/internal/health/diagnose"
	"github.com/muster-project/muster/internal/health/diagnose/connectivity"
	"github.com/muster-project/muster/internal/health/fault"
	"github.com/muster-project/muster/internal/health/query"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/units"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases"
	"github.com/muster-project/muster/templates"
)

// Names of the probes that need more than one host.
const (
	ProbeHost      = "host"      // muster-node answers
	ProbeAdmission = "admission" // the API server and the kubelet admit a pod; a refusal is no fault by itself
	ProbePod       = "pod"
	probeSandbox   = "sandbox" // a pod starts, if need be without the API and the kubelet
	ProbePeers     = "peers"
	ProbeWork      = "work"     // writes, a controller and the scheduler
	ProbeWebhooks  = "webhooks" // the servers of the users' admission webhooks answer
	ProbeAddons    = "add-ons"
	probeLog       = "log"
	ProbeAPI       = "api"
	probeDNS       = "dns"
	probeService   = "service"
)

// UsesPodNetwork reports whether a probe depends on the pod network between hosts, or on Services.
func UsesPodNetwork(probe string) bool {
	return slices.Contains([]string{ProbePeers, ProbeWebhooks, ProbeAddons, ProbeAPI, probeDNS, probeService}, probe)
}

// examiner is what a Hosts may be, too; *hostconn.Pool is one.
type examiner interface {
	podCreator
	Examine(ctx context.Context, host string) (diagnose.Examination, error)
	StartPeer(ctx context.Context, host string) (diagnose.Pod, error)
	Facts(ctx context.Context, hosts []string) (map[string]facts.Facts, error)
	CreateService(ctx context.Context, host string, as kube.Credentials, spec connectivity.ServiceSpec) (connectivity.Service, error)
}

// Probe runs the probes of the named hosts, whose pods are each other's peers. If the first one is a control plane, it is
// preferred for the API, and what the cluster has once is tested too; every control plane gets those results.
// peer is a further node that only accepts their connections, which takes no pod of the API. It may be empty.
func Probe(ctx context.Context, inv inventory.Inventory, hosts Hosts, named []string, peer string) (map[string]diagnose.Probes, error) {
	l := newLook(inv, hosts)
	l.peer = peer
	aims, err := Aims(l.cluster)
	if err != nil {
		return nil, err
	}
	control := query.WithRole(inv, inventory.ControlPlane)
	var versions sync.WaitGroup
	versions.Go(func() {
		ctx, cancel := context.WithTimeout(ctx, kubeletTimeout)
		defer cancel()
		l.servers = query.APIVersions(ctx, inv, control, hosts)
	})
	all := map[string]diagnose.Probes{}
	for i, h := range inv.Hosts {
		if slices.Contains(named, h.Name) {
			all[h.Name] = l.examined[i].Probes
		}
	}
	l.each(func(i int, h *Host) {
		h.Asked = h.Name == peer
		if probes := all[h.Name]; probes != nil {
			probes[ProbeHost] = nil
			if err := l.examine(ctx, i); err != nil {
				probes[ProbeHost] = diagnose.Unreachable(err)
			}
			_, h.Asked = probes[templates.KubeletService]
		}
	})
	versions.Wait()
	if all[named[0]].Passed(templates.APIServerService) {
		l.writer = named[0]
	}
	l.tryAsUser(ctx, aims, slices.Contains(control, named[0]))
	for _, probe := range []string{ProbeWork, ProbeWebhooks, ProbeAddons} {
		for _, name := range control {
			if f, ran := all[l.writer][probe]; ran && all[name] != nil {
				all[name][probe] = f
			}
		}
	}
	return all, context.Cause(ctx)
}

// Errors returns the findings that make a host unhealthy, the causes first.
func Errors(probes diagnose.Probes) []*diagnose.Finding {
	var found []*diagnose.Finding
	for name, f := range probes {
		if f != nil && name != ProbeAdmission && name != ProbeWebhooks && severityOf(*f) == fault.Error {
			found = append(found, f)
		}
	}
	slices.SortFunc(found, Compare)
	return found
}

// examine has a host probe itself. Units that the inventory does not want there may be left from an earlier one, and do not count.
func (l *look) examine(ctx context.Context, i int) error {
	hosts, ok := l.hosts.(examiner)
	if !ok {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, 2*query.Timeout)
	defer cancel()
	h := l.cluster.Hosts[i]
	found, err := hosts.Examine(ctx, h.Name)
	wanted := units.Units(units.On(l.cluster.Inventory, h))
	for name, f := range found.Probes {
		if isUnit := strings.Contains(name, "."); !isUnit || slices.Contains(wanted, name) {
			l.examined[i].Probes[name] = f
		}
	}
	l.examined[i].Edited = found.Edited
	return err
}

// record adds the result of a probe to a host. It does not replace a failure.
func (l *look) record(i int, probe string, f *diagnose.Finding) {
	probes := l.examined[i].Probes
	probes[probe] = cmp.Or(probes[probe], f)
	l.status.Hosts[i].found(f)
}

func (l *look) recordReached(i int, aims diagnose.Aims, reached diagnose.Reached) {
	first := func(faults ...fault.Code) *diagnose.Finding {
		for _, f := range reached.Findings {
			if slices.Contains(faults, f.Fault) {
				return &f
			}
		}
		return nil
	}
	l.record(i, ProbeAPI, first(fault.PodAPI))
	l.record(i, probeDNS, first(fault.PodDNS, fault.DNSHost))
	if len(aims.Pods) > 0 {
		l.record(i, ProbePeers, first(fault.RouteUnusable, fault.PodsApart, fault.PodsMTU))
	}
	if aims.NewName != "" && reached.DNS {
		l.record(i, probeService, first(fault.ServiceStale, fault.DNSStale))
	}
}

// addProbes adds the failed probes to the findings of their hosts.
func (l *look) addProbes() {
	for i, e := range l.examined {
		h := &l.status.Hosts[i]
		for _, name := range slices.Sorted(maps.Keys(e.Probes)) {
			f := e.Probes[name]
			known := func(have diagnose.Finding) bool { return have.Fault == f.Fault && have.Subject == f.Subject }
			if f != nil && !slices.ContainsFunc(h.Findings, known) {
				h.found(f)
			}
		}
	}
}

func (l *look) reportEarly() {
	var first placed
	for i, e := range l.examined {
		if found := Errors(e.Probes); len(found) > 0 && (first.Finding == nil || Compare(found[0], first.Finding) < 0) {
			first = placed{found[0], &l.status.Hosts[i]}
		}
	}
	if first.Finding != nil && l.sources.Early != nil {
		l.sources.Early(first.host.Name, *first.Finding)
	}
}

// Aims returns what every pod should reach besides other pods.
func Aims(c phases.Cluster) (diagnose.Aims, error) {
	aims := diagnose.Aims{CA: phases.PKI("ca.crt"), Name: "kubernetes.default.svc." + c.Network.Domain + "."}
	api, err := c.ServiceIP(1)
	if err != nil {
		return aims, err
	}
	dns, err := c.ServiceIP(phases.DNSIndex)
	// The Services kubernetes and kube-dns: of two families the first one's
	// address is sure to be there.
	aims.API = []netip.AddrPort{netip.AddrPortFrom(api[0], 443)}
	if err == nil {
		aims.DNS = []netip.AddrPort{netip.AddrPortFrom(dns[0], 53)}
	}
	return aims, err
}
