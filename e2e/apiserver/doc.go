// SPDX-License-Identifier: Apache-2.0

// Package apiserver tests the steps that write to the API against the real server, and reads the results with
// kubectl. Its tests need the tag apiserver and a bundle: `make apiserver` runs them.
package apiserver
