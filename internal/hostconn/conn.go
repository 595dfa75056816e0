// SPDX-License-Identifier: Apache-2.0

package hostconn

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"reflect"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/muster-project/muster/internal/agent/protocol"
	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/system/fapolicy"
	"github.com/muster-project/muster/remote"
	"github.com/muster-project/muster/remote/ssh"
	"github.com/muster-project/muster/templates"
)

// Conn is a connection to a host's muster-node.
type Conn struct {
	pool    *Pool
	name    string
	ssh     *ssh.Conn
	process *ssh.Session // muster-node
	session *protocol.Session
	allowed allowances
	feeding atomic.Int32 // blobs that this computer is sending to the host
	reset   atomic.Bool  // a step has removed muster from the host

	asking chan struct{} // see onBehalf

	mu        sync.Mutex
	listeners map[int]func() // see hears
	next      int
}

const nodePath = templates.BinDir + "/muster-node"

// open uploads muster-node to a host if necessary, and starts it.
func (p *Pool) open(ctx context.Context, name string, link *ssh.Conn, found node) (*Conn, error) {
	c := &Conn{pool: p, name: name, ssh: link, asking: make(chan struct{}, maxAsking)}
	var err error
	if s := p.nodes.Load(); s != nil && found.file.Name != "" && !found.installed() {
		err = s.install(ctx, c, found)
	} else {
		err = c.begin(ctx, found)
	}
	if err != nil {
		return nil, err
	}
	return c, nil
}

// begin is open without the help of other hosts.
func (c *Conn) begin(ctx context.Context, found node) error {
	if err := c.upload(ctx, found); err != nil {
		return fmt.Errorf("install muster-node: %w", err)
	}
	if err := c.start(ctx, found.process); err != nil {
		return fmt.Errorf("start muster-node: %w", err)
	}
	return nil
}

// upload uploads muster-node, unless the host has the same one already.
func (c *Conn) upload(ctx context.Context, found node) error {
	file := found.file
	if file.Name == "" {
		if _, err := c.pool.Bundle.Lookup("muster-node"); err != nil {
			return err
		}
		return errors.New("the bundle's artifact muster-node has no such file")
	}
	if found.installed() {
		return nil
	}
	if c.pool.Guest && found.sum == "" {
		return ErrNotInstalled
	}
	if c.pool.Guest {
		return ErrOtherRelease
	}
	content, err := c.pool.Bundle.OpenFile(file)
	if err != nil {
		return err
	}
	defer content.Close()
	c.pool.ledger.node.Add(file.Size)
	watched, heard, stop := watch(ctx, c.pool.timeout(answerTimeout), "upload of muster-node")
	defer stop()
	err = c.ssh.Upload(watched, nodePath, 0o755, reading{content, heard}, file.Size, file.SHA256)
	if err != nil {
		return c.room(watched, file.Size, silent(watched, err))
	}
	return nil
}

// outliving returns a context that ends with ctx only until detach is called.
func outliving(ctx context.Context) (life context.Context, detach func() bool) {
	life, end := context.WithCancelCause(context.WithoutCancel(ctx))
	return life, context.AfterFunc(ctx, func() { end(context.Cause(ctx)) })
}

// start opens a session with process, a muster-node, or starts one if that is nil. The process ends with the
// connection, not with ctx, which belongs to the first caller that needs the host.
func (c *Conn) start(ctx context.Context, process *ssh.Session) (err error) {
	life, detach := outliving(ctx)
	defer detach()
	if process != nil {
		context.AfterFunc(life, func() { _ = process.Close() })
	} else if process, err = c.ssh.Start(life, remote.Cmd{Argv: []string{nodePath, "serve"}}); err != nil {
		return err
	}
	if c.session, err = protocol.Client(stream{process}); err != nil {
		return errors.Join(err, process.Close())
	}
	c.process = process
	go c.session.Serve(life, c)
	if err := c.greet(ctx); err != nil {
		return errors.Join(err, c.close())
	}
	return nil
}

// stream is the standard input and output of a muster-node.
type stream struct{ *ssh.Session }

// endTimeout is how long close waits for a muster-node to exit.
const endTimeout = time.Second

// Close closes muster-node's standard input, so that it releases the host's lock and exits. It ends a
// pending read at once, as protocol.Client requires.
func (n stream) Close() error {
	n.CloseRead()
	return n.CloseWrite()
}

// close ends the session, and waits up to endTimeout until muster-node has exited.
func (c *Conn) close() error {
	err := c.session.Close()
	select {
	case <-c.process.Done():
	case <-time.After(endTimeout):
	}
	return errors.Join(err, c.process.Close())
}

// end closes muster-node's standard input, and waits until it has finished its current
// step and exited. It returns false if ctx ends before that.
func (c *Conn) end(ctx context.Context) bool {
	_ = c.process.CloseWrite() // fails if the process has exited already
	select {
	case <-c.process.Done():
		return true
	case <-ctx.Done():
		_ = c.process.Close() // so that Close does not wait again
		return false
	}
}

// ended returns the exit error of muster-node if it has exited by itself, or why the
// connection to the host is lost. Both explain more than err, the error of the interrupted
// session.
func ended(ctx context.Context, process *ssh.Session, err error) error {
	ctx, cancel := context.WithTimeout(ctx, endTimeout)
	defer cancel()
	select {
	case <-process.Done():
	case <-ctx.Done():
		return err
	}
	reason := process.Wait()
	var lost *ssh.LostError
	if errors.As(reason, &lost) {
		return lost
	}
	var exit *remote.ExitError
	if !errors.As(reason, &exit) {
		return err
	}
	if exit.Code == notExecutable {
		return fmt.Errorf("%w; programs cannot be executed in that directory: check whether %s is on a file system that is mounted with noexec, or whether a policy forbids it. For fapolicyd, %s",
			exit, templates.BinDir, fapolicy.Remedy())
	}
	return exit
}

// notExecutable is a shell's exit code for a program that exists and cannot be executed.
const notExecutable = 126

// greet checks that both sides have the same version of the protocol, and takes the
// host's lock if Pool.Locked is set.
func (c *Conn) greet(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	locked := make(chan error, 1)
	go func() { locked <- c.lock(ctx) }() // in the same round trip
	hello, err := ask[protocol.Hello](ctx, c, helloTimeout, protocol.Request{Op: protocol.OpHello})
	if err != nil {
		return err
	}
	if hello.Protocol != protocol.Version {
		return fmt.Errorf("muster-node has version %d of the protocol, muster %d: use the bundle of this release of muster",
			hello.Protocol, protocol.Version)
	}
	return <-locked
}

func (c *Conn) lock(ctx context.Context) error {
	if !c.pool.Locked {
		return nil
	}
	return c.listen(ctx, lockTimeout, protocol.Request{Op: protocol.OpLock, Operator: cmp.Or(c.pool.Operator, Name())}, func(e step.Event) {
		c.pool.logf("%s: %s", c.name, e.Text)
	})
}

// Apply executes or checks steps on the host; see plan.Agent. The host may request what
// the steps need only if it executes them, not for a check.
func (c *Conn) Apply(ctx context.Context, steps step.List, check bool, each func(step.Event)) error {
	return c.send(ctx, protocol.Request{Op: protocol.OpApply, Steps: steps, Check: check}, each)
}

// send makes a call of protocol.OpApply.
func (c *Conn) send(ctx context.Context, r protocol.Request, each func(step.Event)) error {
	if !r.Check && slices.ContainsFunc(r.Steps, step.Unrecorded.Of) {
		c.reset.Store(true)
	}
	if !r.Check && slices.ContainsFunc(r.Steps, step.Reboots.Of) {
		return c.applyRebooting(ctx, r, each)
	}
	return c.apply(ctx, r, each)
}

func (c *Conn) apply(ctx context.Context, r protocol.Request, each func(step.Event)) error {
	steps, check := r.Steps, r.Check
	if r.Task != nil {
		r.Task.Begin = time.Since(r.Run.Begun).Seconds() // by the operator's clock, as those of hosts differ
	}
	if !check {
		c.allowed.add(steps)
	}
	limit := stepTimeout
	for _, s := range steps {
		if waits, ok := s.(step.Condition); ok {
			limit = max(limit, answerTimeout+waits.Within())
		}
		if _, undoes := s.(step.Undo); undoes {
			limit = max(limit, resetTimeout)
		}
	}
	r.Steps = c.pool.withAuthorities(ctx, c.name, steps)
	changed := false
	err := c.listen(ctx, limit, r, func(e step.Event) {
		changed = changed || e.State == step.Changed
		each(e)
	})
	if !check && (changed || err != nil) && c.name == c.pool.signer() {
		c.pool.authorities.forget() // before the tasks that need this one begin
	}
	return err
}

// Handle answers a request of the host's muster-node.
func (c *Conn) Handle(ctx context.Context, r protocol.Request, w *protocol.Writer) error {
	c.heard()
	switch r.Op {
	case protocol.OpBlob:
		return c.blob(ctx, r.Name, r.Direct, w)
	case protocol.OpSign:
		if r.Certificate == nil || !c.allowed.certificate(*r.Certificate) {
			return fmt.Errorf("%s requests a certificate that none of its steps needs", c.name)
		}
		cert, err := c.pool.Sign(ctx, *r.Certificate, r.Data)
		return data(w, cert, err)
	case protocol.OpAuthority:
		cert, err := c.pool.Authority(ctx, pki.CA(r.Name))
		return data(w, cert, err)
	case protocol.OpSharedKey:
		if !c.allowed.key(pki.CA(r.Name)) {
			return fmt.Errorf("%s requests the key of %s, which none of its steps needs", c.name, r.Name)
		}
		key, err := c.pool.sharedKey(ctx, c.name, pki.CA(r.Name))
		return data(w, key, err)
	case protocol.OpEncryptionKey:
		if !c.allowed.encryptionKey(r.Name) {
			return fmt.Errorf("%s requests the key %q for Secrets, which none of its steps needs", c.name, r.Name)
		}
		key, err := c.pool.encryptionKey(ctx, c.name, r.Name)
		return data(w, key, err)
	default:
		return fmt.Errorf("no such call %q", r.Op)
	}
}

func data(w *protocol.Writer, d []byte, err error) error {
	if err != nil {
		return err
	}
	return w.Value(protocol.Data{Data: d})
}

func (c *Conn) blob(ctx context.Context, sum string, direct bool, w *protocol.Writer) error {
	if !c.allowed.blob(sum) {
		return fmt.Errorf("%s requests blob %.12s, which none of its steps needs", c.name, sum)
	}
	if s := c.pool.sharing.Load(); s != nil && !direct && s.deliver(ctx, c, sum) {
		return w.Held()
	}
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	blob, err := c.pool.openBlob(sum)
	if err != nil {
		return err
	}
	defer blob.Close()
	c.feeding.Add(1)
	defer c.feeding.Add(-1)
	return w.Bytes(reading{&counting{blob, &c.pool.ledger.blobs}, c.heard})
}

// openBlob opens compressed content, of Files or of the bundle.
func (p *Pool) openBlob(sum string) (io.ReadCloser, error) {
	if p.Files != nil {
		if content, ok := p.Files(sum); ok {
			return protocol.Compressed(content)
		}
	}
	return p.Bundle.OpenBlob(sum)
}

// counting adds the number of bytes read to sum.
type counting struct {
	io.Reader
	sum *atomic.Int64
}

func (c *counting) Read(p []byte) (int, error) {
	n, err := c.Reader.Read(p)
	c.sum.Add(int64(n))
	return n, err
}

func (a *allowances) certificate(r pki.Request) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, allowed := range a.certificates {
		if reflect.DeepEqual(normal(allowed), normal(r)) {
			return true
		}
	}
	return false
}

// normal replaces empty lists by nil, as JSON does not distinguish them.
func normal(r pki.Request) pki.Request {
	if len(r.Organization) == 0 {
		r.Organization = nil
	}
	if len(r.DNSNames) == 0 {
		r.DNSNames = nil
	}
	if len(r.IPs) == 0 {
		r.IPs = nil
	}
	return r
}

func (a *allowances) key(ca pki.CA) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.Contains(a.keys, ca)
}

func (a *allowances) encryptionKey(name string) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return slices.Contains(a.encryptionKeys, name)
}

func (a *allowances) blob(sum string) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	return a.blobs[sum]
}
