// SPDX-License-Identifier: Apache-2.0

package pod_test

import (
	"bytes"
	"context"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/muster-project/muster/internal/health/diagnose/pod"
	"github.com/muster-project/muster/internal/step/steptest"
	"github.com/muster-project/muster/internal/testutil/needtest"
)

// running is a host with a pod of one process, which has a network of its own with a loopback.
func running(t *testing.T) *steptest.World {
	t.Helper()
	needtest.Root(t)
	child := exec.CommandContext(t.Context(), "sleep", "60")
	child.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNET}
	if err := child.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = child.Process.Kill(); _ = child.Wait() })
	w, pid := steptest.New(t), strconv.Itoa(child.Process.Pid)
	w.Write("/proc/"+pid+"/cgroup", 0o444, "0::/kubepods.slice/kubepods-besteffort-pod0cd1_2.slice/a.scope\n")
	link := w.Host.Path("/proc/" + pid + "/ns/net")
	if err := os.MkdirAll(filepath.Dir(link), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.Symlink("/proc/"+pid+"/ns/net", link); err != nil {
		t.Fatal(err)
	}
	up := make(chan error)
	go func() { up <- loopback(link) }() // whose thread stays in the namespace
	if err := <-up; err != nil {
		t.Fatal(err)
	}
	return w
}

func TestInside(t *testing.T) {
	w := running(t)
	var links []net.Interface
	if err := pod.Inside(w.Host, "0cd1-2", func() (err error) { links, err = net.Interfaces(); return err }); err != nil || len(links) != 1 || links[0].Name != "lo" {
		t.Errorf("the pod's interfaces: %v, %v", links, err)
	}
	conn, err := pod.Dialer(w.Host, "0cd1-2")(t.Context(), "tcp", "192.0.2.1:80")
	if err == nil || !strings.Contains(err.Error(), "network is unreachable") {
		t.Errorf("a connection from a network with nothing but a loopback: %v, %v", conn, err)
	}
	if err := pod.Inside(w.Host, "0cd1-3", func() error { return nil }); err == nil || !strings.Contains(err.Error(), "no process of the pod") {
		t.Errorf("a pod of another host: %v", err)
	}
}

// shared is a buffer that is written and read at the same time.
type shared struct {
	mu   sync.Mutex
	data []byte
}

func (s *shared) Write(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.data = append(s.data, p...)
	return len(p), nil
}

func (s *shared) has(text string) int {
	s.mu.Lock()
	defer s.mu.Unlock()
	return bytes.Count(s.data, []byte(text))
}

func TestCapture(t *testing.T) {
	w := running(t)
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	var out shared
	ended := make(chan error)
	go func() { ended <- pod.Inside(w.Host, "0cd1-2", func() error { return pod.Capture(ctx, &out) }) }()
	for out.has("\xd4\xc3\xb2\xa1\x02\x00\x04\x00") == 0 && ctx.Err() == nil { // the socket is open
		time.Sleep(10 * time.Millisecond)
	}
	err := pod.Inside(w.Host, "0cd1-2", func() error {
		conn, err := net.Dial("udp", "127.0.0.1:9")
		if err != nil {
			return err
		}
		defer conn.Close()
		_, err = conn.Write([]byte("once through the loopback"))
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	for out.has("once through") == 0 && ctx.Err() == nil {
		time.Sleep(10 * time.Millisecond)
	}
	cancel()
	if err := <-ended; err != nil {
		t.Error(err)
	}
	if n := out.has("once through"); n != 1 && n != 2 { // the refusal by ICMP has it too
		t.Errorf("the packet was captured %d times", n)
	}
}
