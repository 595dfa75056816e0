// SPDX-License-Identifier: Apache-2.0

//go:build vm

package scenarios

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"
)

// rolling reboots all hosts by one command, while a client uses a Service with pods on both workers.
func (u *user) rolling(t *testing.T) {
	for _, part := range []struct {
		name string
		run  func(t *testing.T)
	}{
		{"no request fails while all hosts reboot", u.rollingReboot},
		{"a host that fails stops the others", u.rollingFails},
		{"so does one that the command leaves without a kubelet", u.rollingBreaks},
	} {
		if !t.Run(part.name, part.run) {
			t.FailNow()
		}
	}
}

func (u *user) rollingReboot(t *testing.T) {
	const bootID = "cat /proc/sys/kernel/random/boot_id"
	boots := map[string]string{"cp-1": "", "w-1": "", "w-2": ""}
	for m := range boots {
		boots[m] = u.on(t, m, bootID)
	}
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	visited := make(chan string, 1)
	go func() { // by a node that is not rebooted: the control plane is the first
		before, returned := context.WithCancel(ctx)
		go func() {
			defer returned()
			u.awaitBoot(before, "cp-1", boots["cp-1"])
		}()
		visited <- u.visit(before, "10.77.0.21:30080") + u.visit(ctx, "10.77.0.11:30080")
	}()
	r := u.muster(t, "rolling", "--reboot", "--", "touch", "/root/was-here")
	stop()
	t.Log(r)
	if failed := <-visited; failed != "" {
		t.Error(failed)
	}
	if !strings.HasPrefix(r.stdout, "3 hosts done, 3 rebooted") {
		t.Errorf("stdout: %s", r.stdout)
	}
	for m, before := range boots {
		if now := u.on(t, m, "test -e /root/was-here && "+bootID); now == before {
			t.Errorf("%s was not rebooted", m)
		}
	}
	if got := u.cordoned(t); got != "" {
		t.Errorf("cordoned: %s", got)
	}
	u.runsAgain(t, 2*time.Minute)
}

// awaitBoot returns when the Service answers on a machine that was rebooted, or when ctx ends.
func (u *user) awaitBoot(ctx context.Context, machine, before string) {
	ready := fmt.Sprintf("test $(cat /proc/sys/kernel/random/boot_id) != %s && curl -sSf -m 5 http://10.77.0.11:30080/hostname", before)
	for ctx.Err() == nil {
		one, cancel := context.WithTimeout(ctx, slowest*5*time.Second)
		_, err := u.lab.Run(one, machine, ready)
		cancel()
		if err == nil {
			return
		}
		time.Sleep(200 * time.Millisecond)
	}
}

// cordoned returns the names of nodes that take no new pods.
func (u *user) cordoned(t *testing.T) string {
	t.Helper()
	return u.kubectl(t, "get", "nodes", "-o", `jsonpath={.items[?(@.spec.unschedulable==true)].metadata.name}`)
}

func (u *user) rollingFails(t *testing.T) {
	r := u.run(t, "muster", "", "rolling", "w-1", "w-2", "--", "sh", "-c", "echo here; exit 7")
	if r.code != 5 || !strings.Contains(r.stderr, "w-1 | here\n") || !strings.Contains(r.stderr, "exit code 7") || !strings.Contains(r.stderr, "muster maintenance w-1 off") {
		t.Errorf("%s", r)
	}
	if got := u.cordoned(t); got != "w-1" {
		t.Errorf("cordoned: %q, want w-1", got)
	}
	u.muster(t, "maintenance", "w-1", "off")
	if got := u.cordoned(t); got != "" {
		t.Errorf("cordoned: %s", got)
	}
}

// rollingBreaks runs a command that succeeds. The Node stays Ready for longer than a turn takes.
func (u *user) rollingBreaks(t *testing.T) {
	t.Log(u.run(t, "muster", "not active: kubelet.service", "rolling", "--no-drain", "w-1", "w-2", "--", "systemctl", "stop", "kubelet"))
	if got := u.on(t, "w-2", "systemctl is-active kubelet || true"); got != "active" {
		t.Errorf("the kubelet of the next host is %s", got)
	}
	u.on(t, "w-1", "systemctl start kubelet")
	u.runsAgain(t, time.Minute)
}
