// SPDX-License-Identifier: Apache-2.0

package templates_test

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/templates"
)

// refused reports whether an inventory file with a line has a fault that names one of muster's own settings.
func refused(t *testing.T, line string) bool {
	t.Helper()
	_, err := inventory.Parse(strings.NewReader("apiVersion: muster/v1\ncluster: a\nkubernetes: 1.37.3\nhosts: [{name: a, address: 192.0.2.1, roles: [control-plane, etcd]}]\n" + line))
	return err != nil && regexp.MustCompile(`muster (sets|needs)|of muster`).MatchString(err.Error())
}

// Whoever adds an argument or a field to a template decides here whether the inventory file may change it.
func TestInventoryRefusesWhatMusterSets(t *testing.T) {
	changeable := []string{
		"enable-admission-plugins", // which is a list: both count
		"audit-log-compress", "audit-log-maxage", "audit-log-maxbackup", "audit-log-maxsize", "etcd-healthcheck-timeout", "etcd-readycheck-timeout",
		"goaway-chance", "kubelet-preferred-address-types", "profiling", "service-account-extend-token-expiration", "service-account-lookup",
		"shutdown-delay-duration", "shutdown-watch-termination-grace-period", "tls-min-version", "kube-api-burst", "kube-api-qps", "terminated-pod-gc-threshold",
	}
	all := outputs()
	for _, program := range inventory.Programs() {
		unit, err := all[program+".service"].Render()
		if err != nil {
			t.Fatal(err)
		}
		for _, found := range regexp.MustCompile(`(?m)^  "?--([a-z0-9-]+)=`).FindAllStringSubmatch(string(unit), -1) {
			if may := slices.Contains(changeable, found[1]); refused(t, fmt.Sprintf("arguments: {%s: {%s: x}}", program, found[1])) == may {
				t.Errorf("%s --%s: changeable is %t, and the inventory differs", program, found[1], may)
			}
		}
	}
}

func TestInventoryRefusesFieldsOfMuster(t *testing.T) {
	changeable := []string{
		"clusterDNS", "enableDebugFlagsHandler", "enableProfilingHandler", "eventRecordQPS", "kubeReserved", "makeIPTablesUtilChains", "nodeStatusReportFrequency", "podPidsLimit", "resolvConf",
		"seccompDefault", "streamingConnectionIdleTimeout", "tlsMinVersion", "volumePluginDir",
	}
	text, err := outputs()["kubelet-control-plane.yaml"].Render()
	if err != nil {
		t.Fatal(err)
	}
	for _, found := range regexp.MustCompile(`(?m)^([a-zA-Z]+):`).FindAllStringSubmatch(string(text), -1) {
		field := found[1]
		if field == "apiVersion" || field == "kind" {
			continue
		}
		if may := slices.Contains(changeable, field); refused(t, fmt.Sprintf("kubelet: {%s: x}", field)) == may {
			t.Errorf("%s: changeable is %t, and the inventory differs", field, may)
		}
	}
}

func TestInventoryRefusesKernelParametersOfMuster(t *testing.T) {
	for _, s := range (templates.Sysctl{IPv6: true}).Settings() {
		if !refused(t, fmt.Sprintf("sysctl: {%s: 5}", s.Key)) {
			t.Errorf("%s may be 5, and muster sets it to %s", s.Key, s.Value)
		}
		if s.AtLeast && refused(t, fmt.Sprintf("sysctl: {%s: %s0}", s.Key, s.Value)) {
			t.Errorf("%s may not be ten times %s", s.Key, s.Value)
		}
	}
}
