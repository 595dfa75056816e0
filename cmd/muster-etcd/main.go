// SPDX-License-Identifier: Apache-2.0

package main

import (
	"os"

	"github.com/muster-project/muster/internal/daemon/etcd/daemon"
)

func main() { os.Exit(daemon.Main()) }
