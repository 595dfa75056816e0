// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/muster-project/muster/internal/access"
	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases/controlplane"
	"github.com/muster-project/muster/plan"
)

// Revoke has the API servers refuse certificates of people.
type Revoke struct {
	// Users lose all certificates that they have by now. Later ones are accepted.
	Users []string
	// Logins are single certificates.
	Logins []pki.Login
}

func (g Revoke) validate(inventory.Inventory) error {
	all := g.revocations(time.Time{})
	if len(all) == 0 {
		return errors.New("no user and no certificate is named")
	}
	var errs []error
	for _, r := range all {
		if !pki.IsPerson(r.User) {
			errs = append(errs, fmt.Errorf("%q is not the name of a person: `muster certs logins` lists those, and `muster remove` revokes the certificates of a host", r.User))
		}
	}
	return errors.Join(errs...)
}

func (g Revoke) revocations(now time.Time) []pki.Revocation {
	var all []pki.Revocation
	for _, user := range g.Users {
		all = append(all, pki.RevokeUser(user, now))
	}
	for _, l := range g.Logins {
		all = append(all, pki.RevokeLogin(l, now))
	}
	return all
}

var kindRevoke = declareLoneGoal("Revoke", ungated,
	"certificates are revoked for good: `muster kubeconfig` issues new ones")

func (Revoke) kind() goalKind { return kindRevoke }

func (Revoke) losses(State, plan.Plan) []plan.Loss { return nil }

// plan writes the cluster's list first, from which each later run renders the same authorization.
func (g Revoke) plan(c *Cluster, s State) (plan.Plan, error) {
	if err := cmp.Or(s.Running(c.Inventory), s.revocable()); err != nil {
		return plan.Plan{}, err
	}
	added := g.revocations(s.Time)
	s.Revocations = slices.Clone(s.Revocations)
	for _, r := range added {
		s.Revocations = slices.DeleteFunc(s.Revocations, func(former pki.Revocation) bool { return former.Node == r.Node })
		s.Revocations = append(s.Revocations, r)
	}
	joined := c.without(s.outside(c.Inventory)).phases(s)
	entries, errEntries := controlplane.Revocations(joined, added...)
	files, errFiles := controlplane.Authorization(joined)
	if err := cmp.Or(errEntries, errFiles); err != nil {
		return plan.Plan{}, err
	}
	const phase = "revoke"
	record := plan.Task{Host: joined.ControlPlane().Name, Phase: phase, Part: "record", Steps: entries}
	p := plan.Plan{Cluster: c.Inventory.Cluster, Tasks: []plan.Task{record}}
	for _, h := range joined.ControlPlanes() {
		p.Tasks = append(p.Tasks, plan.Task{Host: h.Name, Phase: phase, Part: "authorization", Steps: files, Needs: []plan.ID{record.ID()}})
	}
	return p.Without(s.isLeftOut), nil
}

// Revoke revokes certificates of people. A name is a user, or the ID of one of Logins. It asks a question if no
// such certificate is known, because a mistyped name would leave the real one valid.
func (c *Cluster) Revoke(ctx context.Context, names []string) (Result, error) {
	c = c.start(ctx, Absent)
	s, err := c.observe(ctx, c.Inventory.ControlPlanes()...)
	if err == nil {
		err = s.Running(c.Inventory)
	}
	if err != nil {
		return Result{}, unchanged(err)
	}
	c.warnLeftOut(s)
	known, err := c.access().Logins(ctx)
	if err != nil {
		return Result{}, unchanged(err)
	}
	g, description, doubtful := resolveLogins(union(names, nil), known)
	r, err := c.planned(ctx, s, g)
	if err != nil {
		return r, unchanged(err)
	}
	if doubtful || c.Options.DryRun {
		if ok, err := c.consent(ctx, &r, description); !ok {
			return r, err
		}
	} else {
		c.note(description)
	}
	if r, err = c.execute(ctx, r); err == nil && len(r.Plan.LeftOut) > 0 {
		err = &LeftOutError{r.Plan.LeftOut, "the revoked certificates are still accepted there: run `muster apply`"}
	}
	return r, err
}

// resolveLogins returns the goal for some names, a description of it, and whether a name has no known certificate.
func resolveLogins(names []string, known []access.Login) (g Revoke, description string, doubtful bool) {
	var lines []string
	for _, name := range names {
		if i := slices.IndexFunc(known, func(l access.Login) bool { return l.ID == name || l.Fingerprint == name }); i >= 0 {
			g.Logins = append(g.Logins, known[i].Login)
			lines = append(lines, fmt.Sprintf("This revokes the certificate %s of %s.", known[i].ID, known[i].User))
			continue
		}
		g.Users = append(g.Users, name)
		lines = append(lines, fmt.Sprintf("This revokes all certificates that the user %s has now.", name))
		if !slices.ContainsFunc(known, func(l access.Login) bool { return l.User == name }) {
			lines = append(lines, "None is known: compare the name with `muster certs logins`.")
			doubtful = true
		}
	}
	return g, strings.Join(lines, "\n"), doubtful
}
