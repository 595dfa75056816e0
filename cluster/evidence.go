// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/muster-project/muster/internal/agent/facts"
	"github.com/muster-project/muster/internal/health"
	"github.com/muster-project/muster/internal/health/diagnose"
	"github.com/muster-project/muster/internal/health/fault"
	"github.com/muster-project/muster/internal/health/query"
	"github.com/muster-project/muster/internal/health/wording"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/manifeststep"
	"github.com/muster-project/muster/internal/text/prose"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases"
	"github.com/muster-project/muster/phases/controlplane"
	"github.com/muster-project/muster/phases/coredns"
	"github.com/muster-project/muster/plan/history"
	"github.com/muster-project/muster/templates"
)

// review returns the judgement of a cluster that has been observed; see health.Review. compared may be nil.
func (c *Cluster) review(ctx context.Context, s State, compared *comparison) []Issue {
	seen := health.Observed{Facts: s.Facts, NoAPI: s.NoNodes, Members: s.Members, Compared: compared != nil}
	return health.Review(ctx, c.Inventory, query.ReadOnly{Pool: c.Pool}, seen, c.sources(compared))
}

// comparison has the state that Cluster.compare was given, and its results.
type comparison struct {
	state State
	drift Drift
	err   error
}

// sources returns those for one look at the cluster, which keep the first complete comparison with the inventory. compared may be nil.
func (c *Cluster) sources(compared *comparison) health.Sources {
	differences := func(ctx context.Context, hosts []string) map[string][]*diagnose.Finding {
		found := c.failedRuns(ctx, union(hosts, c.Inventory.ControlPlanes())) // first, as the comparison may use up the time
		if compared != nil {
			return c.explain(found, hosts, *compared)
		}
		now := c.compareQuietly(ctx)
		if ctx.Err() == nil {
			compared = &now
		}
		return c.explain(found, hosts, now)
	}
	return health.Sources{Differences: differences, Objects: c.objects}
}

// compareQuietly only adds explanations, so what cannot be compared is left out.
func (c *Cluster) compareQuietly(ctx context.Context) comparison {
	if c.retired != nil || !c.canPlan() {
		return comparison{}
	}
	quiet := c.leavingOut(anyFailure)
	quiet.Options.Events = func(Event) {}
	quiet.sealed = true // sops may ask for a PIN, and archives may be large or on another computer
	s, err := quiet.observe(ctx)
	d, err := quiet.compare(ctx, s, err, Converge{})
	for host, steps := range d.Drifted {
		d.Drifted[host] = slices.DeleteFunc(steps, func(text string) bool { return isA[manifeststep.ManifestsAccepted](d.steps[text]) })
	}
	return comparison{s, d, err}
}

// explain adds the findings about a comparison with the inventory to found, and returns it. hosts are the suspects.
func (c *Cluster) explain(found map[string][]*diagnose.Finding, hosts []string, compared comparison) map[string][]*diagnose.Finding {
	s, d, err := compared.state, compared.drift, compared.err
	if host, f := s.lostKeysFinding(c.Inventory); f != nil {
		found[host] = append(found[host], f)
		return found
	}
	if refused, is := errors.AsType[*RefusedError](err); is {
		host := refused.Host
		if _, known := c.Inventory.Host(host); !known {
			host = hosts[0]
		}
		found[host] = append(found[host], diagnose.About("", fault.ApplyFails, "`muster apply` would refuse to run", refused.Error()))
	}
	for host, steps := range d.Drifted {
		// Only backups read the copy of the inventory.
		steps = slices.DeleteFunc(slices.Clone(steps), func(text string) bool {
			file, _ := d.steps[text].(step.File)
			return file.Path == templates.InventoryPath || file.Path == templates.InventoryFilesPath
		})
		if len(steps) == 0 {
			continue
		}
		f := diagnose.About("", fault.Drift, "it differs from the inventory", prose.FirstLines(steps, 5)...)
		if slices.ContainsFunc(steps, func(text string) bool { return isA[step.Object](d.steps[text]) }) {
			f.Subject = health.Objects
		}
		if s.Applied != nil {
			f.Remedy = otherInventory
		}
		found[host] = append(found[host], f)
	}
	return found
}

const otherInventory = "another inventory was applied last: read `muster plan` before you run `muster apply` with this one"

// precedesApply reports whether an issue is a reason not to answer drift with `muster apply`.
func (d Drift) precedesApply(i Issue) bool {
	return i.Fault == fault.KeysLost || i.Fault == fault.LastRun || i.Fault == fault.Drift && d.otherApplied
}

// lostKeysFinding returns a control plane that lacks shared keys which no other one can supply, or a nil finding.
func (s State) lostKeysFinding(inv inventory.Inventory) (host string, found *diagnose.Finding) {
	for _, h := range inv.WithRole(inventory.ControlPlane) {
		f := s.Facts[h.Name]
		switch lost := lostKeys(f); {
		case !f.Served && !f.Database:
		case len(lost) == 0:
			return "", nil
		default:
			host = h.Name
			found = diagnose.About("", fault.KeysLost, "keys of the cluster are missing or damaged below /etc/kubernetes: "+strings.Join(lost, ", "))
		}
	}
	return host, found
}

// objects is health.Sources.Objects.
func (c *Cluster) objects(known map[string]facts.Facts) []string {
	if !c.canPlan() {
		return nil
	}
	whole := phases.Cluster{Inventory: c.Inventory.Indexed(), Artifacts: c.Artifacts, Facts: known}
	own, _ := controlplane.Phase{}.Plan(whole) // `muster apply` reports the errors
	dns, _ := coredns.Phase{}.Plan(whole)
	var paths []string
	for _, t := range slices.Concat(own, dns) {
		for _, s := range t.Steps {
			if o, is := s.(step.Object); is {
				paths = append(paths, o.Path+"/"+o.Name)
			}
		}
	}
	return paths
}

// failedRuns finds the hosts whose last change is a new inventory that has failed, and can be undone.
func (c *Cluster) failedRuns(ctx context.Context, hosts []string) map[string][]*diagnose.Finding {
	found := map[string][]*diagnose.Finding{}
	records, _ := c.Pool.History(ctx, hosts, "")
	for host, runs := range records {
		good := slices.IndexFunc(runs, func(r history.Run) bool { return r.Outcome == history.Succeeded && r.Inventory != "" })
		if good <= 0 {
			continue
		}
		last := runs[0]
		if last.Outcome != history.Failed || last.Goal != kindApply.name || last.Inventory == runs[good].Inventory {
			continue
		}
		undoable, _ := c.Pool.Undoable(ctx, []string{host}, []string{last.ID})
		acts := func(t step.Target) bool { return t.Kind != step.TargetFile && t.Kind != step.TargetDirectory }
		if u := undoable[host]; wording.NotUndoable(u) == "" && slices.ContainsFunc(u.Targets, acts) {
			says := fmt.Sprintf("run %s has changed this host on %s, and has failed", last.ID, wording.UTCMinute(last.Begun))
			found[host] = append(found[host], diagnose.About(last.ID, fault.LastRun, says))
		}
	}
	return found
}

// withLostQuorum puts the remedy for a lost quorum before an error, if etcd has lost it.
func (s State) withLostQuorum(err error) error {
	if _, f := health.LostQuorum(s.Members, s.Facts); err != nil && f != nil {
		return errors.Join(errors.New(f.Says+": "+f.Remedy), err)
	}
	return err
}

// canPlan reports whether the cluster was opened with the programs of its inventory. One that only needs muster-node may have them too.
func (c *Cluster) canPlan() bool {
	b := c.Pool.Bundle
	return c.Artifacts != nil && (c.Options.Need == NeedAll || b != nil && b.Kubernetes() == c.Inventory.Kubernetes)
}
