// SPDX-License-Identifier: Apache-2.0

package query

import (
	"cmp"
	"context"
	"fmt"

	"github.com/muster-project/muster/internal/agent/facts"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases/preflight"
)

// ForeignError is a host of another cluster than the inventory's.
type ForeignError struct{ Host, Has, Wants string }

func (e *ForeignError) Error() string {
	return fmt.Sprintf("%s belongs to cluster %s, the inventory is of cluster %s: use the other cluster's file, or restore `cluster: %[2]s` if that was edited", e.Host, e.Has, e.Wants)
}

// RenamedError is a machine that has another name in the inventory than in its cluster. Pods, volumes
// and members of etcd are found by the name and the machine by its address, so a plan would check
// one host and change another.
type RenamedError struct{ Host, Has string }

func (e *RenamedError) Error() string {
	return fmt.Sprintf("%s: the machine at this address is %s in the cluster: correct the name or the address in the inventory. "+
		"To rename a host, run `muster remove %[2]s` before the edit and `muster join %[1]s` after it", e.Host, e.Has)
}

// CheckMark returns an error if a host belongs to another cluster, has another name in it, or was installed by a newer muster.
func CheckMark(ctx context.Context, r Runner, inv inventory.Inventory, host string) error {
	ctx, cancel := context.WithTimeout(ctx, Timeout)
	defer cancel()
	out, _ := r.Run(ctx, host, "cat", facts.ClusterFile)
	mark := string(out)
	return cmp.Or(facts.CheckFormat(mark), Foreign(inv, host, facts.ClusterOf(mark)), Renamed(inv, host, facts.ClusterOf(mark), mark))
}

// Foreign returns a *ForeignError if a host belongs to a cluster other than the inventory's.
func Foreign(inv inventory.Inventory, host, cluster string) error {
	if cluster == "" || cluster == inv.Cluster {
		return nil
	}
	return &ForeignError{Host: host, Has: cluster, Wants: inv.Cluster}
}

// Renamed returns a *RenamedError if a host of the inventory's cluster has another name in its mark.
func Renamed(inv inventory.Inventory, host, cluster, mark string) error {
	marked := preflight.HostName(mark)
	if cluster != inv.Cluster || marked == "" || marked == host {
		return nil
	}
	return &RenamedError{Host: host, Has: marked}
}
