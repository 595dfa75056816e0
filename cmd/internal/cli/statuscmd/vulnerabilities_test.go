// SPDX-License-Identifier: Apache-2.0

package statuscmd

import (
	"bytes"
	"testing"
	"time"

	"github.com/muster-project/muster/cmd/internal/cli/clitest"
	"github.com/muster-project/muster/internal/goprogram/vulnerability"
	"github.com/muster-project/muster/internal/health/inspect"
	"github.com/muster-project/muster/internal/testutil/golden"
)

func TestPrintVulnerabilities(t *testing.T) {
	program := func(path string, b inspect.InBundle, hosts ...string) inspect.VulnerableProgram {
		return inspect.VulnerableProgram{Path: path, Hosts: hosts, Bundle: b}
	}
	one := func(id, module, version, fixed string, programs ...inspect.VulnerableProgram) inspect.Vulnerability {
		return inspect.Vulnerability{Finding: vulnerability.Finding{
			ID: id, Aliases: []string{"CVE-2026-11111", "GHSA-aaaa-bbbb-cccc"}, Summary: "Escape from a container by a race between two mounts in " + module,
			Module: module, Version: version, Fixed: fixed,
		}, Programs: programs}
	}
	v := inspect.Vulnerabilities{
		Cluster: "demo", Database: time.Date(2026, 12, 1, 0, 0, 0, 0, time.UTC),
		Found: []inspect.Vulnerability{
			one("GO-2026-0001", "github.com/opencontainers/runc", "v1.5.1", "v1.5.2", program("/opt/muster/bin/runc", inspect.BundleFixed, "cp-1", "w-1")),
			one("GO-2026-0002", vulnerability.Standard, "v1.26.7", "v1.26.8",
				program("/opt/cni/bin/calico", inspect.BundleWithout, "w-1"), program("/opt/muster/bin/kubernetes", inspect.BundleVulnerable, "cp-1", "w-1")),
			one("GO-2026-0003", "example.org/library", "v0.1.0", "", program("/coredns", inspect.BundleVulnerable, "cp-1")),
		},
		Unknown: []inspect.UnknownHost{{Host: "w-2", Problem: "its muster-node is from an earlier release: run `muster apply`"}},
	}
	var out bytes.Buffer
	if err := printVulnerabilities(&out, v); err != nil {
		t.Fatal(err)
	}
	golden.Equal(t, "vulnerabilities.golden", out.Bytes())
	clitest.Fits(t, out.String())
}
