// SPDX-License-Identifier: Apache-2.0

// Package noetcd replaces etcd.
package noetcd

// Name is printed.
const Name = "no etcd"
