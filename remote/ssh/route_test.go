// SPDX-License-Identifier: Apache-2.0

package ssh_test

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"strings"
	"testing"
	"time"

	xssh "golang.org/x/crypto/ssh"
	"golang.org/x/crypto/ssh/knownhosts"

	"github.com/muster-project/muster/internal/testutil/needtest"
	"github.com/muster-project/muster/internal/testutil/sshtest"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/remote"
	"github.com/muster-project/muster/remote/ssh"
)

// chain is two bastions before the fixture's server, all known.
func (f *fixture) chain(t *testing.T) (outer, inner *sshtest.Server, h inventory.Host) {
	t.Helper()
	bastion := sshtest.Config{Authorized: []xssh.PublicKey{f.key.Public}}
	outer, inner = sshtest.Start(t, bastion), sshtest.Start(t, bastion)
	f.knows(t, sshtest.KnownHosts(f.server, outer, inner))
	h = f.host()
	first, second := outer.SSH(f.key, f.known), inner.SSH(f.key, f.known)
	second.Bastion = &first
	h.SSH.Bastion = &second
	return outer, inner, h
}

func TestBastionChain(t *testing.T) {
	f := newFixture(t, nil)
	_, _, h := f.chain(t)
	c, err := ssh.Dial(t.Context(), h, f.options())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	data := content(1 << 20)
	dest := filepath.Join(t.TempDir(), "f")
	if err := c.Upload(t.Context(), dest, 0o755, bytes.NewReader(data), int64(len(data)), sum(data)); err != nil {
		t.Fatal(err)
	}
	checkFile(t, dest, data, 0o755)
}

func TestBastionFaultsNameTheHop(t *testing.T) {
	f := newFixture(t, nil)
	outer, inner, h := f.chain(t)
	t.Run("unknown key", func(t *testing.T) {
		f.knows(t, sshtest.KnownHosts(f.server, outer))
		var unknown *ssh.HostKeyUnknownError
		if err := f.try(t, h, f.options()); !errors.As(err, &unknown) || unknown.Address != inner.Addr {
			t.Errorf("got %v; want the unknown key of %s", err, inner.Addr)
		}
		f.knows(t, sshtest.KnownHosts(f.server, outer, inner))
	})
	t.Run("changed key of the host", func(t *testing.T) {
		f.knows(t, sshtest.KnownHosts(inner, outer)+knownhosts.Line([]string{f.server.Addr}, sshtest.NewSigner(t).PublicKey())+"\n")
		var changed *ssh.HostKeyChangedError
		if err := f.try(t, h, f.options()); !errors.As(err, &changed) || changed.Address != f.server.Addr {
			t.Errorf("got %v; want the changed key of %s", err, f.server.Addr)
		}
		f.knows(t, sshtest.KnownHosts(f.server, outer, inner))
	})
	t.Run("host down", func(t *testing.T) {
		down := h
		down.SSH.Port = 1
		var un *ssh.UnreachableError
		if err := f.try(t, down, f.options()); !errors.As(err, &un) || un.Hop || un.Bastion != inner.Addr || un.Reason != ssh.Refused {
			t.Errorf("got %v; want refused through %s", err, inner.Addr)
		}
	})
	t.Run("bastion down", func(t *testing.T) {
		inner.Close()
		var un *ssh.UnreachableError
		err := f.try(t, h, f.options())
		if !errors.As(err, &un) || !un.Hop || un.Address != inner.Addr || un.Bastion != outer.Addr {
			t.Fatalf("got %v; want bastion %s", err, inner.Addr)
		}
		mustContain(t, err.Error(), "bastion "+inner.Addr+" through bastion "+outer.Addr)
	})
	t.Run("forwarding forbidden", func(t *testing.T) {
		closed := sshtest.Start(t, sshtest.Config{Authorized: []xssh.PublicKey{f.key.Public}, NoForward: true})
		f.knows(t, sshtest.KnownHosts(f.server, closed))
		h := f.host()
		b := closed.SSH(f.key, f.known)
		h.SSH.Bastion = &b
		var un *ssh.UnreachableError
		if err := f.try(t, h, f.options()); !errors.As(err, &un) || un.Reason != ssh.NoForward {
			t.Errorf("got %v; want that forwarding is forbidden", err)
		}
	})
}

func TestBastionThatDies(t *testing.T) {
	f := newFixture(t, nil)
	outer, _, h := f.chain(t)
	c, err := ssh.Dial(t.Context(), h, f.options())
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	outer.Cut()
	var lost *ssh.LostError
	data := content(8 << 20)
	err = c.Upload(t.Context(), filepath.Join(t.TempDir(), "f"), 0o755, bytes.NewReader(data), int64(len(data)), sum(data))
	if !errors.As(err, &lost) {
		t.Errorf("got %v; want a LostError", err)
	}
}

// TestClientConfiguration fills in from ~/.ssh/config what the inventory leaves
// open, and nothing else.
func TestClientConfiguration(t *testing.T) {
	needtest.Program(t, "ssh")
	f := newFixture(t, nil)
	outer, inner, _ := f.chain(t)
	config := fmt.Sprintf(`
Host m1
	HostName 127.0.0.1
	Port %d
	IdentityFile %%d/key
	ProxyJump in,out
Host in out
	HostName 127.0.0.1
	IdentityFile ~/key
Host in
	Port %d
Host out
	Port %d
Host loop
	ProxyJump loop
Host proxied
	ProxyCommand nc %%h %%p
Host *
	User nobody
`, f.server.Port(), inner.Port(), outer.Port())
	if err := os.WriteFile(filepath.Join(f.home, ".ssh", "config"), []byte(config), 0o600); err != nil {
		t.Fatal(err)
	}
	open := func(alias string) inventory.Host {
		return inventory.Host{Name: alias, SSH: inventory.SSH{Host: alias, User: "root", FirstContact: inventory.Refuse}}
	}
	if err := f.try(t, open("m1"), f.options()); err != nil {
		t.Fatal(err)
	}
	// The inventory's word counts more.
	h := open("m1")
	h.SSH.Port = 1
	if err := f.try(t, h, f.options()); err == nil {
		t.Error("the configuration overruled the inventory's port")
	}
	for alias, want := range map[string]string{"loop": "jumphost loop", "proxied": "ProxyCommand"} {
		err := f.try(t, open(alias), f.options())
		if err == nil {
			t.Fatalf("%s: no error", alias)
		}
		mustContain(t, err.Error(), want, alias)
	}
	h = open("m1")
	h.SSH.User = ""
	c, err := ssh.Dial(t.Context(), h, f.options())
	if err != nil {
		t.Fatal(err)
	}
	c.Close()
}

func TestClientConfigurationWithErrors(t *testing.T) {
	needtest.Program(t, "ssh")
	f := newFixture(t, nil)
	f.config(t, "Host m1\n\tPort many\n")
	err := f.try(t, inventory.Host{SSH: inventory.SSH{Host: "m1"}}, f.options())
	if err == nil {
		t.Fatal("no error")
	}
	mustContain(t, err.Error(), filepath.Join(f.home, ".ssh", "config")+" line 2", "Bad port 'many'")
}

// config writes the operator's ~/.ssh/config.
func (f *fixture) config(t *testing.T, text string) {
	t.Helper()
	if err := os.WriteFile(filepath.Join(f.home, ".ssh", "config"), []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

// TestConditionsOfTheConfiguration has what OpenSSH alone can judge, and what
// does not concern the host.
func TestConditionsOfTheConfiguration(t *testing.T) {
	needtest.Program(t, "ssh")
	path := fakeSudo(t, "exit 1")
	f := newFixture(t, func(c *sshtest.Config) { c.Exec = sshtest.Shell(path) })
	reach := fmt.Sprintf("HostName 127.0.0.1\n\tPort %d\n\tIdentityFile ~/key\n", f.server.Port())
	if err := os.WriteFile(filepath.Join(f.home, ".ssh", "more"), []byte("Host m1\n\t"+reach), 0o600); err != nil {
		t.Fatal(err)
	}
	current, err := user.Current()
	if err != nil {
		t.Fatal(err)
	}
	host := inventory.Host{SSH: inventory.SSH{Host: "m1", FirstContact: inventory.Refuse}}
	for _, text := range []string{
		"Match host m1 exec \"true\"\n\t" + reach,
		"Match exec \"test %n = m1\"\n\t" + reach,
		"Match user " + current.Username + "\n\t" + reach,
		"Host m1\n\tHostName 127.0.0.1\nMatch final host 127.0.0.1\n\tUser ops\n\t" + reach,
		"Match originalhost m? localuser *\n\t" + reach,
		"Include more\n",
		"Include ~/.ssh/mor*\n",
		"Match host m1 exec \"false\"\n\tProxyJump nowhere.invalid\nMatch exec false\n\tPort 1\nMatch user other\n\tHostName 127.0.0.2\n" +
			"Host w-?\n\tProxyCommand false\nHost *\n\t" + reach,
	} {
		f.config(t, text)
		c, err := ssh.Dial(t.Context(), host, f.options())
		if err != nil {
			t.Errorf("%s\n%v", text, err)
			continue
		}
		_, err = c.Run(t.Context(), remote.Cmd{Argv: []string{"true"}})
		if wants := strings.Contains(text, "User ops"); wants != (err != nil) { // ops finds no sudo
			t.Errorf("%s\nlogged in as another user: %v", text, err)
		}
		c.Close()
	}
}

// TestInventoryOverridesBastion: "bastion: none" is an answer too.
func TestInventoryOverridesBastion(t *testing.T) {
	needtest.Program(t, "ssh")
	f := newFixture(t, nil)
	h := f.host()
	h.SSH.Direct = true
	for _, text := range []string{"ProxyJump nowhere.invalid\n", "ProxyCommand false\n"} {
		f.config(t, text)
		if err := f.try(t, h, f.options()); err != nil {
			t.Errorf("%s: %v", text, err)
		}
		if err := f.try(t, f.host(), f.options()); err == nil {
			t.Errorf("%s: not heeded where the inventory says nothing", text)
		}
	}
}

func TestProxyCommand(t *testing.T) {
	needtest.Program(t, "ssh")
	bash, err := exec.LookPath("bash")
	if err != nil {
		t.Skip("no bash on this machine, whose redirections stand for a ProxyCommand")
	}
	f := newFixture(t, nil)
	f.config(t, "ProxyCommand "+bash+" -c 'exec 3<>/dev/tcp/%h/%p; cat <&3 & cat >&3; kill $!'\n")
	if err := f.try(t, f.host(), f.options()); err != nil {
		t.Error(err)
	}
	f.config(t, "ProxyCommand echo no ticket for %r >&2\n")
	err = f.try(t, f.host(), f.options())
	if err == nil {
		t.Fatal("no error")
	}
	mustContain(t, err.Error(), "the ProxyCommand ended: no ticket for root")
	for i, prints := range []string{"", "Connection closed by 192.0.2.1 port 22"} { // as ssh with -q, and without
		f.config(t, fmt.Sprintf("ProxyCommand %s -c 'if mkdir %s/%d 2>&-; then printf \"%s\" >&2; exit 255; fi; exec 3<>/dev/tcp/%%h/%%p; cat <&3 & cat >&3; kill $!'\n", bash, f.home, i, prints))
		if err := f.try(t, f.host(), f.options()); err != nil {
			t.Errorf("a bastion that is busy once: %v", err)
		}
	}
}

// TestFilesOfTheConfiguration: known hosts and agents are where it says.
func TestFilesOfTheConfiguration(t *testing.T) {
	needtest.Program(t, "ssh")
	f := newFixture(t, nil)
	line := sshtest.KnownHosts(f.server)
	_, key, _ := strings.Cut(line, " ")
	f.knows(t, "a line that no program understands\n")
	for name, text := range map[string]string{"known_hosts2": line, "mine": "# none\n", "all": line, "alias": "racks " + key} {
		if err := os.WriteFile(filepath.Join(f.home, ".ssh", name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	h := f.host()
	h.SSH.KnownHosts, h.SSH.Keys, h.SSH.Agent = nil, nil, true
	agent := startAgent(t, f.key)
	t.Setenv("OTHER_AGENT", agent)
	all := "IdentityAgent " + agent + "\nGlobalKnownHostsFile " + filepath.Join(f.home, ".ssh", "all") + "\n"
	for what, text := range map[string]string{
		"known_hosts2":         "IdentityAgent " + agent,
		"GlobalKnownHostsFile": all + "UserKnownHostsFile ~/.ssh/mine",
		"UserKnownHostsFile":   "IdentityAgent $OTHER_AGENT\nUserKnownHostsFile ~/.ssh/mine ~/.ssh/all",
		"HostKeyAlias":         "IdentityAgent " + agent + "\nUserKnownHostsFile ~/.ssh/alias\nHostKeyAlias racks",
	} {
		f.config(t, text)
		if err := f.try(t, h, f.options()); err != nil {
			t.Errorf("%s: %v", what, err)
		}
	}
	h.SSH.KnownHosts = []string{filepath.Join(f.home, ".ssh", "mine")}
	f.config(t, all)
	if err := f.try(t, h, f.options()); err != nil {
		t.Errorf("the inventory's own file keeps those of the whole computer out: %v", err)
	}
}

func TestAlgorithmsOfTheConfiguration(t *testing.T) {
	needtest.Program(t, "ssh")
	f := newFixture(t, func(c *sshtest.Config) { c.Ciphers = []string{xssh.InsecureCipherTripleDESCBC} })
	if err := f.try(t, f.host(), f.options()); err == nil {
		t.Fatal("took an old cipher unasked")
	}
	f.config(t, "Ciphers +3des-cbc\n")
	if err := f.try(t, f.host(), f.options()); err != nil {
		t.Errorf("refused what the operator permits: %v", err)
	}
	f.config(t, "Ciphers aes256-ctr\n")
	var un *ssh.UnreachableError
	if err := f.try(t, f.host(), f.options()); !errors.As(err, &un) || un.Reason != ssh.TooOld {
		t.Errorf("got %v; want no algorithm in common", err)
	}
}

// TestWithoutOpenSSHsClient: what cannot be understood is not applied.
func TestWithoutOpenSSHsClient(t *testing.T) {
	f := newFixture(t, nil)
	f.config(t, "ProxyJump nowhere.invalid\n")
	t.Setenv("PATH", t.TempDir())
	var log strings.Builder
	o := f.options()
	o.Logf = func(format string, args ...any) { fmt.Fprintf(&log, format, args...) }
	if err := f.try(t, f.host(), o); err != nil {
		t.Error(err)
	}
	mustContain(t, log.String(), ".ssh/config is not applied", "openssh-client")
}

// TestConnectTimeout logs in to a slow server, for which Options.Timeout is too short.
func TestConnectTimeout(t *testing.T) {
	needtest.Program(t, "ssh")
	f := newFixture(t, nil)
	f.server.Break(sshtest.Faults{Delay: 20 * time.Millisecond})
	o := f.options()
	o.Timeout = 10 * time.Millisecond
	f.config(t, "Host other\n\tConnectTimeout 5m\n")
	err := f.try(t, f.host(), o)
	if un, ok := errors.AsType[*ssh.UnreachableError](err); !ok || un.Reason != ssh.Timeout {
		t.Fatalf("got %v; want a timeout", err)
	}
	mustContain(t, err.Error(), "ConnectTimeout")

	f.config(t, "Host 127.0.0.1\n\tConnectTimeout 5m\n")
	if err := f.try(t, f.host(), o); err != nil {
		t.Errorf("with ConnectTimeout: %v", err)
	}
}

// TestShortConnectTimeout checks that ConnectTimeout never lowers the limit.
func TestShortConnectTimeout(t *testing.T) {
	f := newFixture(t, nil)
	f.server.Freeze()
	f.config(t, "ConnectTimeout 1\n")
	o := f.options()
	o.Timeout = 1100 * time.Millisecond
	err := f.try(t, f.host(), o)
	if err == nil {
		t.Fatal("no error")
	}
	mustContain(t, err.Error(), "after 1.1s")
}
