// SPDX-License-Identifier: Apache-2.0

package ssh

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"

	xssh "golang.org/x/crypto/ssh"

	"github.com/muster-project/muster/internal/credentials/sshkey"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/remote"
)

// installScript adds a key to the user's authorized_keys, unless it is there, with the
// modes that sshd requires (StrictModes). Its input has the options and the key on the
// first line, and the comment on the second. A loss of power can leave zeros at the end of
// the file, and sshd ignores a key that follows them on the same line.
const installScript = `set -eu
umask 077
cd
IFS= read -r start
IFS= read -r comment
mkdir -p .ssh
touch .ssh/authorized_keys
chmod go-w .
chmod 700 .ssh
chmod 600 .ssh/authorized_keys
if ! grep -aq "^$start" .ssh/authorized_keys; then
	[ -z "$(tail -c 1 .ssh/authorized_keys | tr '\0' 0)" ] || echo >> .ssh/authorized_keys
	printf '%s\n' "$start $comment" >> .ssh/authorized_keys
	sync .ssh/authorized_keys .ssh
fi
if command -v restorecon > /dev/null; then restorecon -R .ssh || true; fi
`

// InstallKey logs in to a host with a password and adds a public key, given as a
// line of authorized_keys. Bastions before the host must accept a key already:
// the password is sent to no other machine.
func InstallKey(ctx context.Context, host inventory.Host, o Options, password, line string) error {
	o = o.withDefaults()
	hops, err := route(ctx, host, o)
	if err != nil {
		return err
	}
	// A machine closes the connection after a few unknown keys.
	last := &hops[len(hops)-1]
	last.password, last.keys, last.agent = password, nil, ""
	c, err := connect(ctx, hops, o)
	if err != nil {
		return err
	}
	defer c.Close()
	return c.authorize(ctx, "", line)
}

// authorize lets the owner of a public key, given as a line of authorized_keys, log in as
// this user, with options such as "restrict ".
func (c *Conn) authorize(ctx context.Context, options, line string) error {
	words := strings.Fields(line)
	if len(words) < 2 {
		return fmt.Errorf("authorize a key on %s: %q is not a public key", c.Address(), line)
	}
	in := options + strings.Join(words[:2], " ") + "\n" + strings.Join(words[2:], " ") + "\n"
	cmd := remote.Cmd{Name: "the installation of the key", Argv: []string{"sh", "-c", installScript}}
	s, err := c.start(ctx, cmd, nil) // as the user who will log in
	if err != nil {
		return err
	}
	_, err = s.collect(cmd, strings.NewReader(in))
	return err
}

// PublicKey returns the key that a login to the host offers first, as a line of
// authorized_keys. If there is none, it creates one without a passphrase, and
// returns the file's name in made.
func PublicKey(ctx context.Context, host inventory.Host, o Options) (line, made string, err error) {
	return publicKey(ctx, host, o, false)
}

// PublicKeyForFIPS is PublicKey for a host that refuses ed25519, as in FIPS mode. The key
// that it creates is ECDSA.
func PublicKeyForFIPS(ctx context.Context, host inventory.Host, o Options) (line, made string, err error) {
	return publicKey(ctx, host, o, true)
}

// isEd25519 reports whether a key is ed25519, also in a certificate or a security key.
func isEd25519(key xssh.PublicKey) bool { return strings.Contains(key.Type(), "ed25519") }

// fipsRemedy is for a host that may be in FIPS mode.
const fipsRemedy = "a host in FIPS mode refuses ed25519 keys: create another with `ssh-keygen -t ecdsa`"

func publicKey(ctx context.Context, host inventory.Host, o Options, fips bool) (line, made string, err error) {
	o = o.withDefaults()
	hops, err := route(ctx, host, o)
	if err != nil {
		return "", "", err
	}
	h := hops[len(hops)-1]
	l, agentConn := prepare(ctx, h, o, func(agent io.ReadWriter) io.ReadWriter { return agent })
	defer agentConn.Close()
	for _, s := range l.signers {
		if _, certified := s.PublicKey().(*xssh.Certificate); !certified && (!fips || !isEd25519(s.PublicKey())) {
			return publicLine(s.PublicKey()), "", nil
		}
	}
	create := sshkey.Create
	if fips {
		create = sshkey.CreateECDSA
	}
	for _, path := range h.keys {
		if _, err := os.Lstat(path); errors.Is(err, fs.ErrNotExist) && (!fips || !strings.HasSuffix(path, "ed25519")) {
			line, err := create(path, comment())
			return line, path, err
		}
	}
	if fips {
		return "", "", errors.New(fipsRemedy + ", name it as ssh.key, and run `muster ssh-setup` again")
	}
	return "", "", l.error(h, errors.New("no key can be used"))
}

func publicLine(key xssh.PublicKey) string {
	return strings.TrimSpace(string(xssh.MarshalAuthorizedKey(key))) + " " + comment()
}

// comment is for readers of authorized_keys.
func comment() string {
	name, _ := os.Hostname()
	return "muster@" + name
}
