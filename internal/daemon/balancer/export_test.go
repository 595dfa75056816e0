// SPDX-License-Identifier: Apache-2.0

package balancer

import (
	"os"
	"time"
)

// Hasten makes everything but the limits of the kernel faster.
func (b *Balancer) Hasten() {
	b.timing = timing{
		check: 50 * time.Millisecond, recheck: 20 * time.Millisecond, tick: 20 * time.Millisecond,
		status: 20 * time.Millisecond, retryWatch: 20 * time.Millisecond,
	}
}

// Inherit gives the files that systemd would hand to the process.
func (b *Balancer) Inherit(files []*os.File) { b.store.files = func() []*os.File { return files } }
