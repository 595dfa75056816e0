// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"fmt"
	"slices"

	"golang.org/x/sys/unix"
)

// cores has the load of each processor by its number, as [machineRecord.load] has it. Each
// machine has one processor: UML moved between two is ten times slower in all that
// crosses its kernel.
type cores map[int]int

// load is the part that a machine has in the work of its processor: a control plane has
// at least twice that of a worker at rest, and all others wait for it.
func (m machineRecord) load() int {
	if slices.Contains(m.Roles, roleControlPlane) {
		return 3
	}
	return 1
}

// newCores adds up the running machines of all labs but one on the processors that this
// process may use.
func newCores(except string) (cores, error) {
	usable, err := usableCores()
	if err != nil {
		return nil, err
	}
	count := cores{}
	for _, c := range usable {
		count[c] = 0
	}
	labs, err := names()
	if err != nil {
		return nil, err
	}
	for _, name := range labs {
		if name != except {
			count.addLab(name)
		}
	}
	return count, nil
}

// addLab adds what it can read of another lab: one that is broken, or is
// being removed, is no reason against this one.
func (c cores) addLab(name string) {
	l, err := Open(name)
	if err != nil {
		return
	}
	for _, m := range l.record.Machines {
		p, err := loadProcess(l.dir.machine(m.Name, processFile))
		if err != nil {
			continue
		}
		if state, err := p.State(); err == nil && state != Stopped {
			c.add(m)
		}
	}
}

// add adds a machine on its processor. One that this process may not use is none of its
// choices.
func (c cores) add(m machineRecord) {
	if _, usable := c[m.Core]; usable {
		c[m.Core] += m.load()
	}
}

// take returns the processor with the least load, of several the one with the lowest
// number, and adds the machine there.
func (c cores) take(m machineRecord) int {
	best := -1
	for core, n := range c {
		if best < 0 || n < c[best] || n == c[best] && core < best {
			best = core
		}
	}
	c[best] += m.load()
	return best
}

// usableCores lists the processors that this process may run on.
func usableCores() ([]int, error) {
	var set unix.CPUSet
	if err := unix.SchedGetaffinity(0, &set); err != nil {
		return nil, fmt.Errorf("ask for the usable processors: %w", err)
	}
	var list []int
	for i := 0; len(list) < set.Count(); i++ {
		if set.IsSet(i) {
			list = append(list, i)
		}
	}
	return list, nil
}
