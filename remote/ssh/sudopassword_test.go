// SPDX-License-Identifier: Apache-2.0

package ssh_test

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/muster-project/muster/internal/testutil/sshtest"
	"github.com/muster-project/muster/remote"
	"github.com/muster-project/muster/remote/ssh"
)

const password = `top 's3cret' %s ä`

// withPasswords defines `asked NAME UID SHELL [DEFAULTS]`, a user whose sudo wants the
// password. PAM writes a line to /run/failures for each failure that pam_faillock
// would count.
const withPasswords = `
rm -f /etc/sudoers.d/*
asked() {
	user "$1" "$2" "$3"
	printf '%s:%s\n' "$1" "` + password + `" | chpasswd
	echo "$1 ALL=(ALL) ALL" > "/etc/sudoers.d/$1"
	[ -z "${4-}" ] || echo "Defaults:$1 $4" >> "/etc/sudoers.d/$1"
}
install -m 666 /dev/null /run/failures
cat > /etc/pam.d/common-auth <<END
auth [success=2 default=ignore] pam_unix.so nodelay
auth optional pam_exec.so quiet quiet_log log=/run/failures /usr/bin/printenv PAM_USER
auth requisite pam_deny.so
auth required pam_permit.so
END
`

func (r *real) failures(t *testing.T, user string) int {
	t.Helper()
	text, err := os.ReadFile(r.Path("/run/failures"))
	if err != nil {
		t.Fatal(err)
	}
	return strings.Count(string(text), "\n"+user+"\n")
}

func given(t *testing.T, text string) *ssh.SudoPassword {
	t.Helper()
	p, err := ssh.NewSudoPassword(text)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

func (r *real) dialSudo(t *testing.T, user string, p *ssh.SudoPassword, ask func(context.Context, string) ([]byte, error)) *ssh.Conn {
	t.Helper()
	o := r.options()
	o.Sudo, o.Ask = p, ask
	c, err := ssh.Dial(t.Context(), r.host(user), o)
	if err != nil {
		t.Fatalf("%v\n%s", err, r.Log())
	}
	t.Cleanup(func() { c.Close() })
	return c
}

// echo checks that a command runs as root, with exactly its own input and output.
func echo(t *testing.T, c *ssh.Conn) {
	t.Helper()
	res, err := c.Run(t.Context(), remote.Cmd{Argv: []string{"sh", "-c", "id -u; cat; echo own >&2"}, Stdin: []byte("in\x00\n")})
	if err != nil || string(res.Stdout) != "0\nin\x00\n" || !strings.HasSuffix("\n"+string(res.Stderr), "\nown\n") || bytes.Contains(res.Stderr, []byte("muster%")) {
		t.Errorf("%v; output %q, errors %q", err, res.Stdout, res.Stderr)
	}
}

func refusal(t *testing.T, c *ssh.Conn, want ssh.Refusal, texts ...string) {
	t.Helper()
	_, err := c.Run(t.Context(), remote.Cmd{Argv: []string{"true"}})
	var sudo *ssh.SudoError
	if !errors.As(err, &sudo) || sudo.Refusal != want {
		t.Fatalf("got %v; want %q", err, want)
	}
	t.Log(err)
	mustContain(t, err.Error(), texts...)
	if strings.Contains(err.Error(), "s3cret") || strings.Contains(err.Error(), "muster%") {
		t.Errorf("the error has the password or the prompt: %v", err)
	}
}

func TestMemberOfAPoolNeverGetsThePassword(t *testing.T) {
	var offers atomic.Int32
	f := newFixture(t, func(c *sshtest.Config) {
		c.Exec = func(call sshtest.Call) int {
			if strings.Contains(call.Line, "sudo -S") {
				offers.Add(1)
			}
			fmt.Fprintln(call.Stderr, "sudo: a password is required")
			return 1
		}
	})
	o := f.options()
	o.Sudo = given(t, password)
	for pool, want := range map[string]int32{"": 1, "batch": 0} {
		offers.Store(0)
		host := f.host()
		host.SSH.User = "ops"
		host.Pool = pool
		c, err := ssh.Dial(t.Context(), host, o)
		if err != nil {
			t.Fatal(err)
		}
		_, err = c.Run(t.Context(), remote.Cmd{Argv: []string{"true"}})
		c.Close()
		if offers.Load() != want || strings.Contains(fmt.Sprint(err), "members of pools never get the password") != (pool != "") {
			t.Errorf("in pool %q, sudo was run %d times to read the password: %v", pool, offers.Load(), err)
		}
	}
}

func TestSudoPassword(t *testing.T) {
	r := newReal(t, withPasswords+`
asked plain 2001 /bin/sh
asked lectured 2002 /bin/bash 'use_pty, pwfeedback, lecture=always, log_input, log_output, iolog_dir=/run/io, !compress_io'
asked fishy 2003 /usr/bin/fish
asked cshell 2004 /usr/bin/tcsh
asked tracing 2005 /bin/bash
echo 'export LANGUAGE=de LC_ALL=C.UTF-8 SUDO_PROMPT=other; set -x' > /home/tracing/.bashrc
user free 2006 /bin/sh
echo 'free ALL=(ALL) NOPASSWD: ALL' > /etc/sudoers.d/free
`, "")
	var questions atomic.Int32
	ask := func(context.Context, string) ([]byte, error) {
		questions.Add(1)
		return []byte(password), nil
	}
	shared := &ssh.SudoPassword{}
	for _, user := range []string{"root", "free"} {
		c := r.dialSudo(t, user, shared, ask)
		c.AskSudoPassword(t.Context())
		echo(t, c)
	}
	if questions.Load() != 0 {
		t.Error("asked for a password that no host needs")
	}
	data := content(300 << 10)
	var all sync.WaitGroup
	for _, user := range []string{"plain", "plain", "lectured", "fishy", "cshell", "tracing", "free"} {
		c := r.dialSudo(t, user, shared, ask)
		all.Go(func() {
			echo(t, c)
			if err := c.Upload(t.Context(), "/run/up/"+user, 0o640, bytes.NewReader(data), int64(len(data)), sum(data)); err != nil {
				t.Error(err)
			}
		})
	}
	all.Wait()
	c := r.dialSudo(t, "lectured", shared, ask) // as after a reboot
	if res, err := c.Run(t.Context(), remote.Cmd{Argv: []string{"sh", "-c", "echo own >&2; exit 3"}}); !errors.As(err, new(*remote.ExitError)) || string(res.Stderr) != "own\n" {
		t.Errorf("%v; errors %q", err, res.Stderr)
	}
	// The pattern does not match itself in the log of sudo.
	if res, _ := c.Run(t.Context(), remote.Cmd{Argv: []string{"grep", "-rls", "s3cre[t]", "/run/io", "/home"}}); len(res.Stdout) > 0 {
		t.Errorf("the password is in %s", res.Stdout)
	}
	if n := questions.Load(); n != 1 {
		t.Errorf("asked %d times", n)
	}
	if text := fmt.Sprintf("%v %+v %#v", shared, shared, shared); strings.Contains(text, "s3cret") {
		t.Errorf("the password is printed: %s", text)
	}
}

func TestSudoPasswordOnTerminal(t *testing.T) {
	r := newReal(t, withPasswords+"asked ada 2001 /bin/sh use_pty", "")
	cmd := remote.Cmd{Argv: []string{"sh", "-c", `echo up; read word; echo "read $word"`}, Terminal: remote.Size{Columns: 80, Rows: 24}}
	s, err := r.dialSudo(t, "ada", given(t, password), nil).Start(t.Context(), cmd)
	if err != nil {
		t.Fatal(err)
	}
	out := bufio.NewReader(s)
	if first, err := out.ReadString('\n'); strings.TrimSpace(first) != "up" {
		t.Fatalf("%q: %v", first, err)
	}
	_, typed := io.WriteString(s, "this\r")
	rest, err := io.ReadAll(out)
	if err := errors.Join(typed, err, s.Wait()); err != nil || !strings.HasSuffix(string(rest), "read this\r\n") {
		t.Errorf("%q: %v", rest, err)
	}
}

// TestSudoChangesDuringAConnection: sudo stops asking, and a timestamp expires.
func TestSudoChangesDuringAConnection(t *testing.T) {
	r := newReal(t, withPasswords+`
asked ada 2001 /bin/bash
echo 'set -x' > /home/ada/.bashrc
asked cached 2002 /bin/sh timestamp_type=global
printf '%s\n' "`+password+`" | su cached -c 'sudo -S true'
`, "")
	root := r.dial(t, r.host("root"))
	for user, change := range map[string]string{"ada": "echo 'ada ALL=(ALL) NOPASSWD: ALL' > /etc/sudoers.d/ada", "cached": "su cached -c 'sudo -K'"} {
		c := r.dialSudo(t, user, given(t, password), nil)
		echo(t, c)
		if _, err := root.Run(t.Context(), remote.Cmd{Argv: []string{"sh", "-c", change}}); err != nil {
			t.Fatal(err)
		}
		echo(t, c)
	}
}

func TestWrongSudoPassword(t *testing.T) {
	one := newReal(t, withPasswords+"asked ada 2001 /bin/sh\nasked once 2002 /bin/sh passwd_tries=1", "")
	other := newReal(t, withPasswords+"asked ada 2001 /bin/sh\necho ada:another | chpasswd", "")

	wrong := given(t, "wrong s3cret")
	for range 3 {
		refusal(t, one.dialSudo(t, "ada", wrong, nil), ssh.WrongPassword, "faillock --user ada")
	}
	refusal(t, other.dialSudo(t, "ada", wrong, nil), ssh.PasswordNotTried, fmt.Sprint(one.Port, " has refused it"))
	refusal(t, one.dialSudo(t, "once", wrong, nil), ssh.WrongPassword)
	if a, b := one.failures(t, "ada"), other.failures(t, "ada"); a != 1 || b != 0 {
		t.Errorf("%d and %d failures, want 1 and 0", a, b)
	}

	right := given(t, password) // on one of the hosts
	for range 3 {
		echo(t, one.dialSudo(t, "ada", right, nil))
		refusal(t, other.dialSudo(t, "ada", right, nil), ssh.WrongPassword)
	}
	if a, b := one.failures(t, "ada"), other.failures(t, "ada"); a != 1 || b != 1 {
		t.Errorf("%d and %d failures, want 1 and 1", a, b)
	}
}

func TestSudoRefusalsWithPassword(t *testing.T) {
	r := newReal(t, withPasswords+`
asked ada 2001 /bin/sh
asked tty 2002 /bin/sh requiretty
asked stranger 2003 /bin/sh
rm /etc/sudoers.d/stranger
`, "")
	refusal(t, r.dialSudo(t, "stranger", given(t, password), nil), ssh.NotInSudoers, "group sudo or wheel")
	refusal(t, r.dialSudo(t, "ada", &ssh.SudoPassword{}, nil), ssh.WantsPassword, "--sudo-password-file", "MUSTER_SUDO_PASSWORD")
	empty := func(context.Context, string) ([]byte, error) { return nil, nil }
	refusal(t, r.dialSudo(t, "ada", &ssh.SudoPassword{}, empty), ssh.WantsPassword)
	if n := r.failures(t, "ada"); n != 0 {
		t.Errorf("%d failures without a password", n)
	}
	refusal(t, r.dialSudo(t, "tty", given(t, password), nil), ssh.WantsTerminal, "!requiretty")
}

func TestSudoPasswordsThatAreNoLine(t *testing.T) {
	for _, text := range []string{"", "s3cret\nmore", "s3cret\r", "s3cret\x00", strings.Repeat("s3cret", 50)} {
		if _, err := ssh.NewSudoPassword(text); err == nil || strings.Contains(err.Error(), "s3cret") {
			t.Errorf("%q: %v", text, err)
		}
	}
}

// TestAllowCommandWithSudoPassword follows the advice of the error.
func TestAllowCommandWithSudoPassword(t *testing.T) {
	r := newReal(t, withPasswords+"asked ada 2001 /bin/sh", "")
	c := r.dialSudo(t, "ada", given(t, password), nil)
	allow := func() error { return c.AllowCommand(t.Context(), "ssh-ed25519 AAAA other", "/usr/bin/id", "-u") }
	rule := regexp.MustCompile("`(ada ALL=.*)`").FindStringSubmatch(fmt.Sprint(allow()))
	if rule == nil {
		t.Fatalf("no rule in %v", allow())
	}
	if err := errors.Join(os.WriteFile(r.Path("/etc/sudoers.d/muster"), []byte(rule[1]+"\n"), 0o440), allow()); err != nil {
		t.Error(err)
	}
}

// TestUploadOnHardenedHost has umask 077, noexec on /tmp and homes, and few programs.
func TestUploadOnHardenedHost(t *testing.T) {
	r := newReal(t, withPasswords+`
asked ada 2001 /bin/bash 'umask=0077, umask_override'
echo 'umask 077' | tee /home/ada/.bashrc > /run/root/.bashrc
mount -t tmpfs -o noexec tmpfs /tmp
mount -o remount,bind,noexec /home
for p in curl ps pgrep awk find; do [ ! -e /usr/bin/$p ] || mount --bind /dev/null /usr/bin/$p; done
`, "")
	data := content(1 << 10)
	for _, user := range []string{"root", "ada"} {
		top := "/run/opt-" + user
		if err := r.dialSudo(t, user, given(t, password), nil).Upload(t.Context(), top+"/bin/f", 0o755, bytes.NewReader(data), int64(len(data)), sum(data)); err != nil {
			t.Fatal(err)
		}
		for _, name := range []string{top, top + "/bin", top + "/bin/f"} {
			if info, err := os.Stat(r.Path(name)); err != nil || info.Mode().Perm() != 0o755 {
				t.Errorf("%s: %v, %v", name, info, err)
			}
		}
	}
}
