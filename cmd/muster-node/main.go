// SPDX-License-Identifier: Apache-2.0

// Command muster-node is the part of muster that runs on each host. muster
// uploads it once, starts it over SSH as `muster-node serve` and drives it over
// that session's stdin and stdout. Units of the cluster run its other commands:
// cni-config by flanneld, reconcile and balance on every node, renew on every host,
// replicate on two hosts, approve, vip, addresses and sign on control-plane hosts. The container runtime runs cni.
package main

import (
	"os"

	"github.com/muster-project/muster/cmd/internal/nodecmd"
)

func main() { os.Exit(nodecmd.Main()) }
