// SPDX-License-Identifier: Apache-2.0

// Package etcdstep has the steps that change the members and the data of etcd.
package etcdstep
