// SPDX-License-Identifier: Apache-2.0

// Package tree copies a directory that is being written, in passes. Each pass sends only the blocks that have changed
// since the one before, so a last pass is short, and gives an exact copy if the writers are stopped during it.
//
// Owners, modes, modification times, hard links, holes and extended attributes are copied. No symbolic link is followed.
package tree
