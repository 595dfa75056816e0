// SPDX-License-Identifier: Apache-2.0

package debugcmd

import (
	"bytes"
	"testing"

	"github.com/muster-project/muster/cmd/internal/cli/clitest"
	"github.com/muster-project/muster/internal/health/diagnose/connectivity"
	"github.com/muster-project/muster/internal/health/inspect"
	"github.com/muster-project/muster/internal/testutil/golden"
)

func TestPrintBench(t *testing.T) {
	b := inspect.Bench{From: "worker-1", To: "worker-2", CNI: "flannel", Backend: "vxlan", Proxy: "muster", Seconds: 2, Paths: []inspect.BenchPath{
		{Path: "host to host", Speed: connectivity.Speed{Problem: "send a request to 192.0.2.3:7: no answer"}},
		{Path: "pod to pod", Speed: connectivity.Speed{MTU: 1450, BitsPerSecond: 9.41e9, Latency: 0.0000854, Latency99: 0.0021, RequestsPerSecond: 12345.6}},
		{Path: "pod to headless Service", Speed: connectivity.Speed{MTU: 1450, BitsPerSecond: 941e6, Latency: 0.0012, Latency99: 0.1234, RequestsPerSecond: 12.4}},
	}}
	var out bytes.Buffer
	if err := printBench(&out, b); err != nil {
		t.Fatal(err)
	}
	golden.Equal(t, "bench.golden", out.Bytes())
	clitest.Fits(t, out.String())
}
