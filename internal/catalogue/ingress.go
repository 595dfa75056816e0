// SPDX-License-Identifier: Apache-2.0

package catalogue

import (
	"strings"

	"k8s.io/apimachinery/pkg/api/validate/content"
)

// Ingress is the add-on whose pods have ports of their nodes: IngressPorts. NodeSelector is its option with
// labels, KEY=VALUE: the pods run on nodes that have all of them.
const (
	Ingress      = "ingress"
	NodeSelector = "nodeSelector"
)

// IngressPorts returns the TCP ports of nodes on which Ingress answers.
func IngressPorts() []int { return []int{80, 443} }

// Labels returns the labels that the values of an option have.
func Labels(values []string) map[string]string {
	labels := make(map[string]string)
	for _, value := range values {
		key, text, _ := strings.Cut(value, "=")
		labels[key] = text
	}
	return labels
}

// label accepts a label with its value, which may be empty.
func label(value string) (problem, hint string) {
	key, text, ok := strings.Cut(value, "=")
	if !ok || len(content.IsLabelKey(key))+len(content.IsLabelValue(text)) > 0 {
		return "is not a label with its value", "write it as example.org/edge=yes"
	}
	return "", ""
}
