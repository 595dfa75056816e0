// SPDX-License-Identifier: Apache-2.0

package service

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/kube/workload"
)

// Policy has the used fields of a NetworkPolicy.
type Policy struct {
	Metadata kube.Meta
	Spec     struct {
		PodSelector kube.Selector
		PolicyTypes []string
		Ingress     []Rule
	}
}

// Rule allows some clients some ports. No clients are all clients, and no ports are all ports.
type Rule struct {
	From []struct {
		PodSelector, NamespaceSelector *kube.Selector
		IPBlock                        *struct{ CIDR string }
	}
	Ports []struct {
		Protocol string
		Port     TargetPort
		EndPort  int
	}
}

// selectorLabels returns what a selector requires, or "" if it selects all objects.
func selectorLabels(s *kube.Selector) string {
	if s == nil {
		return ""
	}
	all := []string{labels(s.MatchLabels)}
	for _, e := range s.MatchExpressions {
		all = append(all, strings.TrimSpace(e.Key+" "+e.Operator+" "+strings.Join(e.Values, "|")))
	}
	return strings.Join(slices.DeleteFunc(all, func(part string) bool { return part == "" }), ",")
}

// covers reports whether a rule is about a port of a pod.
func (r Rule) covers(p SlicePort, pod workload.Pod) bool {
	if len(r.Ports) == 0 {
		return true
	}
	for _, allowed := range r.Ports {
		if cmp.Or(allowed.Protocol, "TCP") != cmp.Or(p.Protocol, "TCP") {
			continue
		}
		first, err := strconv.Atoi(string(allowed.Port))
		switch {
		case allowed.Port == "":
			return true
		case err == nil && int(p.Port) >= first && int(p.Port) <= max(first, allowed.EndPort):
			return true
		case err != nil && slices.ContainsFunc(pod.Ports(), func(c workload.ContainerPort) bool {
			return c.Name == string(allowed.Port) && c.ContainerPort == p.Port
		}):
			return true
		}
	}
	return false
}

// clients describes whom a rule allows; all is set if it allows every client.
func (r Rule) clients() (list []string, all bool) {
	for _, f := range r.From {
		switch {
		case f.IPBlock != nil:
			list = append(list, "addresses of "+f.IPBlock.CIDR)
		case f.NamespaceSelector != nil:
			list = append(list, which("pods", f.PodSelector)+" of "+which("namespaces", f.NamespaceSelector))
		default:
			list = append(list, which("pods", f.PodSelector)+" of the same namespace")
		}
	}
	return list, len(r.From) == 0
}

func which(noun string, s *kube.Selector) string {
	if text := selectorLabels(s); text != "" {
		return noun + " with " + text
	}
	return "all " + noun
}

// selecting returns the policies of a type that select a pod.
func selecting(policies []Policy, pod workload.Pod, kind string) (names []string) {
	for _, p := range policies {
		if slices.Contains(p.Spec.PolicyTypes, kind) && p.Spec.PodSelector.Matches(pod.Metadata.Labels) {
			names = append(names, p.Metadata.Name)
		}
	}
	return names
}

// restriction is what policies make of a port of a pod.
type restriction struct {
	policies  []string // that select the pod; without any, all clients may connect
	clients   []string // that may connect; none may if it is empty
	byAddress bool     // some clients are chosen by their addresses
}

// restrict returns whom policies let connect to a port of a pod. It returns ok false if all
// clients may.
func restrict(policies []Policy, pod workload.Pod, port SlicePort) (r restriction, ok bool) {
	for _, p := range policies {
		about := len(p.Spec.PolicyTypes) == 0 || slices.Contains(p.Spec.PolicyTypes, "Ingress")
		if !about || !p.Spec.PodSelector.Matches(pod.Metadata.Labels) {
			continue
		}
		r.policies = append(r.policies, p.Metadata.Name)
		for _, rule := range p.Spec.Ingress {
			if !rule.covers(port, pod) {
				continue
			}
			clients, all := rule.clients()
			if all {
				return restriction{}, false
			}
			r.clients = append(r.clients, clients...)
			for _, from := range rule.From {
				r.byAddress = r.byAddress || from.IPBlock != nil
			}
		}
	}
	return r, len(r.policies) > 0
}

func (r restriction) String() string {
	if len(r.clients) == 0 {
		return fmt.Sprintf("%s lets no client connect", policyNames(r.policies))
	}
	return fmt.Sprintf("%s lets only these connect: %s", policyNames(r.policies), strings.Join(r.clients, "; "))
}

func policyNames(names []string) string { return "NetworkPolicy " + strings.Join(names, " and ") }
