// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"fmt"
	"strings"

	"golang.org/x/mod/semver"

	"github.com/muster-project/muster/internal/bundle"
)

// changeQuestion returns what to ask before a change, or nil. A saved plan has been reviewed, and a restore and
// a rollback have asked already.
func (c *Cluster) changeQuestion(r Result, g change) *Question {
	var reasons []string
	if loses := Reinstalls(r.Plan); loses != "" {
		reasons = append(reasons, loses+".")
	}
	reviewed := g.saved != nil || g.Restored
	if !reviewed {
		if a := r.Before.Applied; a != nil && a.Outdated && !g.Older {
			reasons = append(reasons, fmt.Sprintf("This returns cluster %s to an outdated inventory: a newer one was applied %s.", c.Inventory.Cluster, a.Origin()))
		}
		if older := c.olderRuntime(r.Before); older != "" && !g.Older {
			reasons = append(reasons, older)
		}
		if len(claimLosses(r.Plan)) > 0 {
			reasons = append(reasons, "This deletes objects that own claims, and Kubernetes deletes the claims with them.")
		}
		if policies := r.Before.startsPolicies(r.Plan); policies != "" {
			reasons = append(reasons, policies)
		}
	}
	outages := lasting(whileAway, r.Before.outagesInTurn(drainedBy(r.Plan)))
	switch {
	case len(reasons) > 0:
		return &Question{Text: strings.TrimSpace(strings.Join(append(reasons, outages), "\n")), Losses: r.Plan.Losses}
	case !reviewed && outages != "":
		return &Question{Text: outages, Losses: r.Plan.Losses, Optional: true}
	case !reviewed && len(r.Before.Applied.TakesAway()) > 0:
		return &Question{Text: "This applies " + c.File + ".", Losses: r.Plan.Losses, Optional: true}
	}
	return nil
}

// olderRuntime returns a sentence if the bundle has an older containerd or runc than a host, or "". Another operator may
// have installed a patch release for its security fixes.
func (c *Cluster) olderRuntime(s State) string {
	if c.Artifacts == nil {
		return ""
	}
	for _, host := range c.Inventory.Names() {
		f := s.Facts[host]
		for _, program := range []struct{ name, installed string }{{"containerd", f.Runtime.Containerd}, {"runc", f.Runtime.Runc}} {
			a, err := c.Artifacts.Lookup(bundle.NameFor(program.name, f.Arch))
			if err == nil && semver.Compare("v"+a.Version, "v"+program.installed) < 0 {
				return fmt.Sprintf("This replaces %s %s on %s with the bundle's older %s. To keep it, run `muster bundle patch %[1]s=%[2]s` first.",
					program.name, program.installed, host, a.Version)
			}
		}
	}
	return ""
}
