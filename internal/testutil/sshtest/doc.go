// SPDX-License-Identifier: Apache-2.0

// Package sshtest is an SSH server in the test's process. A function answers its
// commands; it forwards connections like a bastion, and simulates faults. It
// records what clients request, and listens on loopback only.
package sshtest
