// SPDX-License-Identifier: Apache-2.0

package saved

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/muster-project/muster/plan"
)

// Change is one way in which the present differs from a saved plan.
type Change struct {
	What  string
	Hosts []string // on which it is so; none if it is about the whole plan
}

// Compare returns how the origin of a plan that is made now differs.
func (o Origin) Compare(now Origin) []Change {
	var all []Change
	differs := func(then, now, format string) {
		if then != now {
			all = append(all, Change{What: fmt.Sprintf(format, then, now)})
		}
	}
	flags := func(o Origin) string { return cmp.Or(strings.Join(o.Flags, " "), "none") }
	differs(o.Cluster, now.Cluster, "the plan is for cluster %s, and the inventory is for %s")
	differs(o.Version, now.Version, "the plan was saved by muster %s, and this is %s")
	differs(o.Bundle, now.Bundle, "the plan is for bundle %s, and this is %s")
	differs(o.Inventory, now.Inventory, "the inventory file was edited: its SHA-256 was %.12s, and is %.12s")
	differs(flags(o), flags(now), "the flags of the plan are %s, and those of this command %s")
	return all
}

// Compare returns how a plan that is made now differs. Hosts with the same difference are in one Change.
func (p Plan) Compare(now Plan) []Change {
	c := changes{all: p.Origin.Compare(now.Origin), index: make(map[string]int)}
	for _, host := range slices.Sorted(maps.Keys(now.Machines)) {
		if then, answered := p.Machines[host]; answered && then != now.Machines[host] {
			c.add(host, "it is another machine now")
		}
	}
	then, current := byKey(p.Steps), byKey(now.Steps)
	for i, s := range p.Steps {
		machine, answers := now.Machines[s.Host]
		switch next, pending := current.steps[then.keys[i]]; {
		case !answers:
			c.add(s.Host, "it cannot be reached now")
		case machine != p.Machines[s.Host]:
		case !pending:
			c.add(s.Host, s.Text+": it is done already, or not planned any more")
		case s != next:
			c.add(s.Host, s.Text+": "+s.compare(next))
		}
	}
	for i, s := range now.Steps {
		machine, answered := p.Machines[s.Host]
		switch _, planned := then.steps[current.keys[i]]; {
		case planned:
		case !answered:
			c.add(s.Host, "the plan leaves it out, and it has steps to do")
		case machine == now.Machines[s.Host]:
			c.add(s.Host, s.Text+": it has to be done now, and is not in the plan")
		}
	}
	return c.all
}

// Rest returns the plan without the steps that are done now, for a run that continues its first part.
func (p Plan) Rest(now Plan) Plan {
	then, pending := byKey(p.Steps), byKey(now.Steps)
	p.Steps = nil
	for _, k := range then.keys {
		if _, left := pending.steps[k]; left {
			p.Steps = append(p.Steps, then.steps[k])
		}
	}
	return p
}

func (s Step) compare(now Step) string {
	switch {
	case s.State != now.State:
		return "its state could be read only when the plan was saved, or only now"
	case s.Wanted != now.Wanted:
		return "it would have another result now"
	case s.Present != now.Present:
		return "what it overwrites has changed"
	case s.Restarts != now.Restarts:
		return "whether it restarts a running service has changed"
	}
	return "its diff is not the one in the saved plan"
}

// key identifies a step. A task may have several with the same text.
type key struct {
	task   plan.ID
	text   string
	number int
}

// keyed are steps by their keys, and the keys in the order of the steps.
type keyed struct {
	steps map[key]Step
	keys  []key
}

func byKey(steps []Step) keyed {
	all := keyed{steps: make(map[key]Step)}
	seen := make(map[key]int)
	for _, s := range steps {
		first := key{s.Task, s.Text, 0}
		k := key{s.Task, s.Text, seen[first]}
		seen[first]++
		all.steps[k], all.keys = s, append(all.keys, k)
	}
	return all
}

type changes struct {
	all   []Change
	index map[string]int // by Change.What
}

func (c *changes) add(host, what string) {
	i, known := c.index[what]
	if !known {
		i, c.index[what] = len(c.all), len(c.all)
		c.all = append(c.all, Change{What: what})
	}
	if !slices.Contains(c.all[i].Hosts, host) {
		c.all[i].Hosts = append(c.all[i].Hosts, host)
	}
}
