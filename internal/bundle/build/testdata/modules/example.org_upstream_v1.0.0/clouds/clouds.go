// SPDX-License-Identifier: Apache-2.0

// Package clouds is used for what it does at its start.
package clouds

func init() { println("clouds") }
