// SPDX-License-Identifier: Apache-2.0

// Command muster-proxier implements Kubernetes Services on its host, with IPVS.
// It replaces kube-proxy and reads its configuration file; package proxier lists
// the supported features.
package main

import (
	"os"

	"github.com/muster-project/muster/internal/daemon/proxier/daemon"
)

func main() { os.Exit(daemon.Main()) }
