// SPDX-License-Identifier: Apache-2.0

// Command proxier measures muster-proxier beside kube-proxy. Both are the real
// programs. They run in one lab machine, each in a new network namespace,
// against an API server in that machine which serves them the same objects
// from memory. It prints what it found and, with -out, puts it into two
// sections of a Markdown file. Nothing in here asserts a time.
//
// The part `updates` measures how fast the kernel follows the API, and what
// that costs. The part `traffic` measures connections through the rules that
// the programs have written. -only selects one part.
//
// The same program runs inside the machine: as node it measures the updates of
// one contender, and as traffic the connections through all of them.
package main

import (
	"context"
	"io"
	"os"

	"github.com/muster-project/muster/e2e/program"
)

func main() {
	os.Exit(program.Main("bench", run))
}

// run is the program.
func run(ctx context.Context, args []string, out, errOut io.Writer) error {
	role := ""
	if len(args) > 0 {
		role = args[0]
	}
	switch role {
	case "node":
		return measureNode(ctx, args[1:], out, errOut)
	case "traffic":
		return measureTraffic(ctx, args[1:], out, errOut)
	}
	return operate(ctx, args, out, errOut)
}
