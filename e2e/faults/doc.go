// SPDX-License-Identifier: Apache-2.0

// Package faults tests muster on a fake fleet with faults that a seed chooses. docs/fake-fleet.md has
// the properties, and `make faults` runs thousands of seeds.
package faults
