// SPDX-License-Identifier: Apache-2.0

package sshtest

import (
	"bytes"
	"errors"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"golang.org/x/crypto/ssh"

	"github.com/muster-project/muster/inventory"
)

// Packages are the Debian packages that OpenSSH and its users' shells need.
func Packages() []string { return []string{"fish", "openssh-client", "openssh-server", "sudo", "tcsh"} }

// OpenSSH is Debian's SSH server on loopback. It uses copies of this computer's
// /etc, /home and /run, and a separate home directory for root: no change is
// kept.
type OpenSSH struct {
	Port    int
	HostKey ssh.PublicKey
	pid     int
	log     *logBook
}

// logBook collects the server's log.
type logBook struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (l *logBook) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(b)
}

func (l *logBook) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}

// prepare runs first. Its function user creates a user who can log in with the
// key: user NAME UID SHELL.
const prepare = `set -eu
mount --make-rprivate /
mount -t proc proc /proc
mount -t tmpfs -o mode=755 tmpfs /run
cp -a /etc /run/etc
mount --bind /run/etc /etc
mkdir -p /run/sshd /run/home /run/root
mount --bind /run/home /home
sed -i 's|^root:.*|root:x:0:0:root:/run/root:/bin/bash|' /etc/passwd
chmod 700 /run/root
authorize() {
	mkdir -p "$2/.ssh"
	echo "$KEY" > "$2/.ssh/authorized_keys"
	chmod 700 "$2/.ssh"
	chown -R "$1" "$2"
}
user() {
	echo "$1:x:$2:100::/home/$1:$3" >> /etc/passwd
	echo "$1:*:19000:0:99999:7:::" >> /etc/shadow
	mkdir -p "/home/$1"
	authorize "$2" "/home/$1"
}
authorize 0 /run/root
printf '%s\n' "$HOST_KEY" > /run/host_key
chmod 600 /run/host_key
`

// Lacking returns why this computer cannot run OpenSSH's server, or nil.
func Lacking() error {
	if os.Getuid() != 0 {
		return errors.New("not root: OpenSSH's server with users of its own needs a mount namespace")
	}
	for _, program := range []string{"/usr/sbin/sshd", "/usr/bin/sudo", "/usr/bin/fish", "/usr/bin/tcsh"} {
		if _, err := os.Stat(program); err != nil {
			return fmt.Errorf("no %s: run apt-get install %s", program, strings.Join(Packages(), " "))
		}
	}
	if err := namespaces("true").Run(); err != nil {
		return fmt.Errorf("this computer gives root no mount namespaces: %w", err)
	}
	return nil
}

// StartOpenSSH starts a server that ends with the test. setup is a shell script
// that prepares the machine; config is added to sshd_config. root can log in with
// the key.
func StartOpenSSH(t testing.TB, key Key, setup, config string) *OpenSSH {
	t.Helper()
	if err := Lacking(); err != nil {
		t.Skip(err)
	}
	host := NewKey(t, filepath.Join(t.TempDir(), "host"), "")
	private, err := os.ReadFile(host.Path)
	if err != nil {
		t.Fatal(err)
	}
	env := append(os.Environ(), "KEY="+strings.TrimSpace(string(ssh.MarshalAuthorizedKey(key.Public))), "HOST_KEY="+strings.TrimSpace(string(private)))
	for range 20 { // another program may take the port first
		s := &OpenSSH{HostKey: host.Public, log: &logBook{}}
		if s.start(t, env, setup, config) {
			return s
		}
	}
	t.Fatal("no free port for OpenSSH's server")
	return nil
}

// namespaces returns a command whose processes all end with the first one.
func namespaces(script string) *exec.Cmd {
	cmd := exec.Command("/bin/sh", "-c", script)
	cmd.SysProcAttr = &syscall.SysProcAttr{Cloneflags: syscall.CLONE_NEWNS | syscall.CLONE_NEWPID}
	return cmd
}

var listening = regexp.MustCompile(`Server listening on 127\.0\.0\.1`)

// start reports whether the server got its port.
func (s *OpenSSH) start(t testing.TB, env []string, setup, config string) bool {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s.Port = l.Addr().(*net.TCPAddr).Port
	l.Close()
	config = fmt.Sprintf("ListenAddress 127.0.0.1\nPort %d\nHostKey /run/host_key\nPidFile none\nUseDNS no\n%s\n", s.Port, config)
	cmd := namespaces(prepare + setup + "\nprintf '%s' \"$CONFIG\" > /run/sshd_config\nexec /usr/sbin/sshd -D -e -f /run/sshd_config\n")
	cmd.Env, cmd.Stdout, cmd.Stderr = append(env, "CONFIG="+config), s.log, s.log
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	s.pid = cmd.Process.Pid
	ended := make(chan struct{})
	go func() { _ = cmd.Wait(); close(ended) }()
	stop := func() { _ = cmd.Process.Kill(); <-ended }
	tick := time.NewTicker(10 * time.Millisecond)
	defer tick.Stop()
	for range 6000 { // a minute
		if listening.MatchString(s.log.String()) {
			t.Cleanup(stop)
			return true
		}
		select {
		case <-ended:
			if strings.Contains(s.log.String(), "Address already in use") {
				return false
			}
			t.Fatalf("OpenSSH's server did not start:\n%s", s.log)
		case <-tick.C:
		}
	}
	stop()
	t.Fatalf("OpenSSH's server does not listen:\n%s", s.log)
	return false
}

// Path returns the path on this computer of a file on the machine.
func (s *OpenSSH) Path(name string) string { return fmt.Sprintf("/proc/%d/root%s", s.pid, name) }

// Log returns the server's log so far.
func (s *OpenSSH) Log() string { return s.log.String() }

// KnownHosts returns the server's line for a known_hosts file.
func (s *OpenSSH) KnownHosts() string {
	return fmt.Sprintf("[127.0.0.1]:%d %s", s.Port, ssh.MarshalAuthorizedKey(s.HostKey))
}

// SSH returns an inventory's ssh section for logging in to the server.
func (s *OpenSSH) SSH(user string, key Key, knownHosts string) inventory.SSH {
	return inventory.SSH{
		Host: "127.0.0.1", Port: s.Port, User: user, Keys: []string{key.Path},
		KnownHosts: []string{knownHosts}, FirstContact: inventory.Refuse,
	}
}
