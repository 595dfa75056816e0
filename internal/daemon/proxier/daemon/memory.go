// SPDX-License-Identifier: Apache-2.0

package daemon

import (
	"os"
	"runtime/debug"
)

// gcPercent starts garbage collection when the heap has grown by half, not when
// it has doubled. Nearly all garbage is created by the initial lists, whose
// content then stays: with 10,000 Services of 5 endpoints each, the peak is a
// fifth lower and the cold start takes the same time.
const gcPercent = 50

// saveMemory sets gcPercent unless GOGC is set.
func saveMemory() {
	if os.Getenv("GOGC") == "" {
		debug.SetGCPercent(gcPercent)
	}
}
