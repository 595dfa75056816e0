// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"
	"time"

	"github.com/muster-project/muster/internal/bundle"
	"github.com/muster-project/muster/internal/bundle/bundles"
	"github.com/muster-project/muster/internal/hostconn"
	"github.com/muster-project/muster/internal/inventoryfile"
	"github.com/muster-project/muster/internal/kube/kubernetes"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/remote/ssh"
)

// Options are the settings of a cluster's workflows. The zero value is ready to use.
type Options struct {
	// Bundle is the path of the bundle. The default is $MUSTER_BUNDLE, or the one for the version of Kubernetes
	// that was downloaded or built.
	Bundle string
	Need   Need
	// GetBundle is called if the bundle for a version of Kubernetes is missing, and may store it in a default place. It may be nil.
	GetBundle func(kubernetes string, inv inventory.Inventory) error
	// DryRun takes no lock, and ends a workflow before its first change.
	DryRun bool
	// Guest is DryRun, and does not even upload muster-node.
	Guest bool
	// SSH has what this computer contributes to connections. Without Home it is that of the user, with the user's agent.
	SSH ssh.Options
	// AtOnce is how many logins are in progress at a time; 0 means DefaultAtOnce.
	AtOnce int
	// Confirm returns nil to let a workflow continue; see Yes. If it is nil, only optional questions pass.
	Confirm func(context.Context, Question) error
	// Events is called with the progress, possibly from several goroutines. If it is nil, warnings are logged.
	Events func(Event)
	// HealthTimeout is how long the cluster may take to be healthy after a change; 0 means DefaultHealthTimeout.
	HealthTimeout time.Duration
	// KeepFailed leaves a change on a host that it has broken, instead of taking it back. The run stops in any case.
	KeepFailed bool
	// Abandon ends the wait for hosts that are finishing a step after the context has ended. It may be nil.
	Abandon context.Context
	// Command is Cluster.Command.
	Command string
}

// Defaults of the commands.
const (
	DefaultHealthTimeout = 3 * time.Minute
	DefaultDrainTimeout  = 5 * time.Minute
)

// Need is what a caller needs of a bundle.
type Need int

// Values of Need.
const (
	NeedAll     Need = iota // the programs of the inventory's version of Kubernetes
	NeedAgent               // muster-node, to read from hosts
	NeedNothing             // for Exec, and for Upgrade, Rollback and RollbackEtcd, which find their own bundle
)

// Open reads an inventory file and opens its bundle. It connects to no host.
func Open(file string, o Options) (*Cluster, error) {
	inv, source, err := inventoryfile.ReadInstalled(file)
	if err != nil {
		return nil, err
	}
	return New(file, inv, source, o)
}

// New is Open for a file that inventory.ParseInstalled has read.
func New(file string, inv inventory.Inventory, source []byte, o Options) (_ *Cluster, err error) {
	if o.SSH.Home == "" {
		if o.SSH.Home, err = os.UserHomeDir(); err != nil {
			return nil, err
		}
		o.SSH.AgentSocket = cmp.Or(o.SSH.AgentSocket, os.Getenv("SSH_AUTH_SOCK"))
	}
	o.DryRun = o.DryRun || o.Guest
	c := &Cluster{Inventory: inv, Source: source, File: file, Options: o, Command: o.Command, opened: time.Now()}
	if err = c.openBundle(o.Need); err == nil && !o.DryRun {
		c.unlock, err = lockLocally(inv)
	}
	if err != nil {
		return nil, errors.Join(err, c.Close())
	}
	return c, nil
}

// Close closes the connections, and unlocks the cluster. It must not be used afterwards.
func (c *Cluster) Close() error {
	if c.unlock != nil {
		defer c.unlock()
	}
	return c.closePool()
}

func (c *Cluster) closePool() error {
	if c.stopWatch != nil {
		c.stopWatch()
	}
	if c.Pool == nil {
		return nil
	}
	return c.Pool.Close()
}

func (c *Cluster) finder() bundles.Finder {
	f := bundles.Finder{Path: c.Options.Bundle, Kubernetes: c.Inventory.Kubernetes, Keys: c.Inventory.BundleKeys}
	if get := c.Options.GetBundle; get != nil {
		f.Get = func(kubernetes string) error { return get(kubernetes, c.Inventory) }
	}
	return f
}

// openBundle uses the bundle of the inventory. A cluster with a retired version can be read without one.
func (c *Cluster) openBundle(need Need) (err error) {
	var b *bundle.Bundle
	switch c.retired = nil; need {
	case NeedNothing:
		c.use(nil, "")
		return nil
	case NeedAgent:
		b, err = c.finder().Any()
	default:
		b, err = c.finder().Exact(c.Inventory.Kubernetes)
	}
	if err == nil {
		c.use(c.finder().OfThisRelease(b))
		if !c.Options.Guest {
			c.note(strings.Join(bundles.LostPatches(c.Pool.Bundle), "\n"))
		}
	}
	if !bundles.Missing(err) || !kubernetes.Retired(c.Inventory.Kubernetes) {
		return err
	}
	_, faults := inventory.Parse(bytes.NewReader(c.Source))
	c.retired = fmt.Errorf("%s: %w\nif the cluster has this version, upgrade it, or name the bundle of that version with --bundle", c.File, faults)
	if b = c.finder().Own(); b == nil {
		return c.retired
	}
	c.use(b.WithoutKubernetes(), fmt.Sprintf("Kubernetes %s is no longer supported, and has no bundle: muster-node is taken from the bundle for %s.", c.Inventory.Kubernetes, b.Dir()))
	return nil
}

// use replaces the pool by one for the inventory and a bundle, which may be nil.
func (c *Cluster) use(b *bundle.Bundle, note string) {
	_ = c.closePool() // its work is over
	old, o := cmp.Or(c.Pool, new(hostconn.Pool)), c.Options
	c.Pool = &hostconn.Pool{
		Inventory: c.Inventory, Bundle: b, Locked: !o.DryRun, Guest: o.Guest, SSH: o.SSH, AtOnce: o.AtOnce,
		SilenceTimeout: old.SilenceTimeout, PeerTimeout: old.PeerTimeout, Signer: old.Signer, Files: old.Files,
	}
	if b == nil {
		c.Artifacts = nil
	} else if b != old.Bundle {
		b.Hold()
		c.Artifacts = b
	}
	c.note(note)
	c.stopWatch = c.watchPool()
}

// DefaultAtOnce is the default of Options.AtOnce.
const DefaultAtOnce = hostconn.DefaultAtOnce
