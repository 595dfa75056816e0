// SPDX-License-Identifier: Apache-2.0

package ssh

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"slices"
	"sync"
	"syscall"

	xssh "golang.org/x/crypto/ssh"
	"golang.org/x/crypto/ssh/agent"
)

// login is one attempt to log in to a machine: the keys to offer, in order, and
// the result of each.
type login struct {
	mu       sync.Mutex
	attempts []*Attempt
	signers  []xssh.Signer
	allowed  []string // methods that the machine accepts
	begun    bool     // the machine answered a request to log in
	locked   string   // a key file that the machine would accept if it had no passphrase
	password string   // tried after the keys; empty if there is none
}

// prepare collects the keys. Configured keys come first, because a machine closes
// the connection after a few wrong ones (MaxAuthTries). The SSH agent is used through wrap.
func prepare(ctx context.Context, h hop, o Options, wrap func(io.ReadWriter) io.ReadWriter) (*login, io.Closer) {
	l := &login{password: h.password}
	keys, conn := l.agentKeys(ctx, h, o.Cache, wrap)
	if h.named {
		l.files(h, keys, o.Ask != nil)
		l.agent(h, keys)
	} else {
		l.agent(h, keys)
		l.files(h, keys, o.Ask != nil)
	}
	return l, conn
}

// agentKeys lists the agent's keys. The connection must stay open while they are
// used.
func (l *login) agentKeys(ctx context.Context, h hop, cache *Cache, wrap func(io.ReadWriter) io.ReadWriter) ([]xssh.Signer, io.Closer) {
	if h.agent == "" {
		return nil, io.NopCloser(nil)
	}
	if cache.isSilent(h.agent) {
		l.note("agent", "is not used: it has not answered for another host")
		return nil, io.NopCloser(nil)
	}
	var d net.Dialer
	conn, err := d.DialContext(ctx, "unix", h.agent)
	if err != nil {
		l.note("agent", fmt.Sprintf("cannot be used: %v", err))
		return nil, io.NopCloser(nil)
	}
	stop := context.AfterFunc(ctx, func() { conn.Close() }) // an agent may wait for its user
	keys, err := agent.NewClient(wrap(conn)).Signers()
	if err != nil {
		l.note("agent", fmt.Sprintf("cannot be used: %v", err))
	}
	return keys, closer(func() error { stop(); return conn.Close() })
}

type closer func() error

func (c closer) Close() error { return c() }

// agent offers the agent's keys, except those that are files too. It offers none
// if the configuration allows only those.
func (l *login) agent(h hop, keys []xssh.Signer) {
	if h.onlyKeys {
		return
	}
	for _, k := range keys {
		if !l.has(k.PublicKey()) {
			l.offer("agent key "+xssh.FingerprintSHA256(k.PublicKey()), k)
		}
	}
}

// files offers the keys in files. A key with a passphrase is offered if the
// passphrase can be asked for.
func (l *login) files(h hop, agentKeys []xssh.Signer, ask bool) {
	for _, path := range h.keys {
		what := "key " + path
		data, err := os.ReadFile(path)
		if errors.Is(err, fs.ErrNotExist) && !h.named {
			continue // a default name, which need not exist
		}
		if err != nil {
			l.closed(what, path, nil, agentKeys, "cannot be read: "+cause(err))
			continue
		}
		signer, err := xssh.ParsePrivateKey(data)
		var locked *xssh.PassphraseMissingError
		private := err == nil || errors.As(err, &locked)
		switch {
		case private && exposed(path):
			l.closed(what, path, nil, agentKeys, fmt.Sprintf("other users can read it, so it is not used (run `chmod 600 %s`)", path))
		case locked != nil:
			l.open(what, path, locked.PublicKey, agentKeys, ask, h)
		case err != nil:
			why := fmt.Sprintf("is not a private key: %v", err)
			public, _, _, _, err := xssh.ParseAuthorizedKey(data)
			if err == nil {
				why = "is a public key, and the agent does not have its private key"
			}
			l.closed(what, path, public, agentKeys, why)
		default:
			l.certified(what, path, signer, h.certificates)
		}
	}
}

// exposed applies OpenSSH's rule for the mode of private keys.
func exposed(path string) bool {
	info, err := os.Stat(path)
	if err != nil {
		return false
	}
	owner, ok := info.Sys().(*syscall.Stat_t)
	return ok && int(owner.Uid) == os.Getuid() && info.Mode().Perm()&0o077 != 0
}

// open handles a key file with a passphrase: the agent may have the key, or the
// passphrase was entered before, or it is asked for when the machine accepts the
// key.
func (l *login) open(what, path string, public xssh.PublicKey, agentKeys []xssh.Signer, ask bool, h hop) {
	signer, refused := unlocked.get(path)
	if signer != nil {
		l.certified(what, path, signer, h.certificates)
		return
	}
	if public == nil {
		public = publicHalf(path)
	}
	if ask && !refused && public != nil && !holds(agentKeys, public) {
		l.certified(what, path, &lockedKey{public: public, path: path, login: l}, h.certificates)
		return
	}
	l.closed(what, path, public, agentKeys, fmt.Sprintf("needs a passphrase and the agent does not have it (run `ssh-add %s`)", path))
}

func holds(keys []xssh.Signer, public xssh.PublicKey) bool {
	return slices.ContainsFunc(keys, func(k xssh.Signer) bool { return bytes.Equal(k.PublicKey().Marshal(), public.Marshal()) })
}

// publicHalf returns the public key in the file beside a private one, or nil.
func publicHalf(path string) xssh.PublicKey {
	data, err := os.ReadFile(path + ".pub")
	if err != nil {
		return nil
	}
	public, _, _, _, err := xssh.ParseAuthorizedKey(data)
	if err != nil {
		return nil
	}
	return public
}

// certified offers a key, preceded by the certificates for it: the one that
// OpenSSH looks for beside it, and those that the configuration names.
func (l *login) certified(what, path string, signer xssh.Signer, certificates []string) {
	for i, file := range append([]string{path + "-cert.pub"}, certificates...) {
		data, err := os.ReadFile(file)
		if err != nil {
			continue
		}
		public, _, _, _, err := xssh.ParseAuthorizedKey(data)
		cert, ok := public.(*xssh.Certificate)
		switch {
		case err != nil || !ok:
			l.note("key "+file, "is not a certificate")
			continue
		case i > 0 && !bytes.Equal(cert.Key.Marshal(), signer.PublicKey().Marshal()):
			continue // for another key
		}
		if with, err := xssh.NewCertSigner(cert, signer); err != nil {
			l.note("key "+file, fmt.Sprintf("does not fit the key: %v", err))
		} else {
			l.offer("key "+file, with)
		}
	}
	if !l.has(signer.PublicKey()) {
		l.offer(what, signer)
	}
}

// closed handles a key file that cannot be used: the agent may have the same key,
// if the public half is known.
func (l *login) closed(what, path string, public xssh.PublicKey, agentKeys []xssh.Signer, why string) {
	if public == nil {
		public = publicHalf(path)
	}
	for _, k := range agentKeys {
		if public != nil && bytes.Equal(k.PublicKey().Marshal(), public.Marshal()) {
			if !l.has(public) {
				l.offer(what+" (from the agent)", k)
			}
			return
		}
	}
	l.note(what, why)
}

func cause(err error) string {
	var path *fs.PathError
	if errors.As(err, &path) {
		return path.Err.Error()
	}
	return err.Error()
}

func (l *login) note(method, outcome string) *Attempt {
	a := &Attempt{Method: method, Outcome: outcome}
	l.attempts = append(l.attempts, a)
	return a
}

func (l *login) has(key xssh.PublicKey) bool {
	for _, s := range l.signers {
		if bytes.Equal(s.PublicKey().Marshal(), key.Marshal()) {
			return true
		}
	}
	return false
}

// offer appends a key. If the machine closes the connection before the key is
// tried, its result stays as set here.
func (l *login) offer(method string, s xssh.Signer) {
	a := l.note(method, "not tried: the machine closed the connection before")
	as, ok := s.(xssh.AlgorithmSigner)
	if !ok {
		as = plainSigner{s}
	}
	l.signers = append(l.signers, &witness{AlgorithmSigner: as, login: l, attempt: a})
}

// methods returns the login methods that the handshake tries.
func (l *login) methods() []xssh.AuthMethod {
	keys := xssh.PublicKeysCallback(func() ([]xssh.Signer, error) {
		l.mu.Lock()
		defer l.mu.Unlock()
		for _, s := range l.signers {
			s.(*witness).live = true
		}
		return l.signers, nil
	})
	if l.password == "" {
		return []xssh.AuthMethod{keys}
	}
	// With PAM the password answers a question; there must be only one.
	answer := func(_, _ string, questions []string, _ []bool) ([]string, error) {
		if len(questions) > 1 {
			return nil, fmt.Errorf("the machine asks for more than a password: %q", questions)
		}
		return slices.Repeat([]string{l.password}, len(questions)), nil
	}
	return []xssh.AuthMethod{keys, xssh.Password(l.password), xssh.KeyboardInteractive(answer)}
}

// choose is called after each reply to a login request, first that to "none". It
// only records what the machine accepts.
func (l *login) choose(c *xssh.ClientAuthContext) (xssh.AuthMethod, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.begun, l.allowed = true, c.AllowedMethods
	return nil, nil
}

func (l *login) error(h hop, err error) *AuthError {
	l.mu.Lock()
	defer l.mu.Unlock()
	out := &AuthError{User: h.user, Address: h.address(), Allowed: l.allowed, Bastion: h.bastion, Err: err}
	for _, a := range l.attempts {
		out.Attempts = append(out.Attempts, *a)
	}
	if l.password != "" {
		out.Attempts = append(out.Attempts, Attempt{"password", "refused"})
		out.Password = true
	}
	return out
}

// onlyEd25519 reports whether there are keys, and all are ed25519.
func (l *login) onlyEd25519() bool {
	return len(l.signers) > 0 && !slices.ContainsFunc(l.signers, func(s xssh.Signer) bool { return !isEd25519(s.(*witness).AlgorithmSigner.PublicKey()) })
}

// wants returns the key file with a passphrase that the machine would accept, or
// "".
func (l *login) wants() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.locked
}

func (l *login) refused() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.begun
}

// witness records how far the handshake got with a key: the public key is read to
// offer it, and a signature is requested only if the machine accepts the key.
type witness struct {
	xssh.AlgorithmSigner
	login   *login
	attempt *Attempt
	live    bool // the handshake has begun; before that, only this package reads the key
}

func (w *witness) PublicKey() xssh.PublicKey {
	w.outcome("rejected by the machine")
	return w.AlgorithmSigner.PublicKey()
}

func (w *witness) Sign(rand io.Reader, data []byte) (*xssh.Signature, error) {
	return w.SignWithAlgorithm(rand, data, "")
}

func (w *witness) SignWithAlgorithm(rand io.Reader, data []byte, algorithm string) (*xssh.Signature, error) {
	w.outcome("accepted by the machine, but not its signature")
	sig, err := w.AlgorithmSigner.SignWithAlgorithm(rand, data, algorithm)
	if err != nil {
		w.outcome(fmt.Sprintf("did not sign: %v", err))
	}
	return sig, err
}

func (w *witness) outcome(text string) {
	w.login.mu.Lock()
	defer w.login.mu.Unlock()
	if w.live {
		w.attempt.Outcome = text
	}
}

// plainSigner offers a key that has one signature algorithm only for that
// algorithm.
type plainSigner struct{ xssh.Signer }

func (p plainSigner) SignWithAlgorithm(rand io.Reader, data []byte, _ string) (*xssh.Signature, error) {
	return p.Sign(rand, data)
}
