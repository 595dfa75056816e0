// SPDX-License-Identifier: Apache-2.0

// Command muster-storage runs on control planes. It is the controller of local volumes, and decodes the objects of a backup.
package main

import (
	"os"

	"github.com/muster-project/muster/cmd/internal/storagecmd"
)

func main() { os.Exit(storagecmd.Main()) }
