// SPDX-License-Identifier: Apache-2.0

package fakefleet

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/crypto/ssh/knownhosts"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/internal/bundle"
	"github.com/muster-project/muster/internal/bundle/bundletest"
	"github.com/muster-project/muster/internal/hostconn"
	"github.com/muster-project/muster/internal/kube/kubernetes"
	"github.com/muster-project/muster/internal/testutil/phasestest"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases/leave"
	"github.com/muster-project/muster/plan"
	"github.com/muster-project/muster/remote/ssh"
)

// Shape is what the inventory has, and which bundle the operator uses.
type Shape struct {
	// Cluster is the cluster's name; empty is "fake".
	Cluster string
	// ControlPlanes and Workers are how many of the machines are listed. Control planes have a member of etcd.
	ControlPlanes, Workers int
	// Kubernetes is the version; empty is that of the minor release before the newest.
	Kubernetes string
	// ReleaseFiles gives the bundle a file for each program of Kubernetes, as `muster bundle patch` does.
	ReleaseFiles bool
	// Build distinguishes bundles: all programs but Kubernetes differ between two numbers.
	Build int
	// Release is the version of muster that the bundle is of; empty is none.
	Release string
	// Padding is how many random bytes each program and image has after its text.
	Padding int
	// More are further lines of the inventory, at its top level.
	More string
}

// InventoryPath returns the path of the inventory file.
func (f *Fleet) InventoryPath() string { return filepath.Join(f.options.Dir, "muster.yaml") }

// KeyPath returns the path of the private key with which root logs in.
func (f *Fleet) KeyPath() string { return filepath.Join(f.options.Dir, "id") }

// KnownHostsPath returns the path of the file with all host keys.
func (f *Fleet) KnownHostsPath() string { return filepath.Join(f.options.Dir, "known_hosts") }

// BundlePath returns the directory of the bundle. Its programs are text.
func (f *Fleet) BundlePath() string {
	return filepath.Join(f.options.Bundles, fmt.Sprintf("%s-%d-%d-%t", f.shape.Kubernetes, f.shape.Build, f.shape.Padding, f.shape.ReleaseFiles)+f.shape.Release)
}

// Env returns the variables with which the program muster uses this fleet, and none of the user's files.
func (f *Fleet) Env() []string {
	home := f.options.Dir
	return []string{
		"MUSTER_INVENTORY=" + f.InventoryPath(), "MUSTER_BUNDLE=" + f.BundlePath(), "KUBECONFIG=" + filepath.Join(home, "kubeconfig"),
		"HOME=" + home, "XDG_CONFIG_HOME=" + home, "XDG_DATA_HOME=" + home, "XDG_STATE_HOME=" + home, "XDG_CACHE_HOME=" + home, "SSH_AUTH_SOCK=",
	}
}

// Describe replaces the inventory file, and writes its bundle if that is missing. It changes no machine.
func (f *Fleet) Describe(s Shape) error {
	if s.ControlPlanes > f.options.ControlPlanes || s.Workers > f.options.Workers {
		return fmt.Errorf("write an inventory of %d control planes and %d workers: the fleet has fewer", s.ControlPlanes, s.Workers)
	}
	s.Kubernetes = cmp.Or(s.Kubernetes, kubernetes.Releases()[1].Version)
	f.shape = s
	var text strings.Builder
	fmt.Fprintf(&text, "apiVersion: muster/v1\ncluster: %s\nkubernetes: %s\n", cmp.Or(s.Cluster, "fake"), s.Kubernetes)
	fmt.Fprintf(&text, "backup: {recipients: [%s]}\n", phasestest.Recipient)
	fmt.Fprintf(&text, "ssh: {user: root, key: %q, knownHosts: %q}\n", f.KeyPath(), f.KnownHostsPath())
	text.WriteString(s.More + "\nhosts:\n")
	list := func(machines []*Machine, roles string) {
		for _, m := range machines {
			ip, port, _ := net.SplitHostPort(m.SSH) // it is that of a listener
			fmt.Fprintf(&text, "- {name: %s, address: %s, roles: [%s], ssh: {host: %s, port: %s}}\n", m.Name, m.Address, roles, ip, port)
		}
	}
	list(f.Machines[:s.ControlPlanes], "control-plane, etcd")
	list(f.Machines[f.options.ControlPlanes:][:s.Workers], "worker")
	return errors.Join(os.WriteFile(f.InventoryPath(), []byte(text.String()), 0o600), writeBundle(f.BundlePath(), s))
}

func (f *Fleet) writeKnownHosts() error {
	var text strings.Builder
	for _, m := range f.Machines {
		text.WriteString(knownhosts.Line([]string{m.SSH}, m.server.HostKeys[0].PublicKey()) + "\n")
	}
	return os.WriteFile(f.KnownHostsPath(), []byte(text.String()), 0o600)
}

// writeBundle writes a bundle unless there is one. A program has its version in its first line, and an
// image its reference.
func writeBundle(dir string, s Shape) error {
	if _, err := os.Stat(filepath.Join(dir, "index.json")); !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	catalogue := phasestest.Built()
	if s.ReleaseFiles {
		catalogue = phasestest.Released()
	}
	var all []bundle.Artifact
	for _, name := range slices.Sorted(maps.Keys(catalogue)) {
		a := catalogue[name]
		a.License, a.Module, a.Version = "Apache-2.0", "example.org/"+name, fmt.Sprint("1.0.", s.Build)
		mode := fs.FileMode(0o755)
		switch {
		case name == "kubernetes":
			a.Version = s.Kubernetes
		case name == "muster-node" && s.Release != "":
			a.Version, a.Module = s.Release, "github.com/muster-project/muster@v"+s.Release
		case a.Kind == bundle.Image:
			a.Ref, mode = bundle.Registry+"/"+name+":"+a.Version, 0o644
		}
		slices.SortFunc(a.Files, func(x, y bundle.File) int { return cmp.Compare(x.Name, y.Name) })
		for i, file := range a.Files {
			padding := make([]byte, s.Padding)
			_, err := rand.Read(padding)
			if err != nil {
				return err
			}
			if a.Files[i], err = bundletest.Store(dir, file.Name, cmp.Or(a.Ref, a.Version)+"\n"+file.Name+"\n"+string(padding), mode); err != nil {
				return err
			}
		}
		all = append(all, a)
	}
	return bundle.Write(dir, all)
}

// Cluster returns the cluster of the inventory file, as `muster apply` opens it. locked is set to
// change hosts. The caller closes its pool.
func (f *Fleet) Cluster(locked bool) (*cluster.Cluster, error) {
	source, err := os.ReadFile(f.InventoryPath())
	if err != nil {
		return nil, err
	}
	inv, err := inventory.ParseIn(strings.NewReader(string(source)), f.options.Dir)
	if err != nil {
		return nil, err
	}
	b, err := bundle.Open(f.BundlePath())
	if err != nil {
		return nil, err
	}
	p := &hostconn.Pool{Inventory: inv, Bundle: b, Locked: locked, SSH: ssh.Options{Dial: f.Dial}}
	return &cluster.Cluster{Inventory: inv, Source: source, Artifacts: b, Pool: p, LeaveOut: cluster.Absent, ManualBackups: true}, nil
}

// Reach observes the hosts, plans a goal and runs the plan over connections of its own, as a command of
// muster does. A host that was left out is an error.
func (f *Fleet) Reach(ctx context.Context, g cluster.Goal) (plan.Report, error) {
	c, err := f.Cluster(true)
	if err != nil {
		return plan.Report{}, err
	}
	defer c.Pool.Close()
	f.mu.Lock()
	_, f.resets = g.(cluster.Reset)
	f.mu.Unlock()
	if converge, is := g.(cluster.Converge); is && converge.Drain.Timeout == 0 {
		converge.Drain = leave.Drain{Timeout: 5 * time.Minute}
		g = converge
	}
	have, err := c.Observe(ctx)
	if err == nil {
		have, err = c.Assess(ctx, have, g)
	}
	if err != nil {
		return plan.Report{}, err
	}
	p, err := c.Plan(have, g)
	if err != nil {
		return plan.Report{}, err
	}
	report, err := c.Run(ctx, p, nil)
	return report, errors.Join(err, have.Unreachable(c.Inventory.Names()...))
}
