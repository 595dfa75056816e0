// SPDX-License-Identifier: Apache-2.0

// Package manifeststep has the steps that apply and prune manifests, charts and add-ons.
package manifeststep
