// SPDX-License-Identifier: Apache-2.0

// Package etcd is what noetcd replaces.
package etcd

// Name is printed.
const Name = "etcd"
