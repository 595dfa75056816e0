// SPDX-License-Identifier: Apache-2.0

package daemon

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

// field describes one field of a KubeProxyConfiguration, by its path in the file.
type field struct {
	path    string
	ignored string // why it has no effect here; empty if it has
}

// fields lists all fields. A path that ends in a dot stands for all below it.
var fields = [...]field{
	{path: "apiVersion"},
	{path: "kind"},
	{path: "mode"},
	{path: "clientConnection."},
	{path: "hostnameOverride"},
	{path: "bindAddress"},
	{path: "bindAddressHardFail"},
	{path: "healthzBindAddress"},
	{path: "metricsBindAddress"},
	{path: "enableProfiling"},
	{path: "clusterCIDR"},
	{path: "detectLocalMode"},
	{path: "detectLocal."},
	{path: "nodePortAddresses"},
	{path: "oomScoreAdj"},
	{path: "conntrack."},
	{path: "logging.format"},
	{path: "logging.verbosity"},
	{path: "ipvs."},
	{path: "iptables.masqueradeAll"},
	{path: "iptables.masqueradeBit"},
	{path: "nftables.masqueradeAll"},
	{path: "nftables.masqueradeBit"},
	{path: "iptables.syncPeriod"},
	{path: "iptables.minSyncPeriod"},
	{path: "nftables.syncPeriod"},
	{path: "nftables.minSyncPeriod"},

	{"configSyncPeriod", "watches lose nothing, so there is no periodic resync"},
	{"featureGates.", "the gates are of kube-proxy's code"},
	{"iptables.localhostNodePorts", "IPVS cannot serve 127.0.0.1"},
	{"logging.", "of the logging only format and verbosity"},
	{"portRange", "kube-proxy does not use it either"},
	{"showHiddenMetricsForVersion", "no metric is hidden"},
	{"windowsRunAsService", "it is for Windows"},
	{"winkernel.", "it is for Windows"},
}

// lookUp returns the first entry that matches a field.
func lookUp(path string) (field, bool) {
	for _, f := range fields {
		if f.path == path || strings.HasSuffix(f.path, ".") && strings.HasPrefix(path, f.path) {
			return f, true
		}
	}
	return field{}, false
}

// ignoredFields returns the fields that the file sets and that have no effect,
// each with the reason.
func ignoredFields(tree map[string]any) []string {
	var list []string
	for path := range leaves(tree, "") {
		if f, _ := lookUp(path); f.ignored != "" {
			list = append(list, fmt.Sprintf("%s (%s)", path, f.ignored))
		}
	}
	return list
}

// leaves yields the paths of all values that are not empty, sorted.
func leaves(tree map[string]any, path string) func(func(string) bool) {
	return func(yield func(string) bool) { visit(tree, path, yield) }
}

func visit(tree map[string]any, path string, yield func(string) bool) bool {
	for _, key := range slices.Sorted(maps.Keys(tree)) {
		name := path + key
		if below, ok := tree[key].(map[string]any); ok {
			if !visit(below, name+".", yield) {
				return false
			}
			continue
		}
		// A feature gate that is false is set too.
		if (!isZero(tree[key]) || strings.HasPrefix(name, "featureGates.")) && !yield(name) {
			return false
		}
	}
	return true
}

// isZero reports whether v is a value that kubeadm writes for unset fields.
func isZero(v any) bool {
	switch v := v.(type) {
	case nil:
		return true
	case string:
		return v == "" || v == "0s" || v == "0"
	case bool:
		return !v
	case int64:
		return v == 0
	case float64:
		return v == 0
	case []any:
		return len(v) == 0
	}
	return false
}
