// SPDX-License-Identifier: Apache-2.0

//go:build vm

package scenarios

import (
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/muster-project/muster/e2e/released"
	"github.com/muster-project/muster/internal/lab"
)

// TestReleasedVersion has this muster change, undo, restore and reset what each release has installed and backed up.
//
//verify:release
func TestReleasedVersion(t *testing.T) {
	for _, commit := range released.Commits() {
		t.Run(commit, func(t *testing.T) { continueRelease(t, commit) })
	}
}

func continueRelease(t *testing.T, commit string) {
	s := newServers(t, lab.Spec{Name: "e2e-released", Machines: lab.Standard(1, 1, 0, 1536)})
	s.nameDemo(t)
	old := s.earlier(t, commit)
	old.muster(t, "init")
	old.muster(t, "sample")
	s.kubectl(t, "create", "secret", "generic", "password", "--from-literal=text=secret")
	old.muster(t, "backup", "create", "--to", s.dir)
	before := s.sampleContainers(t)
	s.undoesChangeOf(t, old, "10")
	s.follow(t, "upgrade.md", "Updating muster", func(r *runbook) {
		r.do("muster plan")
		r.do("muster apply --yes")
		contains(r.t, r.ends(0, "muster plan"), "nothing would change")
		s.muster(r.t, "status")
		r.healthy("")
	})
	if diff := difference(before, s.sampleContainers(t)); diff != "" {
		t.Errorf("containers were restarted:\n%s", diff)
	}
	s.unchanged(t)
	s.undoesChangeOf(t, s.user, "20")
	s.answers(t)
	s.kubectl(t, "delete", "secret", "password")
	t.Log(s.muster(t, "restore", s.backupFile(t), "--yes", "--bundle", strings.TrimPrefix(old.env[len(old.env)-1], "MUSTER_BUNDLE=")))
	s.kubectl(t, "get", "secret", "password")
	s.runsAgain(t, time.Minute)
	s.leave(t)
}

// sampleContainers is containers for the namespace default. A new release replaces the pods of CoreDNS (CHANGELOG.md),
// and the test pods of its gate may still be ending.
func (s servers) sampleContainers(t *testing.T) string {
	t.Helper()
	ids := s.on(t, "w-1", `/opt/muster/bin/ctr -n k8s.io containers list --quiet 'labels."io.kubernetes.pod.namespace"==default'`)
	var running strings.Builder
	for line := range strings.Lines(s.containers(t)) {
		if id, _, found := strings.Cut(line, " "); found && strings.Contains(ids, id) {
			running.WriteString(line)
		}
	}
	if n := strings.Count(running.String(), "\n"); n != 4 {
		t.Errorf("%d containers run, want two pods with a sandbox and a container each:\n%s", n, running.String())
	}
	return running.String()
}

func (u *user) undoesChangeOf(t *testing.T, other *user, swappiness string) {
	t.Helper()
	other.muster(t, "apply", "-f", u.fileWith(t, u.file(t)+"sysctl: {vm.swappiness: "+swappiness+"}\n"))
	u.muster(t, "plan") // which replaces the muster-node of another release
	t.Log(u.muster(t, "undo", "--yes"))
	if got := u.on(t, "w-1", "cat /proc/sys/vm/swappiness"); got != "60" {
		t.Errorf("vm.swappiness is %s after the undo", got)
	}
}

// earlier returns the same person with the muster of a commit.
func (u *user) earlier(t *testing.T, commit string) *user {
	t.Helper()
	bundle := "MUSTER_BUNDLE=" + t.TempDir()
	old := *u
	old.source = sourceOf(t, commit)
	old.dir, old.env = programs(t, old.source, bundle), append(u.env, bundle)
	return &old
}

// sourceOf returns a directory with the source tree of a commit.
func sourceOf(t *testing.T, commit string) string {
	t.Helper()
	if exec.Command("git", "cat-file", "-e", commit+"^{commit}").Run() != nil && os.Getenv("CI") == "" {
		t.Skipf("this test builds commit %s: run it in a clone with the whole history", commit)
	}
	source := t.TempDir()
	if out, err := exec.Command("sh", "-c", "git -C ../.. archive "+commit+" | tar -x -C "+source).CombinedOutput(); err != nil {
		t.Fatalf("unpack commit %s: %v\n%s", commit, err, out)
	}
	return source
}
