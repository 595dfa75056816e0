// SPDX-License-Identifier: Apache-2.0

// Package kubernetes has the releases of Kubernetes that muster installs.
package kubernetes

import (
	"strings"

	"k8s.io/apimachinery/pkg/util/version"
)

// A Release is a release of Kubernetes that muster builds. Its sources are pinned in
// internal/bundle/modules/kubernetes-MINOR.
type Release struct {
	Version string // three numbers without a leading v: 1.37.3
	Date    string // of the release, in RFC 3339
}

// Releases returns the releases that muster builds: one of each supported minor release, the
// newest first.
func Releases() []Release {
	return []Release{
		{"1.37.3", "2026-11-25T10:39:40Z"},
		{"1.36.8", "2026-12-08T22:09:26Z"},
		{"1.35.12", "2026-12-08T22:10:19Z"},
	}
}

// Newest returns the release that is installed if no other is named.
func Newest() Release { return Releases()[0] }

// Minor returns the minor release that r belongs to, such as 1.37.
func (r Release) Minor() string { return r.Version[:strings.LastIndexByte(r.Version, '.')] }

// Includes reports whether a version is of the same minor release as r.
func (r Release) Includes(v string) bool { return strings.HasPrefix(v, r.Minor()+".") }

// Supported reports whether muster can install a version of three numbers: whether it is of a
// supported minor release. Patch releases that muster does not build itself can be taken from
// official release files.
func Supported(v string) bool {
	for _, r := range Releases() {
		if r.Includes(v) {
			return true
		}
	}
	return false
}

// Retired reports whether a version of three numbers is older than all supported ones. A cluster may still have it.
func Retired(v string) bool {
	parsed, err := version.ParseGeneric(v)
	return err == nil && len(parsed.Components()) == 3 && parsed.String() == v && parsed.LessThan(version.MustParseGeneric(Nearest(v).Minor()))
}

// Nearest returns the release that is nearest to a version, which may have a leading v or lack
// its last number: that of the same minor release or else of the nearest one. It returns the
// newest release for a text that is no version.
func Nearest(v string) Release {
	all := Releases()
	wanted, err := version.ParseGeneric(v)
	if err != nil {
		return all[0]
	}
	for _, r := range all {
		if minor := version.MustParseGeneric(r.Minor()); wanted.AtLeast(minor) {
			return r
		}
	}
	return all[len(all)-1]
}

// Minors returns the supported minor releases as a text: 1.35, 1.36 and 1.37.
func Minors() string {
	text := ""
	for i, r := range Releases() {
		switch i {
		case 0:
			text = r.Minor()
		case 1:
			text = r.Minor() + " and " + text
		default:
			text = r.Minor() + ", " + text
		}
	}
	return text
}
