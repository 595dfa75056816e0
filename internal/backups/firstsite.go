// SPDX-License-Identifier: Apache-2.0

package backups

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/muster-project/muster/internal/backupcopy/standby"
	"github.com/muster-project/muster/internal/hostconn"
	"github.com/muster-project/muster/internal/units"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/templates"
)

// probeTimeout is how long an API server at another site may take to answer.
const probeTimeout = 10 * time.Second

// Answering returns what still works at the first site, whose inventory is first and whose CA
// (PEM) is ca: its API servers, tried from this computer and from the hosts of this cluster,
// or else the machines that have answered the latest Fetch.
func (c *Cluster) Answering(ctx context.Context, first inventory.Inventory, ca []byte, fetched []Copies) []string {
	dialers := []Dialer{new(net.Dialer).DialContext}
	for _, name := range c.Inventory.ControlPlanes() {
		if link, err := c.Pool.Link(ctx, name); err == nil {
			dialers = append(dialers, link.DialContext)
		}
	}
	hosts := first.WithRole(inventory.ControlPlane)
	serves := make([]atomic.Bool, len(hosts))
	var tried sync.WaitGroup
	for i, h := range hosts {
		for _, dial := range dialers {
			tried.Go(func() {
				if IsServer(ctx, dial, netip.AddrPortFrom(h.Address, units.APIPort).String(), ca) {
					serves[i].Store(true)
				}
			})
		}
	}
	tried.Wait()
	var answers []string
	for i, h := range hosts {
		if serves[i].Load() {
			answers = append(answers, fmt.Sprintf("the API server of %s (%s)", h.Name, h.Address))
		}
	}
	if len(answers) > 0 {
		return answers
	}
	for _, at := range fetched {
		if !at.fresh {
			continue
		}
		for _, source := range at.LastRun.Sources {
			if source.Problem == "" {
				answers = append(answers, "the machine "+source.Name)
			}
		}
	}
	slices.Sort(answers)
	return slices.Compact(answers)
}

// Dialer is the type of net.Dialer.DialContext.
type Dialer func(ctx context.Context, network, address string) (net.Conn, error)

// IsServer reports whether an API server with a certificate of the CA answers.
func IsServer(ctx context.Context, dial Dialer, address string, ca []byte) bool {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	conn, err := dial(ctx, "tcp", address)
	if err != nil {
		return false
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { conn.Close() })() // a stream over SSH has no deadlines
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(ca)
	client := tls.Client(conn, &tls.Config{RootCAs: roots, ServerName: "kubernetes", MinVersion: tls.VersionTLS12})
	return client.HandshakeContext(ctx) == nil
}

// CanFetch returns an error unless a control plane of the second site can fetch backups from all
// the named ones of the first site: any of them may create the last one. all is from Fetch.
func CanFetch(all []Copies, sources []string) error {
	var reasons []string
	for _, c := range all {
		problems := c.FetchProblems()
		if c.LastRun != nil {
			for _, name := range sources {
				if !slices.ContainsFunc(c.LastRun.Sources, func(a standby.Answer) bool { return a.Name == name }) {
					problems = append(problems, name+": it is new, and no backups are fetched from it")
				}
			}
		}
		if c.Problem != "" {
			problems = []string{c.Problem}
		}
		if len(problems) == 0 {
			return nil
		}
		reasons = append(reasons, c.Host+": "+strings.Join(problems, "; "))
	}
	return fmt.Errorf("the standby site could not fetch the last backup: %s. `muster standby setup` gives it access to new control planes", strings.Join(reasons, "; "))
}

// HasCopy returns an error unless a control plane of the second site has a backup.
func HasCopy(all []Copies, b Backup) error {
	var reasons []string
	for _, c := range all {
		for _, e := range c.Backups {
			if e.Backup == b.Backup {
				return nil
			}
		}
		if c.Problem != "" {
			reasons = append(reasons, c.Problem)
			continue
		}
		reasons = append(reasons, c.Problems(time.Now())...)
	}
	return &hostconn.HostError{Host: b.On, Err: fmt.Errorf("no host of the standby site has fetched %s: %s; see `journalctl -u %s` there",
		b.Backup.Name, strings.Join(reasons, "; "), templates.StandbyService)}
}
