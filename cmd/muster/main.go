// SPDX-License-Identifier: Apache-2.0

// Command muster turns plain Linux machines into a Kubernetes cluster over SSH
// and keeps it as its inventory file says.
package main

import (
	"context"
	"os"

	"github.com/spf13/cobra"
)

func main() {
	cobra.EnableCommandSorting = false // phases are listed in their order, commands as they are needed
	sudoPassword.takeVariable()
	ctx, stuck := interruptible(context.Background())
	code := make(chan int, 1)
	go func() { code <- run(ctx, os.Args[1:], streams{os.Stdin, os.Stdout, os.Stderr}) }()
	select {
	case c := <-code:
		os.Exit(c)
	case <-stuck:
		printStuck(os.Stderr)
		os.Exit(exitInterrupted)
	}
}
