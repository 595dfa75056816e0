// SPDX-License-Identifier: Apache-2.0

package takeover

import (
	"fmt"
	"slices"
)

// layout is one table of iptables: kube-proxy's chains in it, and the jumps of
// all others.
type layout struct {
	own    []string
	others []otherChain
}

type otherChain struct {
	name  string
	base  bool // called by the kernel
	drops bool // its policy is drop
	jumps []Jump
}

// report adds what can be removed to r.
//
// A rule in a base chain that jumps to a chain of kube-proxy is kube-proxy's. A
// rule in any other chain belongs to a program that uses kube-proxy's chains, as
// managers of host ports use KUBE-MARK-MASQ: such a chain stays.
//
// KUBE-FORWARD stays if the policy of FORWARD is drop: it accepts packets of
// established connections and those marked for masquerading, which the
// successor's connections need too.
func (l layout) report(r *Remains, table Table) {
	for _, o := range l.others {
		for _, j := range o.jumps {
			if !slices.Contains(l.own, j.To) {
				continue
			}
			if o.drops && j.To == forwarding {
				r.need(Chain{table, j.To}, fmt.Sprintf("the policy of chain %s is drop, and %s accepts what Services need", o.name, j.To))
			} else if !o.base {
				r.need(Chain{table, j.To}, fmt.Sprintf("chain %s, which is not kube-proxy's, leads to it", o.name))
			}
		}
	}
	for _, o := range l.others {
		for _, j := range o.jumps {
			if _, stays := r.Needed[Chain{table, j.To}]; !stays && slices.Contains(l.own, j.To) {
				r.Jumps = append(r.Jumps, j)
			}
		}
	}
	for _, name := range l.own {
		if _, stays := r.Needed[Chain{table, name}]; !stays {
			r.Chains = append(r.Chains, Chain{table, name})
		}
	}
}

func (r *Remains) need(c Chain, why string) {
	if r.Needed == nil {
		r.Needed = map[Chain]string{}
	}
	if _, known := r.Needed[c]; !known {
		r.Needed[c] = why
	}
}
