// SPDX-License-Identifier: Apache-2.0

// Package adoptstep has the steps that take a host over from kubeadm.
package adoptstep
