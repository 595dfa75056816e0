// SPDX-License-Identifier: Apache-2.0

// Command fake-runc is the OCI runtime of package shimtest.
package main

import (
	"os"

	"github.com/muster-project/muster/internal/daemon/shim/shimtest"
)

func main() { os.Exit(shimtest.Runtime(os.Args)) }
