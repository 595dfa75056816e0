// SPDX-License-Identifier: Apache-2.0

// Package stdio connects the input and output of a container's processes.
//
// A process gets pipes of its own instead of the fifos that containerd created,
// so that it can open /dev/stdout again as its own user, and never writes to a
// pipe without a reader while containerd restarts. splice(2) transfers its
// output: the kernel moves pages from one pipe to the other, so that no data is
// lost if the program ends.
package stdio
