// SPDX-License-Identifier: Apache-2.0

// Command muster-pools runs on the control planes of a cluster with worker pools. It adds, removes and
// replaces their members, and answers cluster-autoscaler.
package main

import (
	"os"

	"github.com/muster-project/muster/cmd/internal/poolscmd"
)

func main() { os.Exit(poolscmd.Main()) }
