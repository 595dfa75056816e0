// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/muster-project/muster/internal/health/query"
	"github.com/muster-project/muster/internal/hostconn"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/certstep"
	"github.com/muster-project/muster/internal/text/prose"
	"github.com/muster-project/muster/plan"
)

// Drift is how a cluster differs from its inventory.
type Drift struct {
	Cluster string    `json:"cluster"`
	Time    time.Time `json:"time"`
	Hosts   int       `json:"hosts"` // of the inventory
	// Drifted has what differs, by host: steps that are not done, other programs than the bundle's, and that the
	// inventory lacks the host.
	Drifted map[string][]string `json:"drifted"`
	// Unknown has why a host, or a step on it, could not be checked. The host may be in Drifted too.
	Unknown map[string]string `json:"unknown"`
	// Issues are the causes that `muster status` would report without its test pods: the drift with what it breaks,
	// failed runs, and other faults of the hosts.
	Issues []Issue `json:"issues,omitempty"`
	// Report has the differences of the steps.
	Report plan.Report `json:"-"`

	// steps has the step for each text in Drifted that describes one.
	steps map[string]step.Step
	// otherApplied is set if another inventory was applied last.
	otherApplied bool
}

// Drift compares the cluster with the inventory. It takes no lock and changes no host: it does not even upload muster-node.
// With an error all hosts that it has not compared are Unknown.
func (c *Cluster) Drift(ctx context.Context, g Converge) (Drift, error) {
	if c.retired != nil {
		return c.newDrift(), c.retired
	}
	c, done := c.asGuest()
	defer done()
	c.LoadMembers(ctx)
	s, err := c.observe(ctx)
	d, err := c.compare(ctx, s, err, g)
	d.Issues = c.review(ctx, s, &comparison{s, d, err})
	return d, err
}

func (c *Cluster) newDrift() Drift {
	return Drift{Cluster: c.Inventory.Cluster, Time: time.Now(), Hosts: len(c.Inventory.Hosts), Drifted: map[string][]string{}, Unknown: map[string]string{}, steps: map[string]step.Step{}}
}

// compare is Drift for the results of observe.
func (c *Cluster) compare(ctx context.Context, s State, err error, g Converge) (Drift, error) {
	d := c.newDrift()
	_ = c.chooseOwnKey(s, false) // used only if the control planes have lost their configuration of backups
	d.otherApplied = s.Applied != nil
	d.addLeftOut(s)
	if err == nil && d.addUninstalled(s) {
		return d, nil
	}
	if err == nil {
		err = s.own(c.Inventory, c.Inventory.Names())
	}
	if err == nil {
		s, err = c.Assess(ctx, s, g)
	}
	var f Forecast
	if err == nil {
		f, err = c.forecast(ctx, s, g)
	}
	d.addReport(f.Report)
	for _, name := range query.Unlisted(c.Inventory, s.Nodes, s.Members) {
		d.Drifted[name] = []string{"it is part of the cluster, and not in the inventory"}
	}
	if len(f.Report.Tasks) > 0 { // whose errors are in Unknown
		d.addUnanswered(c, s)
		return d, context.Cause(ctx)
	}
	for _, name := range s.remaining(c.Inventory.Names()) {
		d.Unknown[name] = "it was not compared"
	}
	if ctx.Err() == nil && (errors.Is(err, hostconn.ErrOtherRelease) || errors.Is(err, hostconn.ErrNotInstalled)) {
		return d, nil // no plan can be made without these hosts, which are in Drifted
	}
	return d, err
}

const notInstalled = "it is not installed"

// addUninstalled notes the hosts and returns true if no cluster is installed on any that has answered, as after
// `muster check`. All steps would be listed.
func (d *Drift) addUninstalled(s State) bool {
	for _, f := range s.Facts {
		if f.Cluster != "" {
			return false
		}
	}
	for name := range s.Facts {
		d.Drifted[name] = []string{notInstalled}
	}
	return len(s.Facts) > 0
}

func (d *Drift) addLeftOut(s State) {
	for name, err := range s.LeftOut {
		switch {
		case errors.Is(err, hostconn.ErrOtherRelease):
			d.Drifted[name] = []string{"it has the binaries of another bundle"}
		case errors.Is(err, hostconn.ErrNotInstalled):
			d.Drifted[name] = []string{notInstalled}
		default:
			d.Unknown[name] = err.Error()
		}
	}
}

// addUnanswered notes the lists that the cluster has not returned, without which a plan leaves files as they are, and
// hosts that the inventory lacks are not found.
func (d *Drift) addUnanswered(c *Cluster, s State) {
	var reason string
	switch {
	case s.Nodes == nil:
		reason = "no API server has listed the nodes"
	case s.Members == nil:
		reason = "etcd has not listed its members"
	case s.NoRevocations != nil:
		reason = fmt.Sprintf("the list of revoked certificates cannot be read: %v", s.NoRevocations)
	default:
		return
	}
	for _, name := range c.Inventory.ControlPlanes() {
		d.Unknown[name] = cmp.Or(d.Unknown[name], reason)
	}
}

func (d *Drift) addReport(r plan.Report) {
	d.Report = withoutRenewals(r)
	for _, t := range d.Report.Tasks {
		host := t.Task.About()
		if t.Err != nil {
			d.Unknown[host] = cmp.Or(d.Unknown[host], t.Err.Error())
		}
		for _, e := range t.Pending {
			if e.State == step.Unknown {
				d.Unknown[host] = cmp.Or(d.Unknown[host], fmt.Sprintf("%s: %s", e.Text, e.Cause))
				continue
			}
			d.steps[e.Text] = t.Task.Step(e)
			on := host
			if isA[step.File](d.steps[e.Text]) { // a control plane has files about other hosts
				on = t.Task.Host
			}
			d.Drifted[on] = append(d.Drifted[on], e.Text)
		}
	}
}

// isA reports whether a step is of a kind.
func isA[S step.Step](s step.Step) bool {
	_, is := s.(S)
	return is
}

// withoutRenewals counts certificates that are merely due as unchanged. Hosts renew them by themselves.
func withoutRenewals(r plan.Report) plan.Report {
	r.Tasks = slices.Clone(r.Tasks)
	for i, t := range r.Tasks {
		r.Tasks[i].Pending, r.Tasks[i].WouldChange = nil, nil
		for _, e := range t.Pending {
			if e.Difference == certstep.RenewalDue {
				r.Unchanged++
				continue
			}
			r.Tasks[i].Pending = append(r.Tasks[i].Pending, e)
			r.Tasks[i].WouldChange = append(r.Tasks[i].WouldChange, e.Text)
		}
	}
	return r
}

// Err returns a *DriftError unless all hosts are known to be as the inventory says.
func (d Drift) Err() error {
	if len(d.Drifted)+len(d.Unknown) == 0 {
		return nil
	}
	e := &DriftError{Drifted: slices.Sorted(maps.Keys(d.Drifted)), Unknown: slices.Sorted(maps.Keys(d.Unknown))}
	if i := slices.IndexFunc(d.Issues, d.precedesApply); i >= 0 {
		e.Remedy = d.Issues[i].Remedy
	}
	return e
}

// DriftError names the hosts that differ from the inventory, and those of which that is not known.
type DriftError struct {
	Drifted, Unknown []string
	// Remedy is what to do instead of `muster apply`, or before it. It is usually empty.
	Remedy string
}

func (e *DriftError) Error() string {
	drifted := "drift on " + prose.ShortList(e.Drifted) + ": " + cmp.Or(e.Remedy, "`muster apply` removes it, or edit the inventory file to keep it")
	unknown := prose.ShortList(e.Unknown) + " could not be checked completely, and may have drifted"
	switch {
	case len(e.Unknown) == 0:
		return drifted
	case len(e.Drifted) == 0:
		return unknown
	}
	return drifted + "; " + unknown
}
