// SPDX-License-Identifier: Apache-2.0

package member_test

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"syscall"
	"testing"
	"time"

	"github.com/muster-project/muster/internal/daemon/etcd"
	"github.com/muster-project/muster/internal/daemon/etcd/etcdtest"
	"github.com/muster-project/muster/internal/daemon/etcd/member"
)

// cluster starts members and waits for them.
func cluster(t *testing.T, ca etcdtest.CA, names ...string) []*running {
	t.Helper()
	var all []*running
	for _, c := range etcdtest.Configs(t, ca, names...) {
		all = append(all, start(t, c))
	}
	for _, m := range all {
		m.waitReady()
	}
	return all
}

func configs(all []*running) []etcd.Config {
	var out []etcd.Config
	for _, m := range all {
		out = append(out, m.c)
	}
	return out
}

// voters waits until these members, and no others, answer and have a vote.
func voters(t *testing.T, c etcd.Config, names ...string) etcd.MemberList {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	for {
		list, err := member.Members(ctx, c)
		var got []string
		for _, m := range list.Members {
			if m.Healthy && !m.Learner {
				got = append(got, m.Name)
			}
		}
		if err == nil && slices.Equal(got, names) && len(list.Members) == len(names) {
			return list
		}
		if ctx.Err() != nil {
			t.Fatalf("want voting members %v: %v, %+v", names, err, list.Members)
		}
		time.Sleep(100 * time.Millisecond)
	}
}

// existing is the configuration of a member after its cluster was formed.
func existing(c etcd.Config) etcd.Config {
	c.InitialState = etcd.Existing
	return c
}

func TestANewMemberJoinsAClusterThatRuns(t *testing.T) {
	t.Parallel()
	ca := etcdtest.NewCA(t)
	all := cluster(t, ca, "m1")
	// Its file says that the cluster is to be formed: but it runs.
	c := etcdtest.Joining(t, ca, configs(all), "m2")
	c.InitialState = etcd.New
	start(t, c).waitReady()
	voters(t, all[0].c, "m1", "m2")
}

// An installation that was cut left one member, which waits for the others.
func TestAClusterIsFormedToTheEnd(t *testing.T) {
	t.Parallel()
	all := etcdtest.Configs(t, etcdtest.NewCA(t), "m1", "m2", "m3")
	first := start(t, all[0])
	second := start(t, existing(all[1])) // by the second run, there was a member
	first.waitReady()
	second.waitReady()
	start(t, existing(all[2])).waitReady()
	voters(t, all[0], "m1", "m2", "m3")
}

func TestAHostWithANewNameAndTheOldAddress(t *testing.T) {
	t.Parallel()
	ca := etcdtest.NewCA(t)
	all := cluster(t, ca, "m1", "m2", "m3")
	all[2].stopNow()
	c := existing(all[2].c)
	c.Name, c.DataDir = "m4", t.TempDir()
	c.InitialCluster = append([]etcd.Peer{{Name: "m4", URL: c.AdvertisePeerURLs[0]}}, c.InitialCluster[:2]...)
	start(t, c).waitReady()
	voters(t, all[0].c, "m1", "m2", "m4")
}

// The process that is killed is this test's own program, see TestMain.
const (
	envConfig = "MUSTER_TEST_ETCD_CONFIG"
	envKillAt = "MUSTER_TEST_ETCD_KILL_AT"
)

func TestMain(m *testing.M) {
	if file := os.Getenv(envConfig); file != "" {
		serveUntil(file, os.Getenv(envKillAt))
	}
	os.Exit(m.Run())
}

type silent struct{}

func (silent) Ready()        {}
func (silent) Status(string) {}

// serveUntil runs the member and kills this process at the point.
func serveUntil(file, point string) {
	c, err := etcd.Load(file)
	if err == nil {
		err = member.ServeThrough(context.Background(), c, silent{}, func(at string) {
			if at == point {
				_ = syscall.Kill(os.Getpid(), syscall.SIGKILL)
				select {}
			}
		})
	}
	fmt.Fprintln(os.Stderr, "not killed:", err)
	os.Exit(1)
}

// killedAt runs the member in a process of its own, which is killed at the point.
func killedAt(t *testing.T, c etcd.Config, point string) {
	t.Helper()
	cmd := startProcess(t, c, point)
	if err := cmd.Wait(); cmd.ProcessState == nil || cmd.ProcessState.ExitCode() != -1 || t.Context().Err() != nil {
		t.Fatalf("killed at %q: %v\n%s", point, err, cmd.Stdout)
	}
}

// startProcess runs the member in a process of its own, which ends with the test.
func startProcess(t *testing.T, c etcd.Config, killAt string) *exec.Cmd {
	t.Helper()
	data, err := c.Render()
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), "etcd.yaml")
	if err := os.WriteFile(file, data, 0o600); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	cmd := exec.CommandContext(ctx, os.Args[0])
	cmd.Env = append(os.Environ(), envConfig+"="+file, envKillAt+"="+killAt)
	var out bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &out
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { // before its files are deleted
		cancel()
		_ = cmd.Wait() // it was killed
	})
	return cmd
}

// Each point leaves something else behind.
func TestKilledWhileItJoins(t *testing.T) {
	t.Parallel()
	for _, point := range []string{"after add", "started", "ready to learn", "promoted"} {
		t.Run(point, func(t *testing.T) {
			t.Parallel()
			ca := etcdtest.NewCA(t)
			all := cluster(t, ca, "m1")
			c := etcdtest.Joining(t, ca, configs(all), "m2")
			killedAt(t, c, point)
			start(t, c).waitReady()
			voters(t, c, "m1", "m2")
		})
	}
}

func TestKilledWhileItReplacesItself(t *testing.T) {
	t.Parallel()
	all := cluster(t, etcdtest.NewCA(t), "m1", "m2", "m3")
	c := existing(all[2].c)
	for _, point := range []string{"after setting aside", "after remove"} {
		all[2].stopNow()
		damageLog(t, c.DataDir)
		killedAt(t, c, point)
		all[2] = start(t, c).waitReady()
		voters(t, c, "m1", "m2", "m3")
	}
}

// damageLog overwrites the beginning of a member's log.
func damageLog(t *testing.T, dir string) {
	t.Helper()
	overwrite(t, one(t, filepath.Join(dir, "member/wal/*.wal")), 64, 4096)
}

// one gives the first file of a pattern.
func one(t *testing.T, pattern string) string {
	t.Helper()
	files, err := filepath.Glob(pattern)
	if err != nil || len(files) == 0 {
		t.Fatalf("%s: %v", pattern, err)
	}
	return files[0]
}

func overwrite(t *testing.T, file string, from int64, bytes int) {
	t.Helper()
	f, err := os.OpenFile(file, os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	junk := make([]byte, bytes)
	for i := range junk {
		junk[i] = 0xa5
	}
	if _, err := f.WriteAt(junk, from); err != nil {
		t.Fatal(err)
	}
}
