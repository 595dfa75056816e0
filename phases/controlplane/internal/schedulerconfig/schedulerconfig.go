// SPDX-License-Identifier: Apache-2.0

// Package schedulerconfig derives the fields of KubeSchedulerConfiguration from the inventory.
package schedulerconfig

import (
	"maps"
	"slices"
	"strconv"

	"github.com/muster-project/muster/inventory"
)

// mapping is a part of the configuration. Its fields depend on the version of Kubernetes.
type mapping = map[string]any

const defaultProfile = "default-scheduler"

// Fields returns the inventory's fields for the scheduler, with the default profile and with the arguments that the
// scheduler would ignore. It does not change the settings.
func Fields(s inventory.Settings) map[string]any {
	fields := ofArguments(s.Arguments[inventory.Scheduler])
	connection, _ := fields["clientConnection"].(mapping)
	maps.Copy(fields, s.Scheduler)
	if own, _ := s.Scheduler["clientConnection"].(mapping); connection != nil {
		maps.Copy(connection, own)
		fields["clientConnection"] = connection
	}
	// Any profile replaces the default one (pkg/scheduler/apis/config/v1/defaults.go). Pods without a
	// schedulerName, such as those of CoreDNS, would stay pending.
	if profiles, _ := fields["profiles"].([]any); len(profiles) > 0 && !slices.ContainsFunc(profiles, isDefault) {
		fields["profiles"] = append(slices.Clip(profiles), mapping{"schedulerName": defaultProfile})
	}
	return fields
}

// isDefault reports whether a profile has the default name, or gets it because it has none.
func isDefault(profile any) bool {
	fields, _ := profile.(mapping)
	return fields["schedulerName"] == nil || fields["schedulerName"] == defaultProfile
}

// ofArguments returns the fields for the arguments that the scheduler ignores if it has a configuration file
// (cmd/kube-scheduler/app/options/options.go, ApplyTo). It skips invalid values, which the scheduler reports.
func ofArguments(arguments map[string]string) mapping {
	fields := make(mapping)
	if on, err := strconv.ParseBool(arguments["profiling"]); err == nil {
		fields["enableProfiling"] = on
	}
	if on, err := strconv.ParseBool(arguments["contention-profiling"]); err == nil {
		fields["enableContentionProfiling"] = on
	}
	connection := make(mapping)
	if qps, err := strconv.ParseFloat(arguments["kube-api-qps"], 64); err == nil {
		connection["qps"] = qps
	}
	if burst, err := strconv.Atoi(arguments["kube-api-burst"]); err == nil {
		connection["burst"] = burst
	}
	if contentType := arguments["kube-api-content-type"]; contentType != "" {
		connection["contentType"] = contentType
	}
	if len(connection) > 0 {
		fields["clientConnection"] = connection
	}
	return fields
}
