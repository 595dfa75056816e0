// SPDX-License-Identifier: Apache-2.0

// Package secret has texts that may not be printed.
package secret

import (
	"fmt"
	"io"
)

// Text is a password. It is encoded as JSON for the hosts that need it, and "***" wherever package
// fmt prints it.
type Text string

// Format prints *** for every verb.
func (Text) Format(f fmt.State, _ rune) { _, _ = io.WriteString(f, "***") } // fails with what f writes to
