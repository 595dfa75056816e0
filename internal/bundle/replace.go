// SPDX-License-Identifier: Apache-2.0

package bundle

import (
	"errors"
	"io/fs"
	"slices"
	"strings"
)

// WithKubernetes returns a bundle that has the programs of Kubernetes from another one, and
// everything else from b: a cluster that returns to an older version of Kubernetes keeps the
// other programs.
func (b *Bundle) WithKubernetes(from *Bundle) *Bundle {
	return b.with(from, isKubernetes)
}

// WithoutKubernetes returns a bundle with which a cluster of any version is inspected, and none is installed.
func (b *Bundle) WithoutKubernetes() *Bundle {
	rest := *b
	rest.artifacts = slices.DeleteFunc(b.Artifacts(), isKubernetes)
	return &rest
}

func isKubernetes(a Artifact) bool {
	name, _, _ := strings.Cut(a.Name, "-")
	return name == "kubernetes"
}

// Release returns the version of muster whose muster-node the bundle has, or "" if it has none.
func (b *Bundle) Release() string {
	for _, a := range b.artifacts {
		if strings.HasPrefix(a.Name, "muster-node") && strings.HasPrefix(a.Module, "github.com/muster-project/muster@") {
			return a.Version
		}
	}
	return ""
}

// WithEtcd returns a bundle that has muster-etcd from another one, and everything else from b.
func (b *Bundle) WithEtcd(from *Bundle) *Bundle {
	return b.with(from, func(a Artifact) bool { return strings.HasPrefix(a.Name, etcdProgram) })
}

func (b *Bundle) with(from *Bundle, taken func(Artifact) bool) *Bundle {
	merged := *b
	merged.others = slices.Concat(b.others, from.others, []string{from.path})
	merged.files = either{b.files, from.files}
	merged.artifacts = slices.DeleteFunc(slices.Clone(b.artifacts), taken)
	for _, a := range from.artifacts {
		if taken(a) {
			merged.artifacts = append(merged.artifacts, a)
		}
	}
	return &merged
}

// either has the files of two file systems. Blobs are named by their content, so it does not
// matter which one has them.
type either struct{ first, second fs.FS }

func (e either) Open(name string) (fs.File, error) {
	f, err := e.first.Open(name)
	if errors.Is(err, fs.ErrNotExist) {
		return e.second.Open(name)
	}
	return f, err
}
