// SPDX-License-Identifier: Apache-2.0

// Command muster turns plain Linux machines into a Kubernetes cluster over SSH
// and keeps it as its inventory file says.
package main

import (
	"os"

	"github.com/muster-project/muster/cmd/internal/cli"
)

func main() { os.Exit(cli.Main()) }
