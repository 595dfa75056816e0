// SPDX-License-Identifier: Apache-2.0

package hostconn_test

import (
	"bytes"
	"cmp"
	"context"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/e2e/bench/document"
	"github.com/muster-project/muster/internal/agent"
	"github.com/muster-project/muster/internal/agent/protocol"
	"github.com/muster-project/muster/internal/bundle"
	"github.com/muster-project/muster/internal/hostconn"
	"github.com/muster-project/muster/internal/kube/kubernetes"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/testutil/phasestest"
	"github.com/muster-project/muster/phases/all"
	"github.com/muster-project/muster/plan"
	"github.com/muster-project/muster/templates"
)

var publish = flag.String("out", "", "Markdown `file` whose section BenchmarkFiftyHosts replaces")

// BenchmarkFiftyHosts counts the bytes that install the bundle of `muster bundle build`. It needs 8 GB of disk.
func BenchmarkFiftyHosts(b *testing.B) {
	dir, err := bundle.CacheDir()
	if err != nil {
		b.Fatal(err)
	}
	real, err := bundle.Open(cmp.Or(os.Getenv("MUSTER_BUNDLE"), filepath.Join(dir, kubernetes.Releases()[0].Version)))
	if err != nil {
		b.Skip(err)
	}
	var rows bytes.Buffer
	var one int64 // what a control plane gets
	for _, c := range []struct {
		name    string
		running int // hosts of the cluster before
		noCurl  bool
	}{{"`init` of 50", 0, false}, {"`join` of 50 to one host", 1, false}, {"`init` of 50 without curl", 0, true}} {
		b.Run(c.name, func(b *testing.B) {
			s, p := realSwarm(b, real, c.running)
			for _, m := range s.machines {
				m.noCurl = c.noCurl
			}
			got := s.transfer(b, p, c.running)
			one = s.file(b, "muster-node").Size + blobSizes(p, "cp-1")
			b.ReportMetric(float64(got.Sent)/float64(one), "bundles")
			fmt.Fprintf(&rows, "| %s | %.0f | %.0f | **%.2f** | %.0f | %.1f |\n",
				c.name, mb(got.Sent), mb(got.Node), float64(got.Sent)/float64(one), mb(got.Shared), float64(got.Sent+got.Shared)/float64(one))
		})
	}
	if b.Failed() {
		return
	}
	text := fmt.Sprintf(benchmarkText, real.Kubernetes(), mb(one), &rows)
	if err := (document.Section{Name: "share", By: "internal/hostconn/sharebench_test.go"}).Publish(os.Stdout, *publish, []byte(text)); err != nil {
		b.Fatal(err)
	}
}

const benchmarkText = `## Hosts that serve each other

Bytes for 50 new hosts in five racks, with the bundle of Kubernetes %s. One bundle is what a control plane gets: %.0f MB, muster-node included. The goal is 3 at most.

| | operator, MB | muster-node in that, MB | operator, bundles | between hosts, MB | both, bundles |
|---|---|---|---|---|---|
%s
Without sharing, the operator sends the last column.
The hosts are SSH servers and agents in one process, and connect to each other over the loopback. They fetch and check
all blobs of the real plan, and execute nothing else. Times are not measured.
`

func mb(bytes int64) float64 { return float64(bytes) / 1e6 }

// realSwarm returns 50 bare hosts after the running ones, and the steps of their plan that fetch blobs.
func realSwarm(b *testing.B, real *bundle.Bundle, running int) (*swarm, plan.Plan) {
	b.Helper()
	s := newSwarm(b, 49+running)
	s.Bundle, s.PeerTimeout = real, 10*time.Minute // the computer may be busy
	s.bare(b, s.names)
	lines := []string{"hosts:"}
	for i, h := range s.Inventory.Hosts {
		s.Inventory.Hosts[i].Rack = fmt.Sprint(i % 5)
		lines = append(lines, fmt.Sprintf("- {name: %s, address: 192.0.2.%d, roles: %s}", h.Name, i+1, strings.ReplaceAll(fmt.Sprint(h.Roles), " ", ", ")))
	}
	c := phasestest.Cluster(b, lines...)
	c.Artifacts, c.Kubernetes = real, real.Kubernetes()
	whole, err := all.Plan(c)
	if err != nil {
		b.Fatal(err)
	}
	var p plan.Plan
	for _, name := range s.names {
		t := plan.Task{Host: name, Phase: "fetch"}
		for _, of := range whole.Tasks {
			for _, one := range of.Steps {
				if _, fetches := one.(step.Fetcher); fetches && of.Host == name && !slices.Contains(t.Steps, one) {
					t.Steps = append(t.Steps, one)
				}
			}
		}
		p.Tasks = append(p.Tasks, t)
	}
	return s, p
}

func blobSizes(p plan.Plan, host string) (size int64) {
	for _, one := range p.Tasks[slices.IndexFunc(p.Tasks, func(t plan.Task) bool { return t.Host == host })].Steps {
		size += one.(step.Fetcher).Blobs()[0].Transfer
	}
	return size
}

// transfer installs the programs of the running hosts, and then counts what the others fetch.
func (s *swarm) transfer(b *testing.B, p plan.Plan, running int) hostconn.Transfers {
	b.Helper()
	for _, t := range p.Tasks[:running] {
		s.preinstall(b, t.Host, templates.BinDir+"/muster-node", s.file(b, "muster-node").Blob)
		s.machines[t.Host].nodeSum = s.file(b, "muster-node").SHA256
		for _, one := range t.Steps {
			if install, ok := one.(step.Install); ok {
				s.preinstall(b, t.Host, install.Path, install.Blob.Compressed)
			}
		}
	}
	for _, t := range p.Tasks[running:] {
		s.intercept(t.Host, fetchOnly)
	}
	if err := s.Connect(b.Context(), s.names); err != nil {
		b.Fatal(err)
	}
	before := len(s.Transfers().Faults) // of hosts without curl
	if _, err := (&cluster.Cluster{Pool: s.Pool}).Run(b.Context(), plan.Plan{Tasks: p.Tasks[running:]}, nil); err != nil {
		b.Fatal(err)
	}
	got := s.Transfers()
	if len(got.Faults) > before {
		b.Fatal(got.Faults)
	}
	return got
}

func (s *swarm) preinstall(b *testing.B, host, path, blob string) {
	b.Helper()
	for _, a := range s.Bundle.Artifacts() {
		if i := slices.IndexFunc(a.Files, func(f bundle.File) bool { return f.Blob == blob }); i >= 0 {
			file, err := s.Bundle.OpenFile(a.Files[i])
			if err != nil {
				b.Fatal(err)
			}
			content, err := io.ReadAll(file)
			if file.Close(); err != nil {
				b.Fatal(err)
			}
			s.machines[host].put(b, path, string(content))
		}
	}
}

// fetchOnly fetches the blobs of steps instead of executing them.
func fetchOnly(ctx context.Context, r protocol.Request, w *protocol.Writer, next protocol.Handler) error {
	if r.Op != protocol.OpApply {
		return next.Handle(ctx, r, w)
	}
	for _, one := range r.Steps {
		blob, err := next.(*agent.Agent).Host.Upstream.Blob(ctx, one.(step.Fetcher).Blobs()[0].Compressed)
		if err != nil {
			return err
		}
		_, err = io.Copy(io.Discard, blob)
		if blob.Close(); err != nil {
			return err
		}
	}
	return nil
}
