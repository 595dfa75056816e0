// SPDX-License-Identifier: Apache-2.0

// Package driver has the sources of a pool's machines. docs/pools.md has the contract of a script.
package driver

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/muster-project/muster/internal/credentials/sshkey"
	"github.com/muster-project/muster/internal/workerpool"
	"github.com/muster-project/muster/inventory"
)

// Driver provides machines. Create and Delete can be repeated, and are called only if the list is not Borrowed.
type Driver interface {
	List(ctx context.Context) (List, error)
	Create(ctx context.Context, name string) error
	Delete(ctx context.Context, name string) error
}

// List has all machines of a pool.
type List struct {
	Machines []workerpool.Machine `json:"machines"`
	// External is set if another program creates and deletes the machines, and all of them are to join.
	External bool `json:"external,omitempty"`
	// Borrowed is set if members get one of these machines, and give it back.
	Borrowed bool `json:"-"`
}

const maxHostKey = 160 // bytes; enough for Ed25519, and ECDSA with P-256

// parse reads the output of a script. Any doubt is an error, because a machine that is missing counts as deleted.
func parse(text []byte) (List, error) {
	var list List
	if err := json.Unmarshal(text, &list); err != nil {
		return List{}, fmt.Errorf("invalid output %.40q: %w", text, err)
	}
	if list.Machines == nil {
		return List{}, errors.New(`the output has no list "machines"`)
	}
	seen := map[string]bool{}
	for i, m := range list.Machines {
		if err := check(&list.Machines[i]); err != nil {
			return List{}, fmt.Errorf("machine %.70q: %w", m.Name, err)
		}
		if seen[m.Name] {
			return List{}, fmt.Errorf("two machines have the name %s", m.Name)
		}
		seen[m.Name] = true
	}
	list.Borrowed = list.External
	return list, nil
}

func check(m *workerpool.Machine) (err error) {
	if err := m.Validate(); err != nil || m.HostKey == "" {
		return err
	}
	if m.HostKey, err = sshkey.Normalize(m.HostKey); err != nil || len(m.HostKey) > maxHostKey {
		return errors.New("hostKey is not a public Ed25519 or ECDSA P-256 key")
	}
	return nil
}

// Spares are the machines that the inventory lists.
type Spares []inventory.SpareMachine

// List names each machine by its address.
func (s Spares) List(context.Context) (List, error) {
	list := List{Borrowed: true}
	for _, m := range s {
		list.Machines = append(list.Machines, workerpool.Machine{Name: m.Addresses[0].String(), Addresses: m.Addresses, HostKey: m.HostKey})
	}
	return list, nil
}

var errNoDriver = errors.New("the pool has no driver any more: put it back into the inventory until its machines are deleted")

// Create returns an error.
func (Spares) Create(context.Context, string) error { return errNoDriver }

// Delete returns an error.
func (Spares) Delete(context.Context, string) error { return errNoDriver }
