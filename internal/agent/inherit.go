// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"os"
	"path/filepath"
	"slices"

	"github.com/muster-project/muster/internal/step"
)

// inherit returns the entry for what the cluster takes over with its former state; see
// step.Touch.Inherited. Only a directory is kept, without content: it may be a mount point.
func (j *Journal) inherit(t step.Touch) (*Before, error) {
	b := &Before{Touch: t}
	if t.Kind != step.TouchPath || !t.Whole {
		return b, nil
	}
	info, err := os.Lstat(j.host.Path(t.Name))
	if err != nil || !info.IsDir() {
		return b, ignoreGone(err)
	}
	b.setAttributes(info)
	b.Holds = []string{}
	return b, nil
}

// belowInherited reports whether a path is in a directory that a reset empties. The journal must not
// keep such files: they may be keys, and an API server notices a new certificate only when the last
// link to the former one is removed (k8s.io/apiserver/pkg/server/dynamiccertificates).
func (j *Journal) belowInherited(t step.Touch) bool {
	if t.Kind != step.TouchPath {
		return false
	}
	for dir := filepath.Dir(t.Name); dir != filepath.Dir(dir); dir = filepath.Dir(dir) {
		if j.known[touchKey{step.TouchPath, dir}].Inherited {
			return true
		}
	}
	return false
}

// adopted reports whether the host was part of the cluster before muster changed it.
func adopted(entries []Entry) bool {
	return slices.ContainsFunc(entries, func(e Entry) bool { return e.Before != nil && e.Before.Inherited })
}

// afterAdoption replaces the comparison with the host before, which would list all of the cluster.
const afterAdoption = "it was a node of kubeadm, whose data and keys are deleted too; the packages of Kubernetes and containerd are left, " +
	"with their services disabled, and so are firewall rules until the next reboot"
