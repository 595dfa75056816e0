// SPDX-License-Identifier: Apache-2.0

package etcd

import "fmt"

// Program is what `muster-etcd version -o json` prints.
type Program struct {
	APIVersion string `json:"apiVersion"`
	Etcd       string `json:"etcd"` // version of the server in it, such as 3.7.5
}

// Unreported is the version of etcd in a muster-etcd that lacks the command `version`.
const Unreported = "3.6.16"

// MinorBefore returns the minor version before that of a release: 3.6 for 3.7.5. Members can
// change between these two, and no others. It returns "" for a text that is no version.
func MinorBefore(release string) string {
	var major, minor int
	if _, err := fmt.Sscanf(release, "%d.%d", &major, &minor); err != nil {
		return ""
	}
	return fmt.Sprintf("%d.%d", major, minor-1)
}

// OldestUpgradable returns the oldest release from which members may be upgraded to a minor version
// (https://etcd.io/docs/v3.7/upgrades/upgrade_3_7/).
func OldestUpgradable(minor string) string {
	if minor == "3.7" {
		return "3.6.11"
	}
	return MinorBefore(minor) + ".0"
}
