// SPDX-License-Identifier: Apache-2.0

package all_test

import (
	"strings"
	"testing"

	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/testutil/phasestest"
	"github.com/muster-project/muster/phases"
	"github.com/muster-project/muster/phases/controlplane"
	"github.com/muster-project/muster/phases/proxier"
	"github.com/muster-project/muster/phases/runtime"
)

func TestSettingsHaveTheirEffect(t *testing.T) {
	for _, test := range []struct {
		phase            phases.Phase
		keys, has, lacks string
	}{
		{proxier.Phase{}, "sysctl: {net.netfilter.nf_conntrack_tcp_timeout_established: 900}", `tcpEstablishedTimeout: "900s"`, "tcpCloseWait"},
		{controlplane.Phase{}, "arguments: {kube-apiserver: {kubelet-preferred-address-types: Hostname}}", "types=Hostname", "types=InternalIP"},
		{runtime.Phase{}, "size: 1000", "gc_thresh3 = 32768", "ipv6.neigh"},
		{runtime.Phase{}, "size: 1000\nsysctl: {net.ipv4.neigh.default.gc_thresh3: 99999}", "gc_thresh3 = 99999", "32768"},
	} {
		tasks, err := test.phase.Plan(phasestest.Cluster(t, append(phasestest.OneAndTwo(), test.keys)...))
		var files strings.Builder
		for _, task := range tasks {
			for _, s := range task.Steps {
				file, _ := s.(step.File)
				files.WriteString(file.Data)
			}
		}
		if err != nil || !strings.Contains(files.String(), test.has) || strings.Contains(files.String(), test.lacks) {
			t.Errorf("%s: want files with %q and without %q: %v", test.keys, test.has, test.lacks, err)
		}
	}
}
