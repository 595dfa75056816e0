// SPDX-License-Identifier: Apache-2.0

package addons

import "github.com/muster-project/muster/inventory"

// RuntimeClass lets pods select a runtime of the inventory, and places them on the nodes that have it.
func RuntimeClass(name string) ([]Object, error) {
	return load("runtimeclass.yaml", struct{ Name, Label string }{name, inventory.RuntimeLabel(name)})
}

// TargetPrefix begins the name of the DaemonSet of a Target.
const TargetPrefix = "muster-target-"

// Target has an idle pod with the host's address beside a unit, with the label that kubeadm's pod of that
// program has. The Services of kube-prometheus-stack find their endpoints by it.
type Target struct {
	Label, Program string
	Nodes          []string // none: all
	Image          string   // of a program that waits
}

// Objects returns the DaemonSet.
func (t Target) Objects() ([]Object, error) {
	return load("target.yaml", struct {
		Target
		Name string
	}{t, TargetPrefix + t.Program})
}
