// SPDX-License-Identifier: Apache-2.0

// Package fleet has lists of clusters. It reads their inventory files, selects some by their labels, and
// changes them in waves: [List] finds the clusters of a [Fleet], [Ask] queries them, [Fleet.Propose] returns what would
// change, and [Fleet.Apply] does that. [Rollout] has the waves for other work.
package fleet

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/muster-project/muster/internal/inventoryfile"
	"github.com/muster-project/muster/internal/text/nearest"
	"github.com/muster-project/muster/inventory"
)

// Cluster is a cluster of a fleet, as its inventory file describes it.
type Cluster struct {
	Name      string // the path of the file if that names no cluster
	File      string // path of the inventory file
	Labels    map[string]string
	Inventory inventory.Inventory // empty if the file has faults
	Source    []byte              // as List.Read returns it
	// Err is why the file cannot be used: its faults, or *ConflictErrors.
	Err error

	unlabelled bool // which labels the cluster has is not known, because of the faults
}

// List names the clusters of a fleet.
type List struct {
	// Paths are inventory files, directories of them, and patterns of filepath.Glob.
	Paths []string
	// Skip are names of clusters, or paths of files, that are left out.
	Skip []string
	// Selector selects clusters by their labels; nil is all.
	Selector labels.Selector
	// Read reads an inventory file, and returns its text, too. If it is nil, files are read as by cluster.Open.
	Read func(path string) (inventory.Inventory, []byte, error)
}

// Clusters returns the clusters of a list, sorted by name. A file that cannot be used is part of them, with
// its Err: if its labels are not known, it is selected. The error is about the list itself.
func (l List) Clusters() ([]Cluster, error) {
	paths, err := files(l.Paths)
	if err != nil {
		return nil, err
	}
	all := make([]Cluster, len(paths))
	for i, path := range paths {
		all[i] = l.read(path)
	}
	slices.SortFunc(all, func(a, b Cluster) int { return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.File, b.File)) })
	if all, err = without(all, l.Skip); err != nil {
		return nil, err
	}
	markConflicts(all)
	selected := slices.DeleteFunc(slices.Clone(all), func(c Cluster) bool { return !c.matches(l.Selector) })
	switch {
	case len(all) == 0:
		return nil, errors.New("no cluster is left")
	case len(selected) == 0:
		return nil, fmt.Errorf("none of %d clusters has labels that match %q", len(all), l.Selector)
	}
	return selected, nil
}

func (l List) read(path string) Cluster {
	if l.Read == nil {
		l.Read = inventoryfile.ReadInstalled
	}
	inv, source, err := l.Read(path)
	if err != nil {
		return damaged(path, err)
	}
	return Cluster{Name: inv.Cluster, File: path, Labels: inv.Labels, Inventory: inv, Source: source}
}

func (c Cluster) matches(s labels.Selector) bool {
	return s == nil || c.unlabelled || s.Matches(labels.Set(c.Labels))
}

// without returns the clusters that are not skipped. A name that no cluster has is an error.
func without(all []Cluster, skip []string) ([]Cluster, error) {
	var errs []error
	for _, name := range skip {
		is := func(c Cluster) bool { return c.Name == name || c.File == filepath.Clean(name) }
		if !slices.ContainsFunc(all, is) {
			errs = append(errs, unknown(all, name))
		}
		all = slices.DeleteFunc(slices.Clone(all), is)
	}
	return all, errors.Join(errs...)
}

func unknown(all []Cluster, name string) error {
	var names []string
	for _, c := range all {
		names = append(names, c.Name)
	}
	if near := nearest.One(name, names); near != "" {
		return fmt.Errorf("no cluster has the name %s; did you mean %s?", name, near)
	}
	return fmt.Errorf("no cluster has the name %s", name)
}

// Each calls do with the index of each of n clusters, for at most atOnce of them at a time, and returns when
// all calls have. After the end of ctx it begins no more.
func Each(ctx context.Context, n, atOnce int, do func(i int)) {
	var group errgroup.Group
	group.SetLimit(max(atOnce, 1))
	for i := range n {
		group.Go(func() error {
			if ctx.Err() == nil {
				do(i)
			}
			return nil
		})
	}
	_ = group.Wait() // the calls return no errors
}

// ConflictError is a cluster, or some of its hosts, that another inventory file has, too.
type ConflictError struct {
	File, Other string
	Cluster     string
	Hosts       []string // of File; empty if the clusters have the same name
}

func (e *ConflictError) Error() string {
	if len(e.Hosts) == 0 {
		return fmt.Sprintf("%s: %s has a cluster %s, too: give each cluster its own name", e.File, e.Other, e.Cluster)
	}
	return fmt.Sprintf("%s: %s has the machine of %s, too: a machine belongs to one cluster", e.File, e.Other, strings.Join(e.Hosts, ", "))
}

// ExitCode is that of faults of an inventory.
func (e *ConflictError) ExitCode() int { return inventory.Faults{}.ExitCode() }
