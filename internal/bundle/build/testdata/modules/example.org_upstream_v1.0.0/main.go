// SPDX-License-Identifier: Apache-2.0

// Command upstream stands for a program of another project that links in more
// than is needed.
package main

import (
	_ "example.org/upstream/clouds"
	"example.org/upstream/store"
)

func main() { println(store.Name()) }
