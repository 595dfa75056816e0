// SPDX-License-Identifier: Apache-2.0

package proxier

import "time"

// Pending has the sizes of an [Inbox].
type Pending struct {
	Services, Slices int
	Since            time.Time // of the oldest change; zero if there is none
}

// Pending returns the number of waiting changes.
func (b *Inbox) Pending() Pending {
	b.mu.Lock()
	defer b.mu.Unlock()
	return Pending{Services: len(b.services), Slices: len(b.slices), Since: b.since}
}

// drifted reports whether another program has changed the kernel's state since
// the last pass.
func (b *Inbox) drifted() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.drift != ""
}
