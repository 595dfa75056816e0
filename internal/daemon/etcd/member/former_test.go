// SPDX-License-Identifier: Apache-2.0

//go:build former

package member_test

import (
	"bytes"
	"context"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/muster-project/muster/internal/bundle"
	"github.com/muster-project/muster/internal/bundle/bundletest"
	"github.com/muster-project/muster/internal/daemon/etcd"
	"github.com/muster-project/muster/internal/daemon/etcd/etcdtest"
	"github.com/muster-project/muster/internal/daemon/etcd/member"
)

// These tests run two programs muster-etcd, which `make etcd-versions` builds.
var formerProgram, currentProgram = os.Getenv("MUSTER_TEST_FORMER_ETCD"), os.Getenv("MUSTER_TEST_CURRENT_ETCD")

const formerMinor, currentMinor = "3.6", "3.7"

// process is a member in a process of its own. Of running it has only the configuration.
type process struct {
	*running
	file string
	cmd  *exec.Cmd
	log  bytes.Buffer
}

// formerCluster starts members with the former program.
func formerCluster(t *testing.T, names ...string) (all []*process, members []*running) {
	t.Helper()
	for _, c := range etcdtest.Configs(t, etcdtest.NewCA(t), names...) {
		c.SnapshotCount = 100 // so that each version starts from snapshots of the other
		p := &process{running: &running{t: t, c: c}, file: filepath.Join(t.TempDir(), "etcd.yaml")}
		data, err := c.Render()
		if err := errors.Join(err, os.WriteFile(p.file, data, 0o600)); err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() {
			p.terminate()
			if t.Failed() {
				t.Logf("%s:\n%s", c.Name, p.log.Bytes()[max(0, p.log.Len()-4000):])
			}
		})
		p.serve(formerProgram)
		all, members = append(all, p), append(members, p.running)
	}
	for _, p := range all {
		p.succeeds(formerProgram, "health")
	}
	return all, members
}

func (p *process) serve(program string) {
	p.t.Helper()
	p.cmd = exec.Command(program, "serve", "--config", p.file)
	p.cmd.Stderr = &p.log
	if err := p.cmd.Start(); err != nil {
		p.t.Fatalf("start %q, which `make etcd-versions` builds: %v", program, err)
	}
}

func (p *process) terminate() {
	if p.cmd != nil && p.cmd.Process != nil && p.cmd.ProcessState == nil {
		_ = p.cmd.Process.Signal(syscall.SIGTERM)
		if err := p.cmd.Wait(); err != nil {
			p.t.Errorf("stop %s: %v", p.c.Name, err)
		}
	}
}

// succeeds repeats a command as the steps of a plan do.
func (p *process) succeeds(program string, args ...string) {
	p.t.Helper()
	for end := time.Now().Add(time.Minute); ; time.Sleep(200 * time.Millisecond) {
		out, err := exec.Command(program, append(args, "--config", p.file)...).CombinedOutput()
		if err == nil {
			return
		} else if time.Now().After(end) {
			p.t.Fatalf("%s: %q: %v\n%s", p.c.Name, args, err, out)
		}
	}
}

// change restarts the members in the steps of phases/etcd.Change. Each confirms writes before the next.
func change(program string, members ...*process) {
	for _, p := range members {
		if program == formerProgram {
			p.succeeds(currentProgram, "prepare-downgrade", formerMinor)
		}
		p.terminate()
		p.serve(program)
		p.succeeds(program, "health")
		putKeys(p.t, p.running)
	}
}

// run checks the minor version of all members.
func run(t *testing.T, minor string, members []*running) {
	t.Helper()
	for _, m := range members {
		if h := m.health(); !h.Healthy || !strings.HasPrefix(h.Version, minor+".") {
			t.Errorf("want %s, got %+v", minor, h)
		}
	}
}

func TestFormerVersionAndBackWhileAClientWrites(t *testing.T) {
	all, members := formerCluster(t, "m1", "m2", "m3")
	var writers []writer
	for i := range members {
		writers = append(writers, writeAs(t, members[i], members[i].c.Name))
	}
	c := all[0].c

	// An upgrade that is undone in the middle needs no downgrade of etcd.
	change(currentProgram, all[:2]...)
	change(formerProgram, all[:2]...)
	storage(t, c, formerMinor, false)

	change(currentProgram, all...)
	all[0].succeeds(currentProgram, "complete-upgrade")
	storage(t, c, currentMinor, false)

	// A downgrade that is undone in the middle is cancelled.
	change(formerProgram, all[0])
	storage(t, c, formerMinor, true)
	change(currentProgram, all[0])
	all[0].succeeds(currentProgram, "complete-upgrade")
	storage(t, c, currentMinor, false)
	run(t, currentMinor, members)

	change(formerProgram, all...)
	run(t, formerMinor, members)
	for end := time.Now().Add(time.Minute); time.Now().Before(end); time.Sleep(time.Second) { // etcd ends the downgrade by itself
		if list, err := member.Members(t.Context(), c); err == nil && !list.Members[0].Downgrading && !list.Members[1].Downgrading && !list.Members[2].Downgrading {
			break
		}
	}
	storage(t, c, formerMinor, false)
	for _, w := range writers {
		w.stop()
	}
	for _, w := range writers {
		w.check(t, members)
	}
	if _, err := members[0].client().Put(t.Context(), "key-late", "text"); err != nil { // which sameData counts
		t.Fatal(err)
	}
	sameData(t, members...)
}

func TestFormerVersionOfTheOnlyMember(t *testing.T) {
	all, members := formerCluster(t, "m1")
	w := write(t, members)
	change(currentProgram, all...)
	all[0].succeeds(currentProgram, "complete-upgrade")
	storage(t, all[0].c, currentMinor, false)

	// A former muster has no check of versions. Its program ends on the newer data, and leaves them.
	all[0].terminate()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if out, err := exec.CommandContext(ctx, formerProgram, "serve", "--config", all[0].file).CombinedOutput(); err == nil || !bytes.Contains(out, []byte("is not supported")) {
		t.Errorf("the previous program on newer data: %v\n%s", err, out)
	}
	all[0].serve(currentProgram)
	all[0].succeeds(currentProgram, "health")

	change(formerProgram, all...)
	run(t, formerMinor, members)
	w.check(t, members)
}

func TestFormerProgramIsRecognised(t *testing.T) {
	dir := t.TempDir()
	program, err := os.ReadFile(formerProgram)
	if err := errors.Join(err, bundle.Write(dir, []bundle.Artifact{{
		Name: "muster-etcd", Version: "0.1.0", Kind: bundle.Binary, Group: bundle.Core, License: "Apache-2.0", Module: "example.org/muster",
		Files: []bundle.File{bundletest.Put(t, dir, "muster-etcd", string(program), 0o755)},
	}})); err != nil {
		t.Fatal(err)
	}
	b, err := bundle.Open(dir)
	if err != nil {
		t.Fatal(err)
	}
	if got, err := b.Etcd(); got != etcd.Unreported || err != nil {
		t.Errorf("a bundle with the previous program has etcd %q, %v", got, err)
	}

	// muster recognises the former program by this answer (cluster.Etcd.installed).
	var exit *exec.ExitError
	if err := exec.Command(formerProgram, "version", "-o", "json").Run(); !errors.As(err, &exit) || exit.ExitCode() != 2 {
		t.Errorf("version of the previous program: %v", err)
	}
}

func TestFormerDataAreRestoredAndRecovered(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	all, members := formerCluster(t, "m1", "m2", "m3")
	putKeys(t, members[0])
	populate(t, members[0])
	file, taken := snapshot(t, members...)
	summary, err := member.Verify(ctx, file)
	if err := errors.Join(err, taken.Compare(summary)); err != nil || taken.Version != formerMinor+".0" {
		t.Fatalf("verify %+v: %v", taken, err)
	}
	for _, p := range all {
		p.terminate()
	}
	for i, repair := range []func(etcd.Config) ([]string, error){
		func(c etcd.Config) ([]string, error) { return member.Recover(ctx, c) },
		func(c etcd.Config) ([]string, error) { return member.Restore(ctx, c, file) },
	} {
		c := all[i].c
		if _, err := repair(c); err != nil {
			t.Fatal(err)
		}
		m := start(t, c).waitReady()
		if _, err := member.CompleteUpgrade(ctx, c); err != nil {
			t.Fatal(err)
		}
		again, _ := snapshot(t, m)
		if got, err := member.Verify(ctx, again); err != nil || got.Hash != summary.Hash {
			t.Errorf("%s has %+v, want %+v: %v", c.Name, got, summary, err)
		}
	}
}
