// SPDX-License-Identifier: Apache-2.0

package inventory

import (
	"regexp"
	"slices"
	"strings"
)

// Resources replace muster's defaults for a workload of CoreDNS or an add-on. Zero values keep them.
type Resources struct {
	Replicas int
	CPU      string // the request of each container
	Memory   string // the limit of each container
}

var (
	cpuQuantity    = regexp.MustCompile(`^([1-9]\d{0,5}m|\d{1,3}(\.\d{1,3})?)$`)
	memoryQuantity = regexp.MustCompile(`^[1-9]\d{0,5}(\.\d{1,3})?[MG]i?$`)
	// scalable are the workloads whose pods can run side by side.
	scalable = []string{"coredns", "metrics-server", "cert-manager-webhook"}
)

func (r *Resources) keys() []key {
	return []key{
		{"replicas", field(&r.Replicas, (*reader).number), "", "number of pods of coredns, metrics-server or cert-manager-webhook"},
		{"cpu", quantity(&r.CPU, cpuQuantity, "200m or 2"), "", "CPU request of each container, such as 200m"},
		{"memory", quantity(&r.Memory, memoryQuantity, "300Mi or 2Gi"), "", "memory limit of each container, such as 300Mi"},
	}
}

func (r *reader) resources(v value) map[string]Resources {
	all := map[string]Resources{}
	r.entries(v, "names of workloads", "coredns: {memory: 300Mi}", func(name string, v value) {
		all[name] = plain[Resources](r, v)
		if replicas := child(v.path, "replicas"); r.given(replicas) && !slices.Contains(scalable, name) {
			r.fault(replicas, "remove it", "replicas can be set only for %s", strings.Join(scalable, ", "))
		}
	})
	return orNil(all)
}

func quantity(to *string, form *regexp.Regexp, examples string) binding {
	return field(to, func(r *reader, v value) string {
		text := r.text(v)
		if text != "" && !form.MatchString(text) {
			r.fault(v.path, "write it as "+examples, "invalid quantity %q", text)
		}
		return text
	})
}
