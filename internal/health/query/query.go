// SPDX-License-Identifier: Apache-2.0

// Package query reads the state of a cluster through its hosts: the API, etcd, backups and certificates.
// Where several hosts can answer, it takes the first answer.
package query

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/muster-project/muster/internal/daemon/renewal"
	"github.com/muster-project/muster/internal/hostconn"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/remote"
	"github.com/muster-project/muster/templates"
)

const (
	// Timeout is how long a host may take to accept a login and answer a request.
	Timeout = 30 * time.Second
	// PodTimeout is how long a host may take to start a pod, or to test its connections.
	PodTimeout = 90 * time.Second
)

// WithRole returns the names of the hosts that have a role.
func WithRole(inv inventory.Inventory, role inventory.Role) []string {
	var all []string
	for _, h := range inv.WithRole(role) {
		all = append(all, h.Name)
	}
	return all
}

// Runner runs a program on a host and returns its standard output.
type Runner interface {
	Run(ctx context.Context, host string, argv ...string) ([]byte, error)
}

// ReadOnly is a pool for callers that run only programs which change nothing.
type ReadOnly struct{ *hostconn.Pool }

// Run implements Runner.
func (q ReadOnly) Run(ctx context.Context, host string, argv ...string) ([]byte, error) {
	if argv[0] == templates.BinDir+"/kubectl" { // it is the fallback of get, and may print much
		return q.Pool.Run(ctx, host, argv...)
	}
	return q.Query(ctx, host, argv...)
}

// CommandNotFound is what a shell exits with when there is no such program.
const CommandNotFound = 127

// FromNode runs a command of a host's muster-node that prints JSON, and decodes it into v.
// It may have printed something beside an error.
func FromNode(ctx context.Context, r Runner, host, command string, v any) error {
	ctx, cancel := context.WithTimeoutCause(ctx, Timeout, fmt.Errorf("no answer within %s", Timeout))
	defer cancel()
	out, err := r.Run(ctx, host, templates.BinDir+"/muster-node", command)
	var exit *remote.ExitError
	switch {
	case len(out) > 0:
		return errors.Join(err, json.Unmarshal(out, v))
	case errors.As(err, &exit) && exit.Code == CommandNotFound:
		return errors.New("there is no cluster on it")
	case errors.As(err, &exit):
		return errors.New("its muster-node is from an earlier release: run `muster apply`")
	}
	return err
}

// Certificates returns the certificates on a host. There may be some beside an error.
func Certificates(ctx context.Context, r Runner, host string) (renewal.Report, error) {
	report := renewal.Report{Certificates: []renewal.Certificate{}}
	err := FromNode(ctx, r, host, "certificates", &report)
	return report, err
}

// Shell returns a Runner that neither uploads muster-node nor locks a host.
func Shell(p *hostconn.Pool) Runner { return struct{ Runner }{p} }

// Involved adds the hosts that have to answer for the named ones to be planned or tested. No names means all hosts.
func Involved(inv inventory.Inventory, hosts []string) []string {
	if len(hosts) == 0 {
		return inv.Names()
	}
	members := inventory.Names(inv.WithRole(inventory.Etcd))
	if !slices.ContainsFunc(hosts, func(name string) bool { return slices.Contains(members, name) }) {
		members = nil
	}
	all := slices.Concat(hosts, members, inv.ControlPlanes())
	slices.Sort(all)
	return slices.Compact(all)
}
