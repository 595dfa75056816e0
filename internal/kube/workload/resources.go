// SPDX-License-Identifier: Apache-2.0

package workload

import (
	"encoding/json"
	"maps"
	"slices"

	"k8s.io/apimachinery/pkg/api/resource"
)

// Resources are amounts by the name of a resource, in thousandths of its unit.
type Resources map[string]int64

// Names of resources.
const (
	CPU     = "cpu"
	Memory  = "memory"
	Storage = "ephemeral-storage"
	Pods    = "pods"
)

// unit is the amount of one core, byte or pod.
const unit = 1000

// UnmarshalJSON adds the quantities of an object.
func (r *Resources) UnmarshalJSON(text []byte) error {
	var all map[string]resource.Quantity
	if err := json.Unmarshal(text, &all); err != nil {
		return err
	}
	if *r == nil && len(all) > 0 {
		*r = Resources{}
	}
	for name, amount := range all {
		(*r)[name] = amount.MilliValue()
	}
	return nil
}

// MarshalJSON writes what UnmarshalJSON reads.
func (r Resources) MarshalJSON() ([]byte, error) {
	all := map[string]string{}
	for name := range r {
		all[name] = r.Text(name)
	}
	return json.Marshal(all)
}

// Text returns the amount of a resource as Kubernetes writes it.
func (r Resources) Text(name string) string {
	if name == Memory || name == Storage {
		return resource.NewMilliQuantity(r[name], resource.BinarySI).String()
	}
	return resource.NewMilliQuantity(r[name], resource.DecimalSI).String()
}

func (r Resources) add(more Resources) {
	for name, amount := range more {
		r[name] += amount
	}
}

func (r Resources) take(less Resources) {
	for name, amount := range less {
		r[name] -= amount
	}
}

// lacks returns the first resource by name of which there is less than is requested, or "".
func (r Resources) lacks(requests Resources) string {
	first := ""
	for name, amount := range requests {
		if amount > 0 && amount > r[name] && (first == "" || name < first) {
			first = name
		}
	}
	return first
}

// Fallen returns the resources of which there is less than before, sorted. It ignores the rounding of percentages.
func (r Resources) Fallen(before Resources) []string {
	const precision = 100_000
	return slices.DeleteFunc(slices.Sorted(maps.Keys(r)), func(name string) bool { return r[name] >= before[name]-before[name]/precision })
}
