// SPDX-License-Identifier: Apache-2.0

package inventory

import (
	"regexp"
	"slices"
	"strings"
)

// Resources replace muster's defaults for a workload of CoreDNS or an add-on. Zero values keep them.
type Resources struct {
	Replicas int    `yaml:"replicas,omitempty"`
	CPU      string `yaml:"cpu,omitempty"`    // the request of each container
	Memory   string `yaml:"memory,omitempty"` // the limit of each container
}

var (
	cpuQuantity    = regexp.MustCompile(`^([1-9]\d{0,5}m|\d{1,3}(\.\d{1,3})?)$`)
	memoryQuantity = regexp.MustCompile(`^[1-9]\d{0,5}(\.\d{1,3})?[MG]i?$`)
	// scalable are the workloads whose pods can run side by side.
	scalable = []string{"coredns", "metrics-server", "cert-manager-webhook"}
)

func (r *reader) resources(v value) map[string]Resources {
	all := map[string]Resources{}
	r.entries(v, "names of workloads", "coredns: {memory: 300Mi}", func(name string, v value) {
		var one Resources
		r.mapping(v, map[string]func(value){
			"cpu":    func(v value) { one.CPU = r.quantity(v, cpuQuantity, "200m or 2") },
			"memory": func(v value) { one.Memory = r.quantity(v, memoryQuantity, "300Mi or 2Gi") },
			"replicas": func(v value) {
				one.Replicas = r.number(v)
				if !slices.Contains(scalable, name) {
					r.fault(v.path, "remove it", "replicas can be set only for %s", strings.Join(scalable, ", "))
				}
			},
		})
		all[name] = one
	})
	return orNil(all)
}

func (r *reader) quantity(v value, form *regexp.Regexp, examples string) string {
	text := r.text(v)
	if text != "" && !form.MatchString(text) {
		r.fault(v.path, "write it as "+examples, "invalid quantity %q", text)
	}
	return text
}
