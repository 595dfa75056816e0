// SPDX-License-Identifier: Apache-2.0

package bundle

import "slices"

// Architectures returns the architectures of hosts, by their names in Go. One bundle can
// have the programs and images of several.
func Architectures() []string { return []string{"amd64", "arm64"} }

// NameFor returns the name of an artifact that is built for an architecture. Those for
// amd64 have plain names, and an architecture that is not known counts as amd64.
func NameFor(artifact, arch string) string {
	if arch == "" || arch == "amd64" {
		return artifact
	}
	return artifact + "-" + arch
}

// Architectures returns those that the bundle has Kubernetes for.
func (b *Bundle) Architectures() []string {
	return slices.DeleteFunc(Architectures(), func(arch string) bool {
		return !slices.ContainsFunc(b.artifacts, func(a Artifact) bool { return a.Name == NameFor("kubernetes", arch) })
	})
}
