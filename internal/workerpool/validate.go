// SPDX-License-Identifier: Apache-2.0

package workerpool

import (
	"errors"
	"fmt"
	"regexp"
	"slices"
)

// The limits of a machine's fields keep the records of all pools within one ConfigMap.
var (
	machineName = regexp.MustCompile(`^[\w.:-]{1,63}$`)
	providerID  = regexp.MustCompile(`^[\w.:/@=+()-]{0,200}$`)
)

// Validate returns an error if the name or the provider ID is not one that a driver may list.
func (m Machine) Validate() error {
	switch {
	case !machineName.MatchString(m.Name):
		return errors.New("invalid name")
	case !providerID.MatchString(m.ProviderID):
		return errors.New("invalid providerID")
	}
	return nil
}

// validate checks the record of a pool. The names of its members become arguments of a driver, which runs as root.
func (r Record) validate(pool string) error {
	if r.Failures < 0 {
		return errors.New("failures is negative")
	}
	seen := map[string]bool{}
	for _, m := range r.Members {
		switch {
		case !m.belongsTo(pool):
			return fmt.Errorf("%.70q is not the name of a node of pool %s", m.Name, pool)
		case seen[m.Name]:
			return fmt.Errorf("two nodes have the name %s", m.Name)
		case !slices.Contains([]Phase{Creating, Joining, Ready, Leaving, Deleting}, m.Phase):
			return fmt.Errorf("node %s has the unknown phase %.20q", m.Name, m.Phase)
		}
		if err := m.Machine.Validate(); err != nil {
			return fmt.Errorf("the machine of node %s: %w", m.Name, err)
		}
		seen[m.Name] = true
	}
	return nil
}

// belongsTo reports whether the member has a name that muster creates for a pool.
func (m Member) belongsTo(pool string) bool {
	match := memberName.FindStringSubmatch(m.Name)
	return match != nil && match[1] == pool
}
