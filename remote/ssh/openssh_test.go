// SPDX-License-Identifier: Apache-2.0

package ssh_test

import (
	"bufio"
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/muster-project/muster/internal/testutil/sshtest"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/remote"
	"github.com/muster-project/muster/remote/ssh"
)

// real is an operator's home directory with a key, and OpenSSH's own server.
type real struct {
	*sshtest.OpenSSH
	home, known string
	key         sshtest.Key
}

func newReal(t *testing.T, setup, config string) *real {
	t.Helper()
	home := t.TempDir()
	r := &real{home: home, known: filepath.Join(home, ".ssh", "known_hosts"), key: sshtest.NewKey(t, filepath.Join(home, "key"), "")}
	r.OpenSSH = sshtest.StartOpenSSH(t, r.key, setup, config)
	r.write(t, "known_hosts", r.KnownHosts())
	return r
}

// write puts a file into the operator's ~/.ssh.
func (r *real) write(t *testing.T, name, text string) {
	t.Helper()
	path := filepath.Join(r.home, ".ssh", name)
	if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(text), 0o600)); err != nil {
		t.Fatal(err)
	}
}

func (r *real) host(user string) inventory.Host {
	return inventory.Host{Name: "w-1", SSH: r.SSH(user, r.key, r.known)}
}

// options are patient: the computer that runs the tests may be busy.
func (r *real) options() ssh.Options {
	return ssh.Options{Home: r.home, ConfigFile: filepath.Join(r.home, ".ssh", "config"), Timeout: 3 * time.Minute}
}

func (r *real) dial(t *testing.T, h inventory.Host) *ssh.Conn {
	t.Helper()
	c, err := ssh.Dial(t.Context(), h, r.options())
	if err != nil {
		t.Fatalf("%v\n%s", err, r.Log())
	}
	t.Cleanup(func() { c.Close() })
	return c
}

// TestLoginShells runs commands and uploads through every kind of shell that
// users have, with start-up files that print.
func TestLoginShells(t *testing.T) {
	r := newReal(t, `
echo 'echo Welcome; echo "muster begins"; echo to stderr >&2' > /run/root/.bashrc
for u in "bashful 2001 /bin/bash" "dashing 2002 /bin/sh" "fishy 2003 /usr/bin/fish" "cshell 2004 /usr/bin/tcsh"; do user $u; done
cp /run/root/.bashrc /home/bashful/.bashrc
mkdir -p /home/fishy/.config/fish
echo 'echo Welcome' > /home/fishy/.config/fish/config.fish
echo 'echo Welcome' > /home/cshell/.tcshrc
echo 'ALL ALL=(ALL) NOPASSWD: ALL' > /etc/sudoers.d/all
`, "")
	words := []string{"printf", "%s\n", "it's", `a\b`, "$HOME", "!x", "*", "two\nlines", "ä", "", "{a,b}", "~", "`id`", `\'`}
	want := strings.Join(words[2:], "\n") + "\n"
	data := content(300 << 10)
	for _, user := range []string{"root", "bashful", "dashing", "fishy", "cshell"} {
		t.Run(user, func(t *testing.T) {
			c := r.dial(t, r.host(user))
			res, err := c.Run(t.Context(), remote.Cmd{Argv: words})
			if err != nil || string(res.Stdout) != want {
				t.Errorf("%v; printed %q, want %q", err, res.Stdout, want)
			}
			if res, err := c.Run(t.Context(), remote.Cmd{Argv: []string{"id", "-u"}}); err != nil || string(res.Stdout) != "0\n" {
				t.Errorf("%v; is user %q, not root", err, res.Stdout)
			}
			dest := "/run/up load/" + user
			if err := c.Upload(t.Context(), dest, 0o640, bytes.NewReader(data), int64(len(data)), sum(data)); err != nil {
				t.Fatal(err)
			}
			checkFile(t, r.Path(dest), data, 0o640)
		})
	}
}

func TestLoginShellsThatRunNothing(t *testing.T) {
	r := newReal(t, `
user closed 2001 /usr/sbin/nologin
user leaving 2002 /bin/bash
echo 'echo "no time"; exit 3' > /home/leaving/.bashrc
echo 'ALL ALL=(ALL) NOPASSWD: ALL' > /etc/sudoers.d/all
sed -i "s|^|command=\"echo 'Please login as the user \\\\\"debian\\\\\" rather than the user \\\\\"root\\\\\".'; exit 142\" |" /run/root/.ssh/authorized_keys
`, "")
	for user, want := range map[string][]string{
		"closed":  {"This account is currently not available", "usermod -s /bin/sh closed"},
		"leaving": {"exit code 3", "no time", "~leaving/.bashrc"},
		"root":    {`Please login as the user`, "debian", "ssh.user"},
	} {
		_, err := r.dial(t, r.host(user)).Run(t.Context(), remote.Cmd{Argv: []string{"id"}})
		var shell *ssh.ShellError
		if !errors.As(err, &shell) {
			t.Errorf("%s: got %v; want a ShellError", user, err)
			continue
		}
		mustContain(t, err.Error(), want...)
	}
}

// TestSudoRefusals has the real sudo refuse in its many ways.
func TestSudoRefusals(t *testing.T) {
	users := []struct {
		name, rule string
		refusal    ssh.Refusal
		remedy     string
	}{
		{"fine", "fine ALL=(ALL) NOPASSWD: ALL\nDefaults:fine use_pty, log_output, secure_path=/nowhere, lecture=always", "", ""},
		{"asked", "asked ALL=(ALL) ALL", ssh.WantsPassword, "NOPASSWD"},
		{"tty", "tty ALL=(ALL) NOPASSWD: ALL\nDefaults:tty requiretty", ssh.WantsTerminal, "Defaults:tty !requiretty"},
		{"nobodys", "", ssh.WantsPassword, "NOPASSWD"}, // sudo asks before it says that the user is unknown to it
		{"some", "some ALL=(ALL) NOPASSWD: /bin/ls", ssh.WantsPassword, "NOPASSWD"},
		{"denied", "denied ALL=(ALL) NOPASSWD: ALL, !/usr/bin/env", ssh.NotAllowed, "NOPASSWD"},
	}
	setup := "rm -f /etc/sudoers.d/*\n"
	for i, u := range users {
		setup += fmt.Sprintf("user %s %d /bin/bash\necho '%s' > /etc/sudoers.d/%s\n", u.name, 2000+i, u.rule, u.name)
	}
	r := newReal(t, setup, "")
	for _, u := range users {
		t.Run(u.name, func(t *testing.T) {
			h := r.host(u.name)
			c, err := ssh.Dial(t.Context(), h, r.options())
			if err != nil {
				t.Fatalf("%v\n%s", err, r.Log())
			}
			defer c.Close()
			res, err := c.Run(t.Context(), remote.Cmd{Argv: []string{"sh", "-c", "id -u; cat"}, Stdin: []byte("in\x00\n")})
			if u.refusal == "" {
				if err != nil || string(res.Stdout) != "0\nin\x00\n" {
					t.Errorf("%v, %q", err, res.Stdout)
				}
				return
			}
			var sudo *ssh.SudoError
			if !errors.As(err, &sudo) || sudo.Refusal != u.refusal {
				t.Fatalf("got %v; want %q", err, u.refusal)
			}
			mustContain(t, err.Error(), u.remedy, u.name)
		})
	}
}

// TestFewSessions has a host that allows fewer sessions on one connection than
// are used at once.
func TestFewSessions(t *testing.T) {
	for _, limit := range []int{1, 3} {
		t.Run(fmt.Sprint(limit), func(t *testing.T) {
			r := newReal(t, "", fmt.Sprintf("MaxSessions %d\n", limit))
			c := r.dial(t, r.host("root"))
			long, err := c.Start(t.Context(), remote.Cmd{Argv: []string{"cat"}}) // as muster-node, for as long as the connection
			if err != nil {
				t.Fatal(err)
			}
			defer long.Close()
			done := make(chan error)
			for i := range 12 {
				go func() {
					res, err := c.Run(t.Context(), remote.Cmd{Argv: []string{"cat"}, Stdin: []byte{byte('a' + i)}})
					if err == nil && string(res.Stdout) != string(rune('a'+i)) {
						err = fmt.Errorf("printed %q", res.Stdout)
					}
					done <- err
				}()
			}
			for range 12 {
				if err := <-done; err != nil {
					t.Error(err)
				}
			}
			for range 5 { // one after the other
				if _, err := c.Run(t.Context(), remote.Cmd{Argv: []string{"true"}}); err != nil {
					t.Error(err)
				}
			}
		})
	}
	t.Run("none", func(t *testing.T) {
		r := newReal(t, "", "MaxSessions 0\n")
		_, err := r.dial(t, r.host("root")).Run(t.Context(), remote.Cmd{Argv: []string{"true"}})
		if err == nil {
			t.Fatal("no error")
		}
		mustContain(t, err.Error(), "MaxSessions")
	})
}

// TestProxyCommandThroughABusyBastion: each `ssh -W` is a login of its own, and the bastion takes two at a time.
func TestProxyCommandThroughABusyBastion(t *testing.T) {
	bastion, hosts := newReal(t, "", "MaxStartups 2:100:2\n"), newReal(t, "", "")
	b := bastion.SSH("root", bastion.key, bastion.known)
	hosts.write(t, "proxy", fmt.Sprintf("ProxyCommand ssh -F none -i %s -o UserKnownHostsFile=%s -p %d -W %%h:%%p root@%s\n", bastion.key.Path, bastion.known, b.Port, b.Host))
	o := hosts.options()
	o.ConfigFile = filepath.Join(filepath.Dir(hosts.known), "proxy")
	var all sync.WaitGroup
	for range 8 {
		all.Go(func() {
			c, err := ssh.Dial(t.Context(), hosts.host("root"), o)
			if err != nil {
				t.Error(err)
				return
			}
			c.Close()
		})
	}
	all.Wait()
	if n := strings.Count(bastion.Log(), "Accepted publickey"); n != 8 {
		t.Errorf("%d logins to the bastion, want 8", n)
	}
}

// TestTwentyHostsBehindOneBastion logs in to all at once, where the bastion
// takes few logins and the hosts, which are one server here, turn most away.
func TestTwentyHostsBehindOneBastion(t *testing.T) {
	bastion := newReal(t, "", "MaxStartups 2:100:2\nMaxSessions 1\n")
	hosts := newReal(t, "", "MaxStartups 5:50:10\n")
	bastion.write(t, "known_hosts", bastion.KnownHosts()+hosts.KnownHosts())
	h := hosts.host("root")
	h.SSH.Keys, h.SSH.KnownHosts = []string{hosts.key.Path}, []string{bastion.known}
	b := bastion.SSH("root", bastion.key, bastion.known)
	h.SSH.Bastion = &b
	run := func() {
		const n = 20
		conns := make(chan *ssh.Conn, n)
		for range n {
			go func() {
				c, err := ssh.Dial(t.Context(), h, bastion.options())
				if err != nil {
					t.Error(err)
				}
				conns <- c
			}()
		}
		var all []*ssh.Conn
		for range n {
			if c := <-conns; c != nil {
				all = append(all, c)
			}
		}
		for _, c := range all {
			if _, err := c.Run(t.Context(), remote.Cmd{Argv: []string{"true"}}); err != nil {
				t.Error(err)
			}
			c.Close()
		}
	}
	run()
	if n := strings.Count(bastion.Log(), "Accepted publickey"); n != 1 {
		t.Errorf("%d logins to the bastion, want 1:\n%s", n, bastion.Log())
	}
	run() // all connections were closed: there is a new one
	if n := strings.Count(bastion.Log(), "Accepted publickey"); n != 2 {
		t.Errorf("%d logins to the bastion, want 2", n)
	}
}

// TestFullDisk says how much there is no room for.
func TestFullDisk(t *testing.T) {
	r := newReal(t, "mkdir /run/opt; mount -t tmpfs -o size=64k tmpfs /run/opt", "")
	data := content(3 << 20)
	err := r.dial(t, r.host("root")).Upload(t.Context(), "/run/opt/bin/f", 0o755, bytes.NewReader(data), int64(len(data)), sum(data))
	if err == nil {
		t.Fatal("no error")
	}
	mustContain(t, err.Error(), "no space left in /run/opt: 3.1 MB needed, 66 kB free")
	if _, err := os.Stat(r.Path("/run/opt/bin/f")); !errors.Is(err, fs.ErrNotExist) {
		t.Errorf("there is a file: %v", err)
	}
}

// TestCancelledCommandsEnd: OpenSSH gives no signals to root's commands, but
// their input ends.
func TestCancelledCommandsEnd(t *testing.T) {
	r := newReal(t, "", "")
	c := r.dial(t, r.host("root"))
	ctx, cancel := context.WithCancel(t.Context())
	s, err := c.Start(ctx, remote.Cmd{Argv: []string{"sh", "-c", "echo up; cat; touch /run/ended"}})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := s.Read(make([]byte, 1)); err != nil {
		t.Fatal(err)
	}
	cancel()
	for range 6000 {
		if _, err := os.Stat(r.Path("/run/ended")); err == nil {
			return
		}
		time.Sleep(10 * time.Millisecond)
	}
	t.Error("the command goes on")
}

// TestInstallKey has machines that know only a password. One file ends with zeros, as after a loss of power.
func TestInstallKey(t *testing.T) {
	for _, pam := range []string{"yes", "no"} {
		t.Run("PAM="+pam, func(t *testing.T) {
			r := newReal(t, `
echo 'echo Welcome' > /run/root/.bashrc
user ops 2001 /usr/bin/fish
rm -r /run/root/.ssh /home/ops/.ssh/authorized_keys
chmod 777 /home/ops
printf 'root:top s3cret\nops:top s3cret\n' | chpasswd
printf 'ssh-rsa AAAA other\0\0' > /home/ops/.ssh/authorized_keys
chown ops /home/ops/.ssh/authorized_keys
`, "PermitRootLogin yes\nUsePAM "+pam+"\n")
			for user, home := range map[string]string{"root": "/run/root", "ops": "/home/ops"} {
				h := r.host(user)
				_, err := ssh.Dial(t.Context(), h, r.options())
				var auth *ssh.AuthError
				if !errors.As(err, &auth) || !auth.TakesPassword() {
					t.Fatalf("got %v; want that a password is taken", err)
				}
				line, made, err := ssh.PublicKey(t.Context(), h, r.options())
				if err != nil || made != "" {
					t.Fatal(line, made, err)
				}
				if err := ssh.InstallKey(t.Context(), h, r.options(), "wrong", line); !errors.As(err, &auth) || !auth.Password {
					t.Errorf("got %v; want that the password was refused", err)
				}
				for range 2 { // the second time changes nothing
					if err := ssh.InstallKey(t.Context(), h, r.options(), "top s3cret", line); err != nil {
						t.Fatalf("%v\n%s", err, r.Log())
					}
				}
				r.dial(t, h)
				text, err := os.ReadFile(r.Path(home + "/.ssh/authorized_keys"))
				if err != nil || strings.Count(string(text), line+"\n") != 1 || strings.Count(string(text), "\n") != strings.Count(string(text), "ssh-") {
					t.Errorf("%v\n%s", err, text)
				}
				for file, want := range map[string]fs.FileMode{"/.ssh": 0o700, "/.ssh/authorized_keys": 0o600} {
					if info, err := os.Stat(r.Path(home + file)); err != nil || info.Mode().Perm() != want {
						t.Errorf("%s: %v, %v; want %v", file, info.Mode(), err, want)
					}
				}
			}
		})
	}
}

func TestPublicKeyIsMade(t *testing.T) {
	home := t.TempDir()
	h := inventory.Host{SSH: inventory.SSH{Host: "127.0.0.1"}}
	o := ssh.Options{Home: home, ConfigFile: "/dev/null"}
	line, made, err := ssh.PublicKey(t.Context(), h, o)
	if err != nil || made != filepath.Join(home, ".ssh", "id_ed25519") {
		t.Fatal(made, err)
	}
	public, err := os.ReadFile(made + ".pub")
	if err != nil || string(public) != line+"\n" {
		t.Errorf("%v: %s", err, public)
	}
	again, made, err := ssh.PublicKey(t.Context(), h, o)
	if err != nil || made != "" || again != line {
		t.Errorf("a second key was made: %q %q %v", again, made, err)
	}
}

// TestTerminal has a terminal of sudo within that of sshd, as Debian configures it.
func TestTerminal(t *testing.T) {
	r := newReal(t, "user ada 2001 /bin/sh\nprintf 'ada ALL=(ALL) NOPASSWD: ALL\\nDefaults use_pty\\n' > /etc/sudoers.d/ada", "")
	for _, user := range []string{"root", "ada"} {
		script := `stty size; while [ "$(stty size)" != "30 100" ]; do sleep 0.1; done; read word; echo "read $word" >&2`
		s, err := r.dial(t, r.host(user)).Start(t.Context(), remote.Cmd{Argv: []string{"sh", "-c", script}, Terminal: remote.Size{Columns: 80, Rows: 24}})
		if err != nil {
			t.Fatal(err)
		}
		out := bufio.NewReader(s)
		if first, err := out.ReadString('\n'); first != "24 80\r\n" {
			t.Fatalf("%s: size %q: %v", user, first, err)
		}
		_, err = io.WriteString(s, "this\r")
		if err := errors.Join(err, s.Resize(remote.Size{Columns: 100, Rows: 30})); err != nil {
			t.Fatal(err)
		}
		rest, err := io.ReadAll(out)
		if err := errors.Join(err, s.Wait()); err != nil || !strings.HasSuffix(string(rest), "read this\r\n") {
			t.Errorf("%s: %q: %v", user, rest, err)
		}
	}
}
