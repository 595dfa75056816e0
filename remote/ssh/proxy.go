// SPDX-License-Identifier: Apache-2.0

package ssh

import (
	"cmp"
	"fmt"
	"net"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"time"
)

// proxied is a command of the operator's that connects to a machine with its
// standard streams: ssh_config(5), ProxyCommand.
type proxied struct {
	net.Conn
	process *exec.Cmd
	stderr  tail
	once    sync.Once
	ended   chan struct{}
}

// startProxy runs a command as OpenSSH does, with a socket for both streams.
func startProxy(command string) (net.Conn, error) {
	pair, err := socketpair()
	if err != nil {
		return nil, fmt.Errorf("run the ProxyCommand: %w", os.NewSyscallError("socketpair", err))
	}
	ours, theirs := os.NewFile(uintptr(pair[0]), "proxy"), os.NewFile(uintptr(pair[1]), "proxy")
	defer ours.Close() // FileConn duplicates it
	defer theirs.Close()
	p := &proxied{ended: make(chan struct{})}
	if p.Conn, err = net.FileConn(ours); err != nil {
		return nil, fmt.Errorf("run the ProxyCommand: %w", err)
	}
	p.process = exec.Command(cmp.Or(os.Getenv("SHELL"), "/bin/sh"), "-c", "exec "+command)
	p.process.Stdin, p.process.Stdout, p.process.Stderr = theirs, theirs, &p.stderr
	p.process.WaitDelay = time.Second // for processes that it leaves running
	if err := p.process.Start(); err != nil {
		p.Conn.Close()
		return nil, fmt.Errorf("run the ProxyCommand %q: %w", command, err)
	}
	go func() {
		defer close(p.ended)
		_ = p.process.Wait() // Read returns its standard error instead
	}()
	return p, nil
}

// socketpair returns two connected sockets that programs do not inherit. macOS has no
// SOCK_CLOEXEC, so no program may be started in between.
func socketpair() (pair [2]int, err error) {
	syscall.ForkLock.RLock()
	defer syscall.ForkLock.RUnlock()
	if pair, err = syscall.Socketpair(syscall.AF_UNIX, syscall.SOCK_STREAM, 0); err == nil {
		syscall.CloseOnExec(pair[0])
		syscall.CloseOnExec(pair[1])
	}
	return pair, err
}

// Close also sends SIGHUP to the command, as OpenSSH does.
func (p *proxied) Close() error {
	err := p.Conn.Close()
	p.once.Do(func() { _ = p.process.Process.Signal(syscall.SIGHUP) }) // it may have ended
	return err
}

// output returns what the command has written to its standard error, after its
// end.
func (p *proxied) output() string {
	select {
	case <-p.ended:
	case <-time.After(time.Second): // it ignores the signal
	}
	return strings.TrimSpace(string(p.stderr.bytes()))
}

// sshFailed is the exit code of ssh after an error of its own.
const sshFailed = 255

// closedBeforeLogin is what ssh prints if its server closes the connection at once, as one with too many logins in
// progress does (MaxStartups).
var closedBeforeLogin = regexp.MustCompile(`kex_exchange_identification|Connection (closed|reset) by `)

// reason returns why the command has ended before the machine sent anything. With `ssh -W`, each host is a login
// to the bastion; with -q, ssh prints no reason.
func (p *proxied) reason() Reason {
	output := p.output()
	select {
	case <-p.ended:
	default:
		return OtherReason
	}
	switch {
	case closedBeforeLogin.MatchString(output):
		return ProxyBusy
	case output == "" && p.process.ProcessState.ExitCode() == sshFailed:
		return Closed
	}
	return OtherReason
}
