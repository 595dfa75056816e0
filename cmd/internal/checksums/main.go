// SPDX-License-Identifier: Apache-2.0

// Command checksums records the checksums of the projects' release files in the source tree. `make checksums` runs it.
package main

import (
	"context"
	"flag"
	"fmt"
	"os"

	"github.com/muster-project/muster/internal/bundle/build"
)

func main() {
	check := flag.Bool("check", false, "only fail if a checksum is not recorded")
	flag.Parse()
	if err := run(*check); err != nil {
		fmt.Fprintln(os.Stderr, "checksums:", err)
		os.Exit(1)
	}
}

func run(check bool) error {
	if check {
		if missing := build.Unrecorded(); len(missing) > 0 {
			return fmt.Errorf("%d release files have no recorded checksum, such as %s: run `make checksums`, and commit the result", len(missing), missing[0])
		}
		return nil
	}
	list, err := build.Checksums(context.Background())
	if err != nil {
		return err
	}
	return os.WriteFile("internal/bundle/build/releases.sha256", list, 0o644)
}
