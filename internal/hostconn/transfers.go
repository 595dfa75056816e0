// SPDX-License-Identifier: Apache-2.0

package hostconn

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
)

// Transfers is how the bundle has reached the hosts.
type Transfers struct {
	Sent   int64 // bytes that this computer has sent, muster-node included
	Node   int64 // the part of Sent that is muster-node, which is not compressed
	Shared int64 // bytes that hosts have sent each other, as the receivers report them
	// Faults are the transfers between hosts that have failed or were not possible, a line each. The
	// hosts got those blobs from another host, or from this computer.
	Faults []string
}

// ledger collects Transfers.
type ledger struct {
	blobs, node, shared atomic.Int64

	mu     sync.Mutex
	faults []string
}

// Transfers returns the sums of all transfers of the pool so far.
func (p *Pool) Transfers() Transfers {
	p.ledger.mu.Lock()
	defer p.ledger.mu.Unlock()
	node := p.ledger.node.Load()
	return Transfers{Sent: p.ledger.blobs.Load() + node, Node: node, Shared: p.ledger.shared.Load(), Faults: slices.Clone(p.ledger.faults)}
}

// loggedFaults is how many faults are logged: one cause, such as a firewall, affects many hosts.
const loggedFaults = 5

// faultf records a fault of a transfer between hosts, and logs the first ones. Arguments may
// contain any text of a host.
func (p *Pool) faultf(format string, args ...any) {
	text := strings.Join(strings.Fields(fmt.Sprintf("%.300s", fmt.Sprintf(format, args...))), " ")
	p.ledger.mu.Lock()
	defer p.ledger.mu.Unlock()
	p.ledger.faults = append(p.ledger.faults, text)
	switch n := len(p.ledger.faults); {
	case n <= loggedFaults:
		p.logf("warning: %s", text)
	case n == loggedFaults+1:
		p.logf("warning: more transfers between hosts have failed; the run continues, and -o json lists all")
	}
}

func (p *Pool) logf(format string, args ...any) {
	if p.SSH.Logf != nil {
		p.SSH.Logf(format, args...)
	}
}
