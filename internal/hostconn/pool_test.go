// SPDX-License-Identifier: Apache-2.0

package hostconn_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/muster-project/muster/internal/agent"
	"github.com/muster-project/muster/internal/agent/facts"
	"github.com/muster-project/muster/internal/agent/protocol"
	"github.com/muster-project/muster/internal/hostconn"
	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/internal/pki/encryption"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/certstep"
	"github.com/muster-project/muster/phases"
	"github.com/muster-project/muster/remote"
)

// apply has steps done on a host and returns what became of each.
func (f *fleet) apply(t *testing.T, host string, steps ...step.Step) []step.State {
	t.Helper()
	c, err := f.Host(t.Context(), host)
	if err != nil {
		t.Fatal(err)
	}
	var states []step.State
	err = c.Apply(t.Context(), steps, false, func(e step.Event) {
		if e.State == step.Failed {
			t.Errorf("%s: %s: %s", host, e.Text, e.Cause)
		}
		if e.State != step.Started && e.State != step.Waiting {
			states = append(states, e.State)
		}
	})
	if err != nil {
		t.Fatalf("%s: %v", host, err)
	}
	return states
}

func authority() certstep.Authority {
	return certstep.Authority{CA: pki.Kubernetes, CertPath: phases.PKI(pki.Kubernetes.CertFile()), KeyPath: phases.PKI(pki.Kubernetes.KeyFile())}
}

func (f *fleet) install(t *testing.T) step.Install {
	t.Helper()
	a, err := f.Bundle.Lookup("runc")
	if err != nil {
		t.Fatal(err)
	}
	blob := a.Files[0]
	return step.Install{Path: "/opt/muster/bin/runc", Mode: 0o755, Blob: step.Blob{
		SHA256: blob.SHA256, Size: blob.Size, Compressed: blob.Blob, Transfer: blob.BlobSize,
	}}
}

// A worker gets a certificate that the control-plane host signed, and a
// program of the bundle; the second time everything is right.
func TestHostsGetWhatTheirStepsNeed(t *testing.T) {
	f := newFleet(t)
	f.apply(t, "cp-1", authority())
	steps := []step.Step{
		certstep.Trust{CA: pki.Kubernetes, Path: phases.PKI(pki.Kubernetes.CertFile())}, phases.Cluster{}.Leaf(pki.Proxier("w-1"), ""), f.install(t),
	}
	if got := f.apply(t, "w-1", steps...); !slices.Equal(got, []step.State{step.Changed, step.Changed, step.Changed}) {
		t.Errorf("first time: %v", got)
	}
	sent := f.Sent()
	if sent != f.install(t).Blob.Transfer {
		t.Errorf("%d bytes sent, want those of one blob, %d", sent, f.install(t).Blob.Transfer)
	}
	if got := f.apply(t, "w-1", steps...); !slices.Equal(got, []step.State{step.Unchanged, step.Unchanged, step.Unchanged}) {
		t.Errorf("second time: %v", got)
	}
	if f.Sent() != sent {
		t.Errorf("%d bytes sent for nothing", f.Sent()-sent)
	}
	if asked := f.machines["w-2"].Commands(); len(asked) != 0 {
		t.Errorf("w-2 was asked for %q", asked)
	}
}

// A host that lies gains nothing: what it may ask for is what its own steps
// are about.
func TestHostsGetNothingElse(t *testing.T) {
	f := newFleet(t)
	f.apply(t, "cp-1", authority())
	own := pki.Proxier("w-1")
	f.apply(t, "w-1", certstep.Trust{CA: pki.Kubernetes, Path: phases.PKI(pki.Kubernetes.CertFile())}, phases.Cluster{}.Leaf(own, ""))
	f.apply(t, "w-2", f.install(t))
	liar := agent.Upstream{Session: <-f.machines["w-1"].sessions}

	wider := own
	wider.DNSNames = []string{"kubernetes.default"}
	wider.Usages = append(slices.Clone(own.Usages), pki.ServerAuth)
	masters := own
	masters.Organization = []string{pki.GroupMasters}
	longer := own
	longer.Validity *= 10
	for what, r := range map[string]pki.Request{
		"another's": pki.Proxier("w-2"), "the admin's": pki.SuperAdmin(), "more names": wider, "more rights": masters, "a longer life": longer,
	} {
		if cert, err := sign(t, liar, r); err == nil || cert != nil || !strings.Contains(err.Error(), "w-1 requests a certificate that none of its steps needs") {
			t.Errorf("%s certificate: %v", what, err)
		}
	}
	if _, err := liar.Blob(t.Context(), f.install(t).Blob.Compressed); err == nil || !strings.Contains(err.Error(), "w-1 requests blob") {
		t.Errorf("a blob that another host has a step for: %v", err)
	}
	if key, err := liar.SharedKey(t.Context(), pki.Kubernetes); err == nil || key != nil || !strings.Contains(err.Error(), "w-1 requests the key of kubernetes") {
		t.Errorf("a CA's key: %v", err)
	}
	if key, err := liar.EncryptionKey(t.Context(), "20261222-000000"); err == nil || key != nil || !strings.Contains(err.Error(), `w-1 requests the key "20261222-000000" for Secrets`) {
		t.Errorf("a key for Secrets: %v", err)
	}
	if _, err := liar.Blob(t.Context(), "../../index.json"); err == nil {
		t.Error("a path was taken for a blob")
	}
	if _, err := protocol.Call[protocol.Ack](t.Context(), liar.Session, protocol.Request{Op: protocol.OpApply}); err == nil {
		t.Error("a host told the operator to reset")
	}
	if calls := f.machines["cp-1"].api.calls; len(calls) != 0 {
		t.Errorf("the API was asked: %v", calls)
	}
}

// A key for Secrets is created on one host, and copied from there.
func TestEncryptionKeysAreTheSame(t *testing.T) {
	f := newFleet(t)
	const name = "20261222-000000"
	f.apply(t, "cp-1", certstep.EncryptionKeys{Keys: []string{name}, New: name})
	f.apply(t, "w-1", certstep.EncryptionKeys{Keys: []string{name}})
	var files []string
	for _, host := range []string{"cp-1", "w-1"} {
		data, err := os.ReadFile(filepath.Join(f.machines[host].root, encryption.Path))
		if err != nil {
			t.Fatal(err)
		}
		files = append(files, string(data))
	}
	if keys, err := encryption.Parse([]byte(files[0])); err != nil || files[0] != files[1] || keys[0].Name != name {
		t.Errorf("%v, same: %t", err, files[0] == files[1])
	}
}

// `muster plan` only looks: a host that lies gets nothing meanwhile, not even
// what `muster apply` would give it.
func TestCheckGrantsNothing(t *testing.T) {
	f := newFleet(t)
	f.apply(t, "cp-1", authority())
	c, err := f.Host(t.Context(), "w-1")
	if err != nil {
		t.Fatal(err)
	}
	install, own := f.install(t), []pki.Request{pki.Proxier("w-1"), pki.Kubelet("w-1")}
	steps := step.List{phases.Cluster{}.Leaf(own[0], ""), certstep.Identity{Request: own[1], Server: phases.AnyServer()}, install}
	if err := c.Apply(t.Context(), steps, true, func(step.Event) {}); err != nil {
		t.Fatal(err)
	}
	liar := agent.Upstream{Session: <-f.machines["w-1"].sessions}
	for _, r := range own {
		if cert, err := sign(t, liar, r); err == nil || cert != nil || !strings.Contains(err.Error(), "w-1 requests a certificate that none of its steps needs") {
			t.Errorf("%s: signed %q, %v", r.Name, cert, err)
		}
	}
	if _, err := liar.Blob(t.Context(), install.Blob.Compressed); err == nil {
		t.Error("a blob was sent to a host that was only looked at")
	}
}

// The right to be a node is for one name: that of the host.
func TestNodeOfOtherHost(t *testing.T) {
	f := newFleet(t)
	f.apply(t, "cp-1", authority())
	f.apply(t, "w-1", certstep.Trust{CA: pki.Kubernetes, Path: phases.PKI(pki.Kubernetes.CertFile())},
		certstep.Identity{Request: pki.Kubelet("w-1"), Server: phases.AnyServer(), CAPath: phases.PKI(pki.Kubernetes.CertFile()), Config: "/etc/kubernetes/kubelet.conf"})
	liar := agent.Upstream{Session: <-f.machines["w-1"].sessions}
	for _, r := range []pki.Request{pki.Kubelet("w-2"), pki.Kubelet("cp-1"), pki.Flannel("w-2")} {
		if cert, err := sign(t, liar, r); err == nil || cert != nil {
			t.Errorf("w-1 became %s", r.CommonName)
		}
	}
}

// sign asks for a certificate with a new key, as steps do.
func sign(t *testing.T, from agent.Upstream, r pki.Request) ([]byte, error) {
	t.Helper()
	key, err := pki.NewKey()
	if err != nil {
		t.Fatal(err)
	}
	csr, err := pki.CSR(key, r)
	if err != nil {
		t.Fatal(err)
	}
	return from.Sign(t.Context(), r, csr)
}

// However many ask for a host, it is entered once.
func TestOneConnectionPerHost(t *testing.T) {
	f := newFleet(t)
	var all sync.WaitGroup
	for range 20 {
		all.Go(func() {
			if _, err := f.Host(t.Context(), "w-1"); err != nil {
				t.Error(err)
			}
		})
	}
	all.Wait()
	if asked := f.machines["w-1"].Commands(); len(asked) != 1 {
		t.Errorf("ran %q, want one command that compares muster-node and starts it", asked)
	}
}

func TestOneHostAtATime(t *testing.T) {
	f := newFleet(t)
	f.AtOnce = 1
	if err := f.Connect(t.Context(), []string{"cp-1", "w-1", "w-2"}); err != nil {
		t.Error(err)
	}
}

// The wait for other hosts does not count in the deadline of a host.
func TestLinkAllLeavesNoWait(t *testing.T) {
	f := newFleet(t)
	f.AtOnce = 1
	f.LinkAll(t.Context(), []string{"cp-1", "unknown", "w-1"})
	for _, name := range []string{"cp-1", "w-1"} {
		f.machines[name].Close() // a login would fail now
		if _, err := f.Link(t.Context(), name); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

// Two operators: the second is told who is at work.
func TestLock(t *testing.T) {
	f := newFleet(t)
	if _, err := f.Host(t.Context(), "w-1"); err != nil {
		t.Fatal(err)
	}
	second := f.another(t, f.Inventory, f.Bundle)
	if _, err := second.Host(t.Context(), "w-1"); err == nil || !strings.Contains(err.Error(), "locked by "+hostconn.Name()) {
		t.Errorf("a second operator: %v", err)
	}
	looking := f.another(t, f.Inventory, f.Bundle)
	looking.Locked = false
	if _, err := looking.Host(t.Context(), "w-1"); err != nil {
		t.Errorf("one who only looks: %v", err)
	}
}

func TestOtherVersion(t *testing.T) {
	f := newFleet(t)
	f.machines["w-1"].handler = handler(func(_ protocol.Request, w *protocol.Writer) error {
		return w.Value(protocol.Hello{Protocol: protocol.Version + 1})
	})
	if _, err := f.Host(t.Context(), "w-1"); err == nil || !strings.Contains(err.Error(), "use the bundle of this release of muster") {
		t.Errorf("%v", err)
	}
}

// A host with another muster-node gets ours before anything is started. This
// one takes no files, so it stays at that.
func TestOtherNodeIsReplaced(t *testing.T) {
	f := newFleet(t)
	f.machines["w-1"].nodeSum = strings.Repeat("0", 64)
	_, err := f.Host(t.Context(), "w-1")
	if err == nil || !strings.Contains(err.Error(), "install muster-node: ") {
		t.Errorf("%v", err)
	}
	if asked := f.machines["w-1"].Commands(); slices.ContainsFunc(asked, func(line string) bool { return strings.HasSuffix(line, " serve") }) {
		t.Errorf("the other one was started: %q", asked)
	}
}

// A muster-node that ends at once says why.
func TestNodeThatEnds(t *testing.T) {
	f := newFleet(t)
	f.machines["w-1"].complaint = "muster-node: exec format error"
	_, err := f.Host(t.Context(), "w-1")
	var exit *remote.ExitError
	if !errors.As(err, &exit) || exit.Code != 1 || !strings.Contains(err.Error(), "start muster-node: ") || !strings.Contains(err.Error(), "exec format error") {
		t.Errorf("%v", err)
	}
}

// On a hardened host no program can be executed in /opt.
func TestNodeThatMayNotStart(t *testing.T) {
	f := newFleet(t)
	f.machines["w-1"].complaint, f.machines["w-1"].code = "Permission denied", 126
	if _, err := f.Host(t.Context(), "w-1"); err == nil || !strings.Contains(err.Error(), "check whether /opt/muster/bin is on a file system that is mounted with noexec") {
		t.Errorf("%v", err)
	}
}

func TestRun(t *testing.T) {
	f := newFleet(t)
	out, err := f.Run(t.Context(), "w-1", "systemctl", "is-active", "etcd.service")
	var exit *remote.ExitError
	if string(out) != "inactive\n" || !errors.As(err, &exit) || exit.Code != 3 {
		t.Errorf("%q, %v", out, err)
	}
	if asked := f.machines["w-1"].Commands(); len(asked) != 1 {
		t.Errorf("asked for more: %q", asked)
	}
}

func TestUnknownHost(t *testing.T) {
	f := newFleet(t)
	if _, err := f.Host(t.Context(), "w-9"); err == nil || !strings.Contains(err.Error(), "no host w-9") {
		t.Errorf("%v", err)
	}
}

// BenchmarkThousandHosts asks a thousand hosts for facts, login included. Both
// ends of every connection are in this process.
func BenchmarkThousandHosts(b *testing.B) {
	names := []string{"cp-1"}
	for i := 1; i < 1000; i++ {
		names = append(names, fmt.Sprintf("w-%d", i))
	}
	f := fleetOf(b, names...)
	for _, m := range f.machines {
		m.sessions = make(chan *protocol.Session, 1000)
		m.handler = handler(func(r protocol.Request, w *protocol.Writer) error {
			if r.Op == protocol.OpFacts {
				return w.Value(facts.Facts{Hostname: "here", Time: time.Now()})
			}
			return w.Value(protocol.Hello{Protocol: protocol.Version})
		})
	}
	for b.Loop() {
		o := f.another(b, f.Inventory, f.Bundle)
		if found, err := o.Facts(b.Context(), names); err != nil || len(found) != len(names) {
			b.Fatalf("%d hosts answered: %v", len(found), err)
		}
		if err := o.Close(); err != nil {
			b.Fatal(err)
		}
	}
}

// A guest leaves hosts as they are, also those that have another muster-node or
// none.
func TestGuestUploadsNothing(t *testing.T) {
	for sum, want := range map[string]error{strings.Repeat("0", 64): hostconn.ErrOtherRelease, "": hostconn.ErrNotInstalled} {
		f := newFleet(t)
		f.Guest = true
		f.machines["w-1"].nodeSum = sum
		if _, err := f.StartPod(t.Context(), "w-1", ""); !errors.Is(err, want) {
			t.Errorf("sum %q: %v", sum, err)
		}
		if f.Sent() != 0 {
			t.Errorf("sum %q: %d bytes sent", sum, f.Sent())
		}
	}
}
