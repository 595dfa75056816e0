// SPDX-License-Identifier: Apache-2.0

// Package suite tests the shim's program through containerd's interface, as the
// shim of one pod and as the node's service. MUSTER_TEST_RUNTIME selects a real
// OCI runtime; the default is that of package shimtest.
package suite
