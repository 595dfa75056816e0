// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/rogpeppe/go-internal/testscript"
	"github.com/spf13/cobra"

	"github.com/muster-project/muster/cmd/internal/cli/session"
	"github.com/muster-project/muster/internal/testutil/sshtest"
)

func TestMain(m *testing.M) {
	cobra.EnableCommandSorting = false // as in Main
	testscript.Main(m, map[string]func(){"muster": func() {
		if os.Getenv("IMPATIENT") != "" {
			session.HealthTimeout = 5 * time.Second
		}
		os.Exit(Main())
	}})
}

// TestScripts runs testdata/script/*.txtar: what a person types, what muster
// answers, and with which exit code.
func TestScripts(t *testing.T) {
	w := world{t}
	testscript.Run(t, testscript.Params{
		Dir: filepath.Join("testdata", "script"),
		Setup: func(e *testscript.Env) error {
			e.Setenv("HOME", e.WorkDir)
			e.Setenv("XDG_CACHE_HOME", filepath.Join(e.WorkDir, "cache"))
			e.Setenv("CLOSED_PORT", closedPort(t))
			e.Values[machine{}] = new(*sshtest.Server)
			e.Values[fleetKey{}] = map[string]*fakeNode{}
			e.Values[windowKey{}] = new(window)
			e.Values[comparedKey{}] = map[string]bool{}
			return nil
		},
		Cmds: map[string]func(*testscript.TestScript, bool, []string){
			"exits":    exits,
			"bundle":   w.bundle,
			"sshd":     w.sshd,
			"openssh":  w.openssh,
			"notasked": notAsked,
			"looked":   looked,
			"envsubst": envsubst,
			"fleet":    w.fleet,

			"copied":     copied,
			"savebackup": saveBackup,
			"node":       fakeNodeCmd,
			"hung":       waitUntilHung,
			"ctrl-c":     ctrlC,
			"window":     w.window,
			"shows":      shows,
			"press":      press,
			"resize":     resize,
			"ends":       ends,
		},
		Condition: func(name string) (bool, error) {
			if name != "openssh" {
				return false, fmt.Errorf("no condition %q", name)
			}
			return sshtest.Lacking() == nil, nil
		},
		RequireExplicitExec: true,
		RequireUniqueNames:  true,
	})
}

// machine is the key of a script's SSH server among its values.
type machine struct{}

// world makes what scripts meet; it ends with the test.
type world struct{ t *testing.T }

// exits CODE PROGRAM ARGS... runs a program and checks its exit code.
func exits(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) < 2 {
		ts.Fatalf("usage: exits CODE PROGRAM ARGS...")
	}
	want, err := strconv.Atoi(args[0])
	ts.Check(err)
	got := 0
	err = ts.Exec(args[1], args[2:]...)
	var exit *exec.ExitError
	if errors.As(err, &exit) {
		got = exit.ExitCode()
	} else {
		ts.Check(err)
	}
	if got != want {
		ts.Fatalf("exit code %d, want %d", got, want)
	}
	keepsReleasedFields(ts, args[1:])
}

// closedPort returns a port of 127.0.0.1 that refuses connections. It stays bound, so that no server of another test gets it.
func closedPort(t *testing.T) string {
	t.Helper()
	fd, err := syscall.Socket(syscall.AF_INET, syscall.SOCK_STREAM, 0)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { syscall.Close(fd) })
	if err := syscall.Bind(fd, &syscall.SockaddrInet4{Addr: [4]byte{127, 0, 0, 1}}); err != nil {
		t.Fatal(err)
	}
	bound, err := syscall.Getsockname(fd)
	address, ok := bound.(*syscall.SockaddrInet4)
	if !ok {
		t.Fatalf("read the port: %v", err)
	}
	return strconv.Itoa(address.Port)
}

// bundle DIR makes a small bundle there.
func (w world) bundle(ts *testscript.TestScript, _ bool, args []string) {
	if len(args) != 1 {
		ts.Fatalf("usage: bundle DIR")
	}
	ts.Check(os.Rename(testBundle(w.t), ts.MkAbs(args[0])))
}

// sshd [shell] starts a machine that lets the key file id in, knows no command and has
// no files, or runs commands as this one does. It sets SSHD_PORT and writes the files id, stranger (a key that is
// not let in), known (its line for known_hosts) and known-other (a line with
// another machine's key for its address).
func (w world) sshd(ts *testscript.TestScript, _ bool, args []string) {
	key := sshtest.NewKey(w.t, ts.MkAbs("id"), "")
	sshtest.NewKey(w.t, ts.MkAbs("stranger"), "")
	config := sshtest.Config{Exec: sshtest.Table(nil)}
	if len(args) > 0 {
		config.Exec = sshtest.Shell("PATH=/usr/sbin:/usr/bin:/sbin:/bin")
	}
	config.Authorized = append(config.Authorized, key.Public)
	server := sshtest.Start(w.t, config)
	other := sshtest.Start(w.t, sshtest.Config{})
	port, otherPort := strconv.Itoa(server.Port()), strconv.Itoa(other.Port())
	lines := map[string]string{
		"known": sshtest.KnownHosts(server), "known-other": strings.ReplaceAll(sshtest.KnownHosts(other), otherPort, port), "empty": "",
	}
	for name, line := range lines {
		ts.Check(os.WriteFile(ts.MkAbs(name), []byte(line), 0o600))
	}
	ts.Setenv("SSHD_PORT", port)
	*ts.Value(machine{}).(**sshtest.Server) = server
}

// openssh starts OpenSSH's own server, where root and ops have a password and no
// key, and ops is not in sudoers. ada is like ops, and her sudo wants the password. It sets SSHD_PORT.
// With the argument fips it has only algorithms that FIPS mode allows.
func (w world) openssh(ts *testscript.TestScript, _ bool, args []string) {
	config := "PermitRootLogin yes\n"
	if len(args) > 0 {
		config += `HostKey /run/ecdsa
HostKeyAlgorithms ecdsa-sha2-nistp256
PubkeyAcceptedAlgorithms ecdsa-sha2-nistp256,rsa-sha2-256,rsa-sha2-512
KexAlgorithms ecdh-sha2-nistp256,diffie-hellman-group16-sha512
Ciphers aes256-gcm@openssh.com,aes256-ctr
`
	}
	key := sshtest.NewKey(w.t, filepath.Join(w.t.TempDir(), "unused"), "")
	server := sshtest.StartOpenSSH(w.t, key, `
user ops 2001 /bin/sh
user ada 2002 /bin/sh
echo 'ada ALL=(ALL) ALL' > /etc/sudoers.d/ada
rm -r /run/root/.ssh /home/ops/.ssh /home/ada/.ssh
printf 'root:top s3cret\nops:top s3cret\nada:top s3cret\n' | chpasswd
ssh-keygen -q -t ecdsa -N '' -f /run/ecdsa
`, config)
	ts.Setenv("SSHD_PORT", strconv.Itoa(server.Port))
}

// notasked checks that the machine of sshd was asked to do nothing.
func notAsked(ts *testscript.TestScript, _ bool, _ []string) {
	if asked := (*ts.Value(machine{}).(**sshtest.Server)).Commands(); len(asked) > 0 {
		ts.Fatalf("the machine was asked for %q", asked)
	}
}

// envsubst FILE puts the script's variables into a file.
func envsubst(ts *testscript.TestScript, _ bool, args []string) {
	for _, name := range args {
		text := os.Expand(ts.ReadFile(name), ts.Getenv)
		ts.Check(os.WriteFile(ts.MkAbs(name), []byte(text), 0o600))
	}
}

// looked checks that the machine of sshd was asked for nothing but what it is
// and what muster-node it has.
func looked(ts *testscript.TestScript, _ bool, _ []string) {
	for _, line := range (*ts.Value(machine{}).(**sshtest.Server)).Commands() {
		if !strings.Contains(line, " muster-sum ") && line != "uname -m" {
			ts.Fatalf("the machine was asked for %q", line)
		}
	}
}

// hung HOST waits until the host hangs.
func waitUntilHung(ts *testscript.TestScript, _ bool, args []string) {
	n := ts.Value(fleetKey{}).(map[string]*fakeNode)[args[0]]
	n.mu.Lock()
	hung := n.hung
	n.mu.Unlock()
	select {
	case <-hung:
	case <-time.After(time.Minute):
		ts.Fatalf("%s was not asked for the step that hangs", args[0])
	}
}

// ctrl-c HOST waits until the host hangs and interrupts the program that runs
// in the background.
func ctrlC(ts *testscript.TestScript, _ bool, args []string) {
	waitUntilHung(ts, false, args)
	for _, cmd := range ts.BackgroundCmds() {
		ts.Check(cmd.Process.Signal(os.Interrupt))
	}
}
