// SPDX-License-Identifier: Apache-2.0

package hostconn_test

import (
	"bytes"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/internal/agent/protocol"
	"github.com/muster-project/muster/internal/bundle"
	"github.com/muster-project/muster/internal/bundle/bundletest"
	"github.com/muster-project/muster/internal/poll"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/plan"
	"github.com/muster-project/muster/templates"
)

// swarm is a fleet of hosts that share the bundle, each at an address of its own on the loopback.
type swarm struct {
	*fleet
	names   []string
	content map[string]string // by artifact
	logged  atomic.Int32
}

// swarms gives each one a subnet of its own, as they run at the same time.
var swarms atomic.Uint32

// newSwarm returns cp-1 and workers, which have muster-node already.
func newSwarm(t testing.TB, workers int) *swarm {
	t.Helper()
	s := &swarm{names: []string{"cp-1"}, content: map[string]string{}}
	for i := range workers {
		s.names = append(s.names, fmt.Sprint("w-", i+1))
	}
	s.fleet = fleetOf(t, s.names...)
	s.Bundle = s.bundle(t)
	s.Inventory.ShareBundle, s.PeerTimeout = inventory.ShareAlways, time.Minute
	s.SSH.Logf = func(string, ...any) { s.logged.Add(1) }
	subnet := [2]byte{128 | byte(os.Getpid()), byte(swarms.Add(1))}
	for i, name := range s.names {
		s.Inventory.Hosts[i].Address = netip.AddrFrom4([4]byte{127, subnet[0], subnet[1], byte(1 + i)})
		s.machines[name].put(t, templates.BinDir+"/muster-node", s.content["muster-node"])
		s.machines[name].nodeSum = s.file(t, "muster-node").SHA256
	}
	return s
}

func (s *swarm) bundle(t testing.TB) *bundle.Bundle {
	t.Helper()
	dir := filepath.Join(t.TempDir(), "bundle")
	var artifacts []bundle.Artifact
	for _, name := range []string{"muster-node", "muster-node-arm64", "pause", "runc", "runc-arm64"} {
		var text strings.Builder
		for range 2000 {
			text.WriteString(rand.Text()[:20] + " text")
		}
		s.content[name] = text.String()
		artifacts = append(artifacts, bundle.Artifact{
			Name: name, Version: "1.0.0", Kind: bundle.Binary, Group: bundle.Core, License: "Apache-2.0", Module: "example.org/" + name,
			Files: []bundle.File{bundletest.Put(t, dir, strings.TrimSuffix(name, "-arm64"), s.content[name], 0o755)},
		})
	}
	if err := bundle.Write(dir, artifacts); err != nil {
		t.Fatal(err)
	}
	b, err := bundle.Open(dir)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func (s *swarm) file(t testing.TB, artifact string) bundle.File {
	t.Helper()
	a, err := s.Bundle.Lookup(artifact)
	if err != nil {
		t.Fatal(err)
	}
	return a.Files[0]
}

func (s *swarm) blob(t *testing.T, artifact string) step.Blob {
	t.Helper()
	f := s.file(t, artifact)
	return step.Blob{SHA256: f.SHA256, Size: f.Size, Compressed: f.Blob, Transfer: f.BlobSize}
}

// of returns the name of an artifact for a host's architecture.
func (s *swarm) of(host, artifact string) string {
	if s.machines[host].processor == "aarch64" {
		return artifact + "-arm64"
	}
	return artifact
}

const runcPath = "/opt/muster/bin/runc"

// plan installs runc on hosts, and stages pause.
func (s *swarm) plan(t *testing.T, hosts []string) plan.Plan {
	t.Helper()
	var p plan.Plan
	for _, name := range hosts {
		p.Tasks = append(p.Tasks,
			plan.Task{Host: name, Phase: "runtime", Steps: step.List{step.Install{Path: runcPath, Mode: 0o755, Blob: s.blob(t, s.of(name, "runc"))}}},
			plan.Task{Host: name, Phase: "image", Steps: step.List{step.Staged{Blob: s.blob(t, "pause")}}})
	}
	return p
}

// run executes the plan, which must give each host the right programs.
func (s *swarm) run(t *testing.T, hosts []string) {
	t.Helper()
	if _, err := (&cluster.Cluster{Pool: s.Pool}).Run(t.Context(), s.plan(t, hosts), nil); err != nil {
		t.Fatal(err)
	}
	for _, name := range hosts {
		for _, program := range []string{"runc", "muster-node"} {
			got, err := os.ReadFile(filepath.Join(s.machines[name].root, templates.BinDir, program))
			if string(got) != s.content[s.of(name, program)] {
				t.Errorf("%s has another %s: %v", name, program, err)
			}
		}
	}
}

// bare removes muster-node from hosts, and lets them take it.
func (s *swarm) bare(t testing.TB, hosts []string) {
	t.Helper()
	if _, err := exec.LookPath("curl"); err != nil {
		t.Skip("needs curl")
	}
	for _, name := range hosts {
		m := s.machines[name]
		m.nodeSum, m.path = "", os.Getenv("PATH")
		if err := os.RemoveAll(filepath.Join(m.root, templates.BinDir)); err != nil {
			t.Fatal(err)
		}
	}
}

// ended waits until no host listens or has a file without a name.
func (s *swarm) ended(t *testing.T) {
	t.Helper()
	err := poll.Within(t.Context(), time.Minute, func(string) {}, func(context.Context) (string, error) {
		for _, h := range s.Inventory.Hosts {
			if conn, err := net.Dial("tcp", netip.AddrPortFrom(h.Address, templates.SharePort).String()); err == nil {
				return h.Name + " listens", conn.Close()
			}
		}
		open, err := filepath.Glob("/proc/self/fd/*")
		for _, fd := range open {
			if target, _ := os.Readlink(fd); strings.HasPrefix(target, filepath.Dir(s.machines["cp-1"].root)) && strings.Contains(target, "/opt/") {
				return target + " is open", nil
			}
		}
		return "", err
	})
	if err != nil {
		t.Error(err)
	}
}

func TestFiftyHostsGetTwoCopies(t *testing.T) {
	s := newSwarm(t, 49)
	s.bare(t, s.names)
	var each int64 // what the operator would send by itself
	for i, name := range s.names {
		s.Inventory.Hosts[i].Rack = fmt.Sprint(i % 3)
		if i%5 == 4 {
			s.machines[name].processor = "aarch64"
		}
		each += s.file(t, s.of(name, "muster-node")).Size + s.file(t, s.of(name, "runc")).BlobSize + s.file(t, "pause").BlobSize
	}
	s.run(t, s.names)
	nodes := s.file(t, "muster-node").Size + s.file(t, "muster-node-arm64").Size
	blobs := s.file(t, "runc").BlobSize + s.file(t, "runc-arm64").BlobSize + s.file(t, "pause").BlobSize
	got := s.Transfers()
	if got.Node < nodes || got.Node > 2*nodes || got.Sent-got.Node < blobs || got.Sent-got.Node > 2*blobs || got.Sent+got.Shared != each || got.Faults != nil {
		t.Errorf("%+v; one copy is %d + %d, and all hosts need %d", got, nodes, blobs, each)
	}
	s.ended(t)
	for name, m := range s.machines {
		var files []string
		err := filepath.WalkDir(filepath.Join(m.root, "opt"), func(_ string, d fs.DirEntry, err error) error {
			files = append(files, d.Name())
			return err
		})
		if want := []string{"opt", "muster", "bin", "muster-node", "runc"}; err != nil || !slices.Equal(files, want) {
			t.Errorf("%s has %q: %v", name, files, err)
		}
	}
}

// `muster check` comes before `muster init`, and takes no lock.
func TestCheckSharesMusterNode(t *testing.T) {
	s := newSwarm(t, 8)
	s.Locked = false
	s.bare(t, s.names)
	if err := s.Connect(t.Context(), s.names); err != nil {
		t.Fatal(err)
	}
	if got := s.Transfers(); got.Sent > 2*s.file(t, "muster-node").Size || got.Faults != nil {
		t.Errorf("%+v, want two uploads", got)
	}
}

// Hosts of the running cluster serve the programs that they have installed, unless these were changed.
func TestJoinIsServedByTheCluster(t *testing.T) {
	s := newSwarm(t, 12)
	s.machines["cp-1"].put(t, runcPath, "a secret in its place")
	s.machines["w-1"].put(t, runcPath, s.content["runc"])
	s.bare(t, s.names[2:])
	if err := s.Reach(t.Context(), s.names); err != nil {
		t.Fatal(err)
	}
	s.run(t, s.names[2:])
	if got := s.Transfers(); got.Node != 0 || got.Sent%s.file(t, "pause").BlobSize != 0 || got.Sent > 2*s.file(t, "pause").BlobSize || got.Faults != nil {
		t.Errorf("%+v, want only pause from the operator", got)
	}
}

// intercept makes a host pass calls to do, which may pass them on to its agent.
func (s *swarm) intercept(host string, do func(ctx context.Context, r protocol.Request, w *protocol.Writer, agent protocol.Handler) error) {
	s.machines[host].intercept = do
}

func TestNoHostListensWithoutNeed(t *testing.T) {
	for name, do := range map[string]func(*testing.T, *swarm){
		"switched off": func(t *testing.T, s *swarm) {
			s.Inventory.ShareBundle = inventory.ShareNever
			s.run(t, s.names)
		},
		"small cluster": func(t *testing.T, s *swarm) {
			s.Inventory.ShareBundle = ""
			s.run(t, s.names)
		},
		"plan": func(t *testing.T, s *swarm) {
			s.Locked = false
			if err := s.Connect(t.Context(), s.names); err != nil {
				t.Fatal(err)
			}
			if _, err := (&plan.Runner{Agent: s.Pool.Inspecting, Check: true}).Run(t.Context(), s.plan(t, s.names)); err != nil || s.Sent() != s.Transfers().Node {
				t.Errorf("%+v, %v", s.Transfers(), err)
			}
		},
		"nothing to do": func(t *testing.T, s *swarm) {
			s.Inventory.ShareBundle = inventory.ShareNever
			s.run(t, s.names)
			s.Inventory.ShareBundle = inventory.ShareAlways
			s.run(t, s.names)
		},
		"a backup": func(t *testing.T, s *swarm) {
			const content = "the keys of the CAs"
			sum := fmt.Sprintf("%x", sha256.Sum256([]byte(content)))
			s.Files = func(string) (io.Reader, bool) { return bytes.NewBufferString(content), true }
			var p plan.Plan
			for _, name := range s.names {
				blob := step.Blob{SHA256: sum, Size: int64(len(content)), Compressed: sum, Transfer: int64(len(content))}
				p.Tasks = append(p.Tasks, plan.Task{Host: name, Phase: "restore", Steps: step.List{step.Install{Path: "/etc/key", Mode: 0o600, Blob: blob}}})
			}
			if _, err := (&cluster.Cluster{Pool: s.Pool}).Run(t.Context(), p, nil); err != nil {
				t.Error(err)
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSwarm(t, 3)
			for _, host := range s.names {
				s.intercept(host, func(ctx context.Context, r protocol.Request, w *protocol.Writer, agent protocol.Handler) error {
					if r.Op == protocol.OpShare {
						t.Errorf("%s is asked to listen", host)
					}
					return agent.Handle(ctx, r, w)
				})
			}
			do(t, s)
		})
	}
}
