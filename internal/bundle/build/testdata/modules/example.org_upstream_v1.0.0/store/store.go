// SPDX-License-Identifier: Apache-2.0

// Package store selects a store.
package store

import (
	"example.org/upstream/etcd"
)

// Name is printed.
func Name() string { return etcd.Name }
