// SPDX-License-Identifier: Apache-2.0

// Command containerd-shim-muster-v2 is a shim for containerd, runtime
// io.containerd.muster.v2. containerd runs it with start and delete; as a service
// it handles all pods of a node.
package main

import (
	"os"

	"github.com/muster-project/muster/cmd/internal/shimcmd"
)

func main() { os.Exit(shimcmd.Main()) }
