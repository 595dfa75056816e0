// SPDX-License-Identifier: Apache-2.0

package service

import (
	"context"
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/muster-project/muster/internal/health/diagnose/objects"
	"github.com/muster-project/muster/internal/health/fault"
	"github.com/muster-project/muster/internal/kube"
)

// absent explains a Service that does not exist.
func (v *view) absent(ctx context.Context) (State, string) {
	name, namespace := v.service.Metadata.Name, v.service.Metadata.Namespace
	says := fmt.Sprintf("namespace %s has no Service %s", namespace, name)
	var evidence []string
	if spaces, err := objects.List[struct{ Metadata kube.Meta }](ctx, v.API, kube.Namespaces, objects.Named(namespace)); err == nil && len(spaces) == 0 {
		says = "there is no namespace " + namespace
	}
	others, err := objects.List[Service](ctx, v.API, kube.Services, objects.Named(name))
	if err != nil {
		evidence = []string{err.Error()}
	}
	for _, s := range others {
		evidence = append(evidence, "namespace "+s.Metadata.Namespace+" has a Service of that name")
	}
	v.found(faults.Found(fault.ServiceAbsent, says, evidence...))
	return Broken, ""
}

// dns judges what the nodes were answered about the Service's name. Where the proxier does not
// work, neither does the Service of the DNS servers.
func (v *view) dns(ctx context.Context) (State, string) {
	if v.service.headless() && len(v.ends) == 0 {
		return Skipped, "no record, as a headless Service has those of its endpoints"
	}
	var silent, silentPods, without, looked []string
	var reason string
	var addresses []netip.Addr
	for _, n := range v.nodes {
		if n.err != nil || n.seen.Proxier.Finding != nil {
			continue
		}
		looked = append(looked, n.Name)
		pod := n.seen.Pod
		switch {
		case n.seen.Host.Silent != "":
			silent, reason = append(silent, n.Name), n.seen.Host.Silent
		case n.seen.Host.NoName:
			without = append(without, n.Name)
		case pod != nil && pod.Silent != "":
			silentPods, reason = append(silentPods, n.Name), pod.Silent
		default:
			addresses = append(addresses, n.seen.Host.Addresses...)
		}
	}
	slices.SortFunc(addresses, netip.Addr.Compare)
	addresses = slices.Compact(addresses)
	switch {
	case len(looked) == 0:
		return Skipped, "no node could look up " + v.name()
	case len(silent) == len(looked):
		v.dnsDown(ctx, reason)
	case len(silent) > 0:
		v.found(faults.Found(fault.DNSSilent, fmt.Sprintf("the cluster's DNS at %s does not answer: %s", v.DNS, reason)), silent...)
	case len(silentPods) > 0 && len(v.egress) > 0:
		v.confined("the cluster's DNS")
	case len(silentPods) > 0:
		v.found(faults.Found(fault.DNSSilent, fmt.Sprintf("the cluster's DNS at %s does not answer pods: %s", v.DNS, reason)), silentPods...)
	case len(without) > 0 && v.service.alias():
		v.found(faults.Found(fault.ExternalName, fmt.Sprintf("%s, the Service's externalName, does not resolve", v.service.Spec.ExternalName)))
	case len(without) > 0:
		v.found(faults.Found(fault.DNSRecord, fmt.Sprintf("the cluster's DNS at %s has no record of %s", v.DNS, v.name())), without...)
	default:
		return v.compare(addresses)
	}
	return Broken, ""
}

// confined adds that policies of the client's namespace keep it from something.
func (v *view) confined(from string) {
	v.found(faults.Found(fault.ClientConfined, fmt.Sprintf("%s of namespace %s keeps pod %s from %s", policyNames(v.egress), v.Client.Metadata.Namespace, v.Client.Metadata.Name, from)))
}

// dnsDown adds why no node gets an answer from the cluster's DNS.
func (v *view) dnsDown(ctx context.Context, reason string) {
	f := faults.Found(fault.DNSSilent, fmt.Sprintf("the cluster's DNS at %s does not answer any node: %s", v.DNS, reason))
	if cause := v.Hosts.Names(ctx); cause != nil {
		f.Evidence, f.Remedy = append([]string{cause.Says}, cause.Evidence...), cause.Remedy
	}
	v.found(f)
}

// compare compares the addresses in DNS with those of the Service. The addresses of a headless
// Service change with its pods, and answers are cached for seconds.
func (v *view) compare(addresses []netip.Addr) (State, string) {
	is := fmt.Sprintf("%s is %s", v.name(), join(addresses))
	for _, a := range addresses {
		if !v.service.headless() && !v.service.alias() && !slices.Contains(v.service.addresses(), a) {
			v.found(faults.Found(fault.DNSRecord, fmt.Sprintf("%s in DNS, and the Service has %s", is, join(v.service.addresses()))))
			return Broken, ""
		}
	}
	return OK, is
}

// join lists the first values.
func join[T fmt.Stringer](all []T) string {
	const most = 3
	var texts []string
	for _, one := range all[:min(len(all), most)] {
		texts = append(texts, one.String())
	}
	if more := len(all) - most; more > 0 {
		return fmt.Sprintf("%s and %d more", strings.Join(texts, ", "), more)
	}
	return strings.Join(texts, ", ")
}

// itself describes the Service.
func (v *view) itself(context.Context) (State, string) {
	s := v.service
	if s.alias() {
		return OK, "another name for " + s.Spec.ExternalName
	}
	address := "ClusterIP " + join(s.addresses())
	if s.headless() {
		address = "headless"
	}
	var ports []string
	for _, p := range s.Spec.Ports {
		text := p.String()
		if p.TargetPort != "" && string(p.TargetPort) != fmt.Sprint(p.Port) {
			text += " to " + string(p.TargetPort)
		}
		if p.NodePort != 0 {
			text += fmt.Sprintf(", NodePort %d", p.NodePort)
		}
		ports = append(ports, text)
	}
	says := address + ", port " + strings.Join(ports, "; ")
	if len(ports) == 0 {
		says = address
	}
	if s.headless() && slices.ContainsFunc(s.Spec.Ports, func(p Port) bool { return p.TargetPort != "" && string(p.TargetPort) != fmt.Sprint(p.Port) }) {
		says += ": clients connect to the pods themselves, so they have to use the pods' port"
	}
	if s.Spec.Type == "LoadBalancer" && len(s.Status.LoadBalancer.Ingress) == 0 {
		v.found(faults.Found(fault.NoExternalAddress, "the Service is of type LoadBalancer, and no controller has assigned it an address"))
		return Broken, ""
	}
	return OK, says
}
