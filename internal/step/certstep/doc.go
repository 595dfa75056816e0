// SPDX-License-Identifier: Apache-2.0

// Package certstep has the steps that issue certificates, and distribute and replace keys.
package certstep
