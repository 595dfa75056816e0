// SPDX-License-Identifier: Apache-2.0

// Package released tests that what earlier releases have stored still opens, and that what their docs show still exists.
// Each directory in testdata has files that the commit of its name wrote, on a cluster in the lab whose keys were thrown
// away. The state of the shim is from its TestUpgrade. They are never changed.
//
// A new release is added to Commits, and gets such samples, and one of its journal in internal/agent/testdata/released. What its docs
// add goes into this package (Go examples and names, keys, metrics) and into cmd/internal/cli/testdata/released (commands,
// output). The next commit raises version.Version.
package released

// Commits returns those of the releases, the oldest first.
func Commits() []string { return []string{"9fac7d36", "95cfafc5", "2e888a9e"} }
