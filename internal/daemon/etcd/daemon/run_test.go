// SPDX-License-Identifier: Apache-2.0

package daemon

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/muster-project/muster/internal/daemon/etcd"
	"github.com/muster-project/muster/internal/daemon/etcd/etcdtest"
	"github.com/muster-project/muster/internal/testutil/notifytest"
)

const patience = time.Minute

type result struct {
	code     int
	out, err string
}

func runIn(args ...string) result {
	var out, errOut bytes.Buffer
	err := run(context.Background(), args, strings.NewReader(""), &out, &errOut)
	code := exitCode(err, &errOut)
	return result{code, out.String(), errOut.String()}
}

func configFile(t *testing.T, c etcd.Config) string {
	t.Helper()
	data, err := c.Render()
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "etcd.yaml")
	if err := os.WriteFile(path, data, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func expectNotice(t *testing.T, conn *net.UnixConn, want string) {
	t.Helper()
	buf := make([]byte, 512)
	if err := conn.SetReadDeadline(time.Now().Add(patience)); err != nil {
		t.Fatal(err)
	}
	n, err := conn.Read(buf)
	if err != nil || !strings.HasPrefix(string(buf[:n]), want) {
		t.Fatalf("systemd was told %q, %v; want %q", buf[:n], err, want)
	}
}

func TestServeHealthMembers(t *testing.T) {
	c := etcdtest.Configs(t, etcdtest.NewCA(t), "m1")[0]
	path := configFile(t, c)
	systemd := notifytest.Listen(t)
	ctx, stop := context.WithCancel(context.Background())
	defer stop()
	done := make(chan error, 1)
	go func() {
		done <- run(ctx, []string{"serve", "--config", path}, strings.NewReader(""), io.Discard, io.Discard)
	}()
	expectNotice(t, systemd, "READY=1")
	expectNotice(t, systemd, "STATUS=serves, with a vote")

	got := runIn("health", "--config", path)
	if got.code != 0 || !strings.Contains(got.out, "m1: healthy, 1 members (0 learners)") {
		t.Errorf("health: %+v", got)
	}
	got = runIn("health", "--config", path, "-o", "json")
	var h etcd.Health
	if err := json.Unmarshal([]byte(got.out), &h); err != nil || got.code != 0 || !h.Healthy || h.APIVersion != etcd.ReportVersion {
		t.Errorf("health -o json: %v, %+v", err, got)
	}
	got = runIn("members", "--config", path)
	if got.code != 0 || !strings.Contains(got.out, "m1       leader") {
		t.Errorf("members: %+v", got)
	}
	var list etcd.MemberList
	got = runIn("members", "--config", path, "-o", "json")
	if err := json.Unmarshal([]byte(got.out), &list); err != nil || len(list.Members) != 1 || list.Members[0].Name != "m1" {
		t.Errorf("members -o json: %v, %+v", err, got)
	}

	for _, test := range []struct {
		args []string
		code int
		want string
	}{
		{[]string{"remove", "m9"}, 0, "nothing to do"},
		{[]string{"remove", "m1"}, 4, "m1 is the only voting member: add another one first"},
		{[]string{"what-if", "remove", "m1"}, 4, "m1 is the only voting member"},
		{[]string{"what-if", "remove", "m1", "-o", "json"}, 4, `"allowed": false`},
		{[]string{"what-if", "recover"}, 0, "m1 is the only member"},
		{[]string{"recover"}, 1, "stop it first"},
		{[]string{"move-leader"}, 0, "nothing to do"},
		{[]string{"move-leader", "m9"}, 1, "no such voting member"},
		{[]string{"move-leader", "m1"}, 0, "nothing to do"},
		{[]string{"defrag"}, 0, "nothing to do"},
		{[]string{"defrag", "--force"}, 0, "defragmented member m1"},
		{[]string{"rejoin", "-o", "json"}, 0, `"done": []`},
	} {
		got := runIn(append(test.args, "--config", path)...)
		if got.code != test.code || !strings.Contains(got.out+got.err, test.want) {
			t.Errorf("%q: %+v, want %d and %q", test.args, got, test.code, test.want)
		}
	}

	stop()
	expectNotice(t, systemd, "STOPPING=1")
	select {
	case err := <-done:
		if err != nil {
			t.Errorf("serve: %v", err)
		}
	case <-time.After(patience):
		t.Fatal("serve did not end")
	}
}

func TestExitCodes(t *testing.T) {
	stopped := configFile(t, etcdtest.Configs(t, etcdtest.NewCA(t), "m1")[0])
	broken := filepath.Join(t.TempDir(), "broken.yaml")
	if err := os.WriteFile(broken, []byte("nme: x\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for name, test := range map[string]struct {
		args []string
		code int
		want string // on stderr
	}{
		"help":            {[]string{"--help"}, 0, ""},
		"no command":      {nil, 2, "want a command"},
		"unknown command": {[]string{"sreve"}, 2, `"sreve"`},
		"unknown flag":    {[]string{"serve", "--unsafe-no-fsync"}, 2, "unsafe-no-fsync"},
		"argument":        {[]string{"serve", "now"}, 2, "takes no arguments"},
		"no name":         {[]string{"remove"}, 2, "takes one argument, NAME"},
		"two names":       {[]string{"move-leader", "a", "b"}, 2, "takes one argument"},
		"what if what":    {[]string{"what-if"}, 2, "want a command (recover, remove)"},
		"unknown output":  {[]string{"health", "-o", "xml"}, 2, `"xml"`},
		"no file":         {[]string{"serve", "--config", "/nonexistent/etcd.yaml"}, 1, "/nonexistent/etcd.yaml"},
		"bad file":        {[]string{"health", "--config", broken}, 1, "nme"},
		"not running":     {[]string{"health", "--config", stopped}, 3, "does not answer"},
		"members of none": {[]string{"members", "--config", stopped}, 1, "ask member m1"},
	} {
		t.Run(name, func(t *testing.T) {
			got := runIn(test.args...)
			if got.code != test.code || !strings.Contains(got.err, test.want) {
				t.Errorf("exit code %d, want %d; stderr: %s", got.code, test.code, got.err)
			}
		})
	}
}
