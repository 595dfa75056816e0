// SPDX-License-Identifier: Apache-2.0

package vip

import (
	"bytes"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/vishvananda/netlink"
	"golang.org/x/sys/unix"

	"github.com/muster-project/muster/internal/testutil/netnstest"
)

// network is machines on one switch, each a network namespace.
type network struct {
	t testing.TB
	netnstest.Switch
	machines map[string]*machine
}

type machine struct {
	netnstest.Machine
	procs map[string]*process
}

// process is a program of a machine: this test's, started again.
type process struct {
	*exec.Cmd
	log *output
}

// output is a buffer for two goroutines.
type output struct {
	lock sync.Mutex
	text bytes.Buffer
}

func (o *output) Write(p []byte) (int, error) {
	o.lock.Lock()
	defer o.lock.Unlock()
	return o.text.Write(p)
}

func (o *output) String() string {
	o.lock.Lock()
	defer o.lock.Unlock()
	return o.text.String()
}

func newNetwork(t testing.TB, names ...string) *network {
	t.Helper()
	between, machines := netnstest.NewSwitch(t, names...)
	n := &network{t: t, Switch: between, machines: map[string]*machine{}}
	for _, m := range machines {
		n.machines[m.Name] = &machine{m, map[string]*process{}}
	}
	return n
}

// start starts a program on a machine; see TestMain.
func (n *network) start(name, program string, env ...string) {
	n.t.Helper()
	m, p := n.machines[name], &process{Cmd: exec.Command("/proc/self/exe"), log: &output{}}
	p.Env = append(append(os.Environ(), programVariable+"="+program, "NAME="+name), env...)
	p.Stdout, p.Stderr = p.log, p.log
	if program == "vip" { // as muster-vip.service runs it
		const nobody = 65534
		p.SysProcAttr = &syscall.SysProcAttr{Credential: &syscall.Credential{Uid: nobody, Gid: nobody}, AmbientCaps: []uintptr{unix.CAP_NET_ADMIN, unix.CAP_NET_RAW}}
	}
	n.must(netnstest.In(m.NsHandle, p.Start))
	m.procs[program] = p
	n.t.Cleanup(func() {
		_ = p.Process.Kill() // it may have been killed by the test
		_ = p.Wait()
		if n.t.Failed() || testing.Verbose() {
			n.t.Logf("%s on %s:\n%s", program, name, p.log)
		}
	})
}

func (n *network) signal(name string, s os.Signal, programs ...string) {
	n.t.Helper()
	for _, program := range programs {
		n.must(n.machines[name].procs[program].Process.Signal(s))
	}
}

// holders are the machines whose kernel has an address.
func (n *network) holders(a netip.Addr) (all []string) {
	n.t.Helper()
	for name, m := range n.machines {
		n.must(netnstest.In(m.NsHandle, func() error {
			have, err := list()
			if slices.ContainsFunc(have, func(x netlink.Addr) bool { return addressOf(x) == a }) {
				all = append(all, name)
			}
			return err
		}))
	}
	slices.Sort(all)
	return all
}

// ask connects from a machine and returns the name of the one that answers.
func (n *network) ask(from string, to netip.Addr) (answer string) {
	_ = netnstest.In(n.machines[from].NsHandle, func() error { // no answer is one too
		conn, err := net.DialTimeout("tcp", netip.AddrPortFrom(to, namePort).String(), 200*time.Millisecond)
		if err != nil {
			return err
		}
		defer conn.Close()
		if err := conn.SetDeadline(time.Now().Add(200 * time.Millisecond)); err != nil {
			return err
		}
		buffer := make([]byte, 64)
		length, err := conn.Read(buffer)
		answer = strings.TrimSpace(string(buffer[:length]))
		return err
	})
	return answer
}

// until waits for a condition and returns how long it took.
func (n *network) until(what string, condition func() bool) time.Duration {
	n.t.Helper()
	start := time.Now()
	for !condition() {
		if time.Since(start) > time.Minute {
			n.t.Fatalf("after a minute: not %s", what)
		}
		time.Sleep(20 * time.Millisecond)
	}
	return time.Since(start)
}

func (n *network) must(err error) {
	n.t.Helper()
	if err != nil {
		n.t.Fatal(err)
	}
}
