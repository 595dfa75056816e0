// SPDX-License-Identifier: Apache-2.0

// Package revision has what a control plane needs to install the members of pools without an operator.
// `muster apply` stores it there, after all hosts have taken the same change.
package revision

import (
	"errors"
	"fmt"
	"slices"

	"github.com/muster-project/muster/internal/bundle"
	"github.com/muster-project/muster/internal/credentials/secret"
	"github.com/muster-project/muster/inventory"
)

// Revision is the content of pools.RevisionPath. It does not depend on the operator's computer.
type Revision struct {
	// Source is the inventory file. After a rollback, its version of Kubernetes is not the cluster's.
	Source     string `json:"Source"`
	Kubernetes string `json:"Kubernetes"`
	// Texts are the contents of the files that the inventory refers to; see texts.
	Texts []string `json:"Texts"`
	// Private has the sources of `files` that are private, as indexes in the inventory's Attachments.
	Private []int `json:"Private,omitempty"`
	// Images are the paths of the archives on the control plane.
	Images []string `json:"Images"`
	// Artifacts are all that a plan looks up. Blobs are those that members need, which the control plane has in step.StagedDir.
	Artifacts []bundle.Artifact `json:"Artifacts"`
	Blobs     []string          `json:"Blobs"`
}

// Secrets is the content of pools.SecretsPath.
type Secrets struct {
	Keys      map[string]secret.Text `json:"Keys"`      // private keys of SSH, by pool
	Passwords map[string]secret.Text `json:"Passwords"` // by registry
}

// New returns the revision of an inventory, without images and artifacts.
func New(inv inventory.Inventory, source []byte) Revision {
	r := Revision{Source: string(source), Kubernetes: inv.Kubernetes}
	inv = ForMembers(inv)
	for _, text := range texts(&inv) {
		r.Texts = append(r.Texts, *text)
	}
	for i, a := range inv.Attachments() {
		if a.Private && inv.GivesMode(a.Path) {
			r.Private = append(r.Private, i)
		}
	}
	return r
}

// ForMembers returns an inventory without the parts that do not affect the install of a member.
func ForMembers(inv inventory.Inventory) inventory.Inventory {
	inv.Settings.Manifests, inv.Settings.Charts, inv.Certificates.CA, inv.BundleKeys = nil, nil, nil, nil
	inv.Hosts = slices.Clone(inv.Listed())
	for i := range inv.Hosts {
		inv.Hosts[i].Setup = inventory.Setup{}
	}
	return inv
}

// texts returns the places for the contents of files, in an order that depends only on the inventory.
func texts(inv *inventory.Inventory) []*string {
	all := []*string{&inv.API.Audit.Text, &inv.API.OIDC.CA.Text}
	for i := range inv.Network.Manifests {
		all = append(all, &inv.Network.Manifests[i].Text)
	}
	for i := range inv.Registries.Servers {
		all = append(all, &inv.Registries.Servers[i].CA.Text)
	}
	for _, a := range inv.Attachments() {
		all = append(all, &a.Text)
	}
	return all
}

// Inventory returns what New was given, as ForMembers leaves it.
func (r Revision) Inventory(s Secrets) (inventory.Inventory, error) {
	inv, err := inventory.ParseStored([]byte(r.Source))
	if err != nil {
		return inv, fmt.Errorf("read the stored inventory: %w", err)
	}
	inv = ForMembers(inv)
	inv.Kubernetes, inv.Settings.Images = r.Kubernetes, r.Images
	places := texts(&inv)
	if len(places) != len(r.Texts) {
		return inv, errors.New("the stored files do not match the stored inventory")
	}
	for i, place := range places {
		*place = r.Texts[i]
	}
	for i, a := range inv.Attachments() {
		a.Private = slices.Contains(r.Private, i)
	}
	for i, server := range inv.Registries.Servers {
		inv.Registries.Servers[i].Password.Text = s.Passwords[server.Name]
	}
	return inv, nil
}
