// SPDX-License-Identifier: Apache-2.0

package addons

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"net/netip"
	"regexp"
	"slices"
	"strings"

	"github.com/muster-project/muster/internal/catalogue"
	"github.com/muster-project/muster/inventory"
)

// Input is what the manifests of add-ons in package catalogue can use. Names that an add-on does
// not have are errors.
type Input struct {
	Inventory inventory.Inventory
	Images    map[string]string // references, by artifact
	// Checksum changes with the content of the images, which can change under the same reference, as
	// when Go has a fix. In the template of a pod it makes Kubernetes replace the pod.
	Checksum string
	// ServiceIPs are the fixed addresses of the add-on's Service, one for each IP family.
	ServiceIPs []netip.Addr
	addon      inventory.Addon
}

// Image returns the reference of an image.
func (i Input) Image(artifact string) (string, error) {
	ref, ok := i.Images[artifact]
	if !ok {
		return "", fmt.Errorf("the catalogue has no image %s for the add-on", artifact)
	}
	return ref, nil
}

// Option returns the value of an option, and Options all values of one that is a list.
func (i Input) Option(name string) (string, error) {
	values, err := i.Options(name)
	return strings.Join(values, ""), err
}

// Options returns the values of an option.
func (i Input) Options(name string) ([]string, error) {
	values, ok := i.addon.Options[name]
	if !ok {
		return nil, fmt.Errorf("the catalogue has no option %s for the add-on", name)
	}
	return values, nil
}

// Labels returns the labels that an option has.
func (i Input) Labels(name string) (map[string]string, error) {
	values, err := i.Options(name)
	return catalogue.Labels(values), err
}

// Has reports whether the inventory has switched on another add-on.
func (i Input) Has(addon string) bool {
	_, on := i.Inventory.Addon(addon)
	return on
}

// Replicas returns how many pods a Deployment has that runs on control planes only: two, or one
// if there is no second host for it.
func (i Input) Replicas() int { return min(2, len(i.Inventory.WithRole(inventory.ControlPlane))) }

// PerHundred returns a quantity for each hundred hosts, rounded up: for programs whose memory
// grows with the cluster, and which need not restart for each host that joins.
func (i Input) PerHundred(quantity int) int { return (i.Inventory.MostHosts() + 99) / 100 * quantity }

// Digest returns a text that changes with each option, for programs that read their configuration
// only when they start.
func (i Input) Digest() string {
	return fmt.Sprintf("%x", sha256.Sum256(fmt.Append(nil, i.addon.Options)))[:16] // in the order of the keys
}

// Members returns a regular expression for the names of the nodes with a member of etcd; empty if
// all members are on hosts of their own.
func (i Input) Members() string {
	var names []string
	for _, h := range i.Inventory.WithRole(inventory.Etcd) {
		if h.IsNode() {
			names = append(names, regexp.QuoteMeta(h.Name))
		}
	}
	return strings.Join(names, "|")
}

// Switched returns an add-on that the inventory has switched on.
func Switched(name string, in Input) (Addon, error) {
	a, on := in.Inventory.Addon(name)
	if !on {
		return Addon{}, fmt.Errorf("add-on %s is not in the inventory", name)
	}
	in.addon = a
	objects, err := load(name+".yaml", in)
	if err != nil {
		return Addon{}, err
	}
	return Addon{Name: name, Images: slices.Sorted(maps.Values(in.Images)), Objects: objects}, nil
}
