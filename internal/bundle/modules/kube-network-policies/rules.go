// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/google/nftables"
	"k8s.io/klog/v2"
)

const (
	table = "kube-network-policies" // of the controller; family inet
	// hold is the table with which muster-network-policies.service holds the connections of pods after
	// a boot.
	hold  = "muster-hold"
	queue = 100 // of nfnetlink_queue, to which the rules send packets
)

// rules are the controller's in the kernel.
type rules struct {
	// written is set when they have existed. Once deleted, they are written again only if a policy
	// selects a pod of this node.
	written atomic.Bool
}

// interval is how long the pods may be open after another program has deleted the rules.
const interval = 500 * time.Millisecond

// keep has the controller write its rules again if they are missing, and ends the hold when they
// exist.
func (r *rules) keep(ctx context.Context, write func()) {
	last := ""
	for ctx.Err() == nil {
		err := r.check(write)
		if now := fmt.Sprint(err); err != nil && now != last {
			last = now
			klog.Errorf("%v", err)
		}
		select {
		case <-ctx.Done():
		case <-time.After(interval):
		}
	}
}

func (r *rules) check(write func()) error {
	c, err := nftables.New()
	if err != nil {
		return err
	}
	tables, err := c.ListTablesOfFamily(nftables.TableFamilyINet)
	if err != nil {
		return fmt.Errorf("list nftables tables: %w", err)
	}
	find := func(name string) int {
		return slices.IndexFunc(tables, func(t *nftables.Table) bool { return t.Name == name })
	}
	if find(table) < 0 {
		write()
		return nil
	}
	r.written.Store(true)
	held := find(hold)
	if held < 0 || !listens() {
		return nil
	}
	c.DelTable(tables[held])
	if err := c.Flush(); err != nil {
		return fmt.Errorf("delete nftables table inet %s: %w", hold, err)
	}
	return nil
}

// ready returns an error if no policy is enforced.
func (r *rules) ready() error {
	if !listens() {
		return errors.New("the controller does not work yet")
	}
	if !r.written.Load() {
		return fmt.Errorf("the kernel has no nftables table inet %s: it needs the module nft_queue", table)
	}
	return nil
}

// listens reports whether the controller receives packets, which it does after it has read all
// policies and written its rules (proc_pid_net(5): the first field is the queue).
func listens() bool {
	queues, err := os.ReadFile("/proc/net/netfilter/nfnetlink_queue")
	if err != nil {
		return false
	}
	for line := range strings.Lines(string(queues)) {
		if f := strings.Fields(line); len(f) > 0 && f[0] == strconv.Itoa(queue) {
			return true
		}
	}
	return false
}
