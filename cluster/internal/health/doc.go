// SPDX-License-Identifier: Apache-2.0

// Package health collects evidence about a cluster, and judges it.
package health
