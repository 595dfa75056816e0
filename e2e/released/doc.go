// SPDX-License-Identifier: Apache-2.0

// Package released tests that what earlier releases have stored still opens. Each directory in testdata has
// files that the commit of its name wrote, on a cluster in the lab whose keys were thrown away. The state of the
// shim is from its TestUpgrade. They are never changed.
//
// A new release is added to Commits, and gets such samples, a list of its commands in cmd/internal/cli/testdata/released,
// and the baselines that `go test ./internal/rules -run Released -record TREE` writes. The next commit raises version.Version.
package released

// Commits returns those of the releases, the oldest first.
func Commits() []string { return []string{"9fac7d36", "95cfafc5"} }
