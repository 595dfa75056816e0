// SPDX-License-Identifier: Apache-2.0

// Package vagrant has the Vagrantfile of `make vagrant`, and its test with libvirt.
package vagrant
