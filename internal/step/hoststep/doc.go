// SPDX-License-Identifier: Apache-2.0

// Package hoststep has the steps that change a host itself: its programs, packages, settings and power.
package hoststep
