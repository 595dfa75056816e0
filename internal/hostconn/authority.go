// SPDX-License-Identifier: Apache-2.0

package hostconn

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"unicode/utf8"

	"github.com/muster-project/muster/internal/agent/protocol"
	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/certstep"
	"github.com/muster-project/muster/inventory"
)

// Sign returns a certificate for a CSR, signed by a CA of the cluster on any control
// plane that answers.
func (p *Pool) Sign(ctx context.Context, req pki.Request, csr []byte) ([]byte, error) {
	return p.askControlPlane(ctx, "", protocol.Request{Op: protocol.OpSign, Certificate: &req, Data: csr})
}

// Authority fetches the certificate of a CA of the cluster, or the public key of
// pki.ServiceAccounts.
func (p *Pool) Authority(ctx context.Context, ca pki.CA) ([]byte, error) {
	return p.askControlPlane(ctx, "", protocol.Request{Op: protocol.OpAuthority, Name: string(ca)})
}

// authorities are the certificates of CAs that the first control plane has returned since it last changed, or since
// facts were collected.
type authorities struct {
	mu  sync.Mutex
	all map[pki.CA]*once[[]byte]
}

func (a *authorities) of(ca pki.CA) *once[[]byte] {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.all == nil {
		a.all = make(map[pki.CA]*once[[]byte])
	}
	if a.all[ca] == nil {
		a.all[ca] = new(once[[]byte])
	}
	return a.all[ca]
}

func (a *authorities) forget() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.all = nil
}

// maxSentCA limits the bytes that a control plane can add to the steps of every host.
const maxSentCA = 16 << 10

// withAuthorities returns a host's steps with the certificates of the CAs that they copy. Else each host would request
// them one after the other, in two round trips each and in thousands of calls to one control plane. Steps still do if the
// first control plane returns none, and on that host, where an earlier step may change the CA.
func (p *Pool) withAuthorities(ctx context.Context, name string, steps step.List) step.List {
	copied := func(s step.Step) bool { _, is := s.(certstep.CACopy); return is }
	if !slices.ContainsFunc(steps, copied) || p.signer() == name {
		return steps
	}
	steps = slices.Clone(steps)
	var all sync.WaitGroup
	for i, s := range steps {
		if s, ok := s.(certstep.CACopy); ok {
			all.Go(func() {
				cert, _ := p.authorities.of(s.Copies()).get(ctx, func() ([]byte, error) {
					return p.askHost(ctx, p.signer(), protocol.Request{Op: protocol.OpAuthority, Name: string(s.Copies())})
				})
				if len(cert) <= maxSentCA && utf8.Valid(cert) { // JSON would change other bytes
					steps[i] = s.With(cert)
				}
			})
		}
	}
	all.Wait()
	return steps
}

// signer returns the control plane that is asked first; empty if the inventory has none.
func (p *Pool) signer() string {
	if names := p.controlPlanes(); len(names) > 0 {
		return names[0]
	}
	return ""
}

// sharedKey fetches the key of a CA for the control plane named to.
func (p *Pool) sharedKey(ctx context.Context, to string, ca pki.CA) ([]byte, error) {
	return p.askControlPlane(ctx, to, protocol.Request{Op: protocol.OpSharedKey, Name: string(ca)})
}

// encryptionKey fetches a key for Secrets in etcd for the control plane named to.
func (p *Pool) encryptionKey(ctx context.Context, to, name string) ([]byte, error) {
	return p.askControlPlane(ctx, to, protocol.Request{Op: protocol.OpEncryptionKey, Name: name})
}

// askControlPlane sends a request to one control plane after the other, without the
// named one, until one of them answers. The error joins those of all.
func (p *Pool) askControlPlane(ctx context.Context, except string, r protocol.Request) ([]byte, error) {
	var errs []error
	for _, name := range p.controlPlanes() {
		if name == except {
			continue
		}
		answer, err := p.askHost(ctx, name, r)
		if err == nil {
			return answer, nil
		}
		errs = append(errs, &HostError{Host: name, Err: err})
		if ctx.Err() != nil {
			break
		}
	}
	if len(errs) == 0 {
		return nil, errors.New("the inventory has no other control plane")
	}
	return nil, errors.Join(errs...)
}

// maxAsking is how many requests of other hosts a control plane gets at a time. Its muster-node refuses more than
// 256 calls, and its own tasks need some.
const maxAsking = 128

// onBehalf returns a control plane once it can take another request for another host.
func (p *Pool) onBehalf(ctx context.Context, name string) (c *Conn, release func(), err error) {
	if c, err = p.Host(ctx, name); err != nil {
		return nil, nil, err
	}
	select {
	case c.asking <- struct{}{}:
		return c, func() { <-c.asking }, nil
	case <-ctx.Done():
		return nil, nil, context.Cause(ctx)
	}
}

func (p *Pool) askHost(ctx context.Context, name string, r protocol.Request) ([]byte, error) {
	c, release, err := p.onBehalf(ctx, name)
	if err != nil {
		return nil, err
	}
	defer release()
	answer, err := ask[protocol.Data](ctx, c, answerTimeout, r)
	return answer.Data, err
}

// controlPlanes returns the names of all control planes, Signer first.
func (p *Pool) controlPlanes() []string {
	var names []string
	for _, h := range p.listed().WithRole(inventory.ControlPlane) {
		names = append(names, h.Name)
	}
	slices.SortStableFunc(names, func(a, b string) int {
		return cmp.Compare(rank(a, p.Signer), rank(b, p.Signer))
	})
	return names
}

func rank(name, first string) int {
	if name == first {
		return 0
	}
	return 1
}
