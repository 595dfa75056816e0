// SPDX-License-Identifier: Apache-2.0

// Package restic runs the program restic on the repository of a volume.
package restic
