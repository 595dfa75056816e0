// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/muster-project/muster/internal/agent/facts"
	"github.com/muster-project/muster/internal/health/query"
	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases"
	"github.com/muster-project/muster/phases/cert"
	"github.com/muster-project/muster/plan"
)

// RotationStep is a part of a rotation of CAs. All hosts complete it before the next one
// begins.
type RotationStep string

// The steps on the way to another generation of CAs, in their order.
const (
	CreateBoth  RotationStep = "create"  // control planes have a file for each CA, and controller managers sign with these
	TrustBoth   RotationStep = "trust"   // all hosts have both CAs
	SignNew     RotationStep = "sign"    // control planes sign with the wanted one
	Reissue     RotationStep = "reissue" // it signs all certificates but those in the next step
	PresentNew  RotationStep = "switch"  // and those that API servers present, and tokens
	DropFormer  RotationStep = "drop"    // no host trusts the other one
	DeleteFiles RotationStep = "delete"  // no control plane has its key
)

// RotateCA does one step of a replacement of the CAs. All steps can be repeated, and the way
// back has the same steps, to the former generation.
type RotateCA struct {
	Step RotationStep
	To   pki.Generation
	// ServiceAccounts includes the key that signs the tokens of service accounts.
	ServiceAccounts bool
	Algorithm       pki.Algorithm // of the new CAs; empty is the default
	Ignore          []string      // as of Converge
}

func (g RotateCA) validate(inventory.Inventory) error {
	if g.Algorithm == "" || slices.Contains(pki.Algorithms(), g.Algorithm) {
		return nil
	}
	var names []string
	for _, a := range pki.Algorithms() {
		names = append(names, string(a))
	}
	return fmt.Errorf("not all parts of Kubernetes support the algorithm %q: choose one of %s", string(g.Algorithm), strings.Join(names, ", "))
}

// Stage is a part of a rotation as people see it.
type Stage struct {
	Name  string
	Steps []RotationStep
	Done  string // what is true afterwards
}

// Stages returns the stages of the way to a generation, in their order.
func Stages(to pki.Generation) []Stage {
	return []Stage{
		{"trust", []RotationStep{CreateBoth, TrustBoth}, "all hosts have both CAs"},
		{"reissue", []RotationStep{SignNew, Reissue}, fmt.Sprintf("the %s CA has signed the certificates of all hosts", to)},
		{"switch", []RotationStep{PresentNew}, fmt.Sprintf("API servers present certificates of the %s CA", to)},
		{"drop", []RotationStep{DropFormer, DeleteFiles}, fmt.Sprintf("no host trusts the %s CA, and its key is deleted", to.Other())},
	}
}

// Rotating reports whether a control plane has two generations of CAs.
func (s State) Rotating() bool { return slices.ContainsFunc(s.signers(), hasGenerations) }

// signers returns the facts of all hosts with the keys of the cluster.
func (s State) signers() []facts.Facts {
	return slices.DeleteFunc(slices.Collect(maps.Values(s.Facts)), func(f facts.Facts) bool { return !f.Signs })
}

func hasGenerations(f facts.Facts) bool { return len(f.Rotation) > 0 }

// trustsTwo reports whether a control plane trusts two CAs of one kind.
func (s State) trustsTwo() bool { return len(phases.CurrentRotation(s.Facts).CAs) > 0 }

// RotationStages returns the stages that are left on the way to a generation; nil if there is
// no way back, as the former keys are deleted.
func (s State) RotationStages(to pki.Generation) []Stage {
	all := Stages(to)
	if !s.Rotating() {
		if to == pki.Former { // an interrupted first stage may have left files
			return []Stage{{"drop", []RotationStep{DeleteFiles}, "no control plane has files of a rotation"}}
		}
		return all
	}
	signs, only, complete := true, false, true
	for _, f := range s.signers() {
		complete = complete && hasGenerations(f)
		for _, state := range f.Rotation {
			signs = signs && state.Signs == to
		}
		only = only || slices.Equal(f.Rotation[pki.Kubernetes].Trusted, []pki.Generation{to}) // see phases.CurrentRotation
	}
	switch {
	case signs && only: // all certificates are replaced already
		return all[len(all)-1:]
	case to == pki.New:
		return all
	case !s.trustsTwo() && !complete:
		return nil
	}
	return slices.Delete(all, 2, 3) // everyone accepts certificates of the former CA, so API servers need no stage of their own
}

// withoutLeftovers returns the state without generations that only some control planes have and
// none trusts: an interrupted run has created or deleted them.
func (s State) withoutLeftovers() State {
	if s.trustsTwo() || !slices.ContainsFunc(s.signers(), func(f facts.Facts) bool { return !hasGenerations(f) }) {
		return s
	}
	s.Facts = maps.Clone(s.Facts)
	for name, f := range s.Facts {
		f.Rotation = nil
		s.Facts[name] = f
	}
	return s
}

var kindRotateCA = declareGoal("RotateCA", gatedAndKept,
	"it has replaced CAs, and previous keys are not kept: `muster certs rotate-ca` completes the rotation, or replaces them again")

func (RotateCA) kind() goalKind { return kindRotateCA }

func (RotateCA) losses(State, plan.Plan) []plan.Loss { return nil }

func (g RotateCA) plan(c *Cluster, s State) (plan.Plan, error) {
	p := plan.Plan{Cluster: c.Inventory.Cluster}
	if err := s.Running(c.Inventory); err != nil {
		return p, err
	}
	if g.Step == CreateBoth || g.Step == TrustBoth {
		s = s.withoutLeftovers()
	}
	if err := errors.Join(g.reached(c, s), g.created(s), g.expired(s)); err != nil {
		return p, err
	}
	if g.Step == DeleteFiles {
		p.Tasks = cert.Retire(c.phases(s))
		return p, p.Check()
	}
	rotation := g.rotation(s)
	s.rotation = &rotation
	outside := s.outside(c.Inventory)
	hosts := slices.DeleteFunc(c.Inventory.Names(), func(name string) bool { return slices.Contains(outside, name) })
	return Converge{Hosts: hosts, Ignore: g.Ignore}.plan(c, s)
}

// rotation returns what the step makes of the CAs.
func (g RotateCA) rotation(s State) phases.Rotation {
	if g.Step == DropFormer && !s.trustsTwo() {
		return phases.Rotation{} // workers follow
	}
	r := phases.Rotation{CAs: pki.CAs(), Trust: pki.Generations(), Algorithm: g.Algorithm}
	if g.ServiceAccounts || slices.Contains(phases.CurrentRotation(s.Facts).CAs, pki.ServiceAccounts) {
		r.CAs = pki.Shared()
	}
	if g.Step == CreateBoth {
		r.Trust = nil
		return r
	}
	if g.Step == TrustBoth {
		return r
	}
	back := g.To == pki.Former
	r.Present = back || g.Step == PresentNew || g.Step == DropFormer
	r.Sign = make(map[pki.CA]pki.Generation)
	for _, ca := range r.CAs {
		if ca != pki.ServiceAccounts || r.Present {
			r.Sign[ca] = g.To
		}
	}
	if g.Step != SignNew {
		r.Reissue = g.To
	}
	if g.Step == DropFormer {
		r.Trust = []pki.Generation{g.To}
	}
	return r
}

// created returns an error if the new CAs exist and are not as the goal describes them, or if
// they do not exist although an earlier step has created them. A key for service accounts that
// only the last step creates would make all tokens invalid at once.
func (g RotateCA) created(s State) error {
	for _, f := range s.Facts {
		for ca, state := range f.Rotation {
			if g.Algorithm != "" && state.Algorithm != g.Algorithm {
				return fmt.Errorf("the new %s CA exists, and its algorithm is %s: first complete that rotation, or cancel it with --abort", ca, state.Algorithm)
			}
		}
	}
	if slices.Contains([]RotationStep{SignNew, Reissue, PresentNew}, g.Step) && !s.Rotating() {
		return errors.New("no control plane has the new CAs: the first step creates them")
	}
	replaced := phases.CurrentRotation(s.Facts).CAs
	if g.Step == DropFormer && g.ServiceAccounts && len(replaced) > 0 && !slices.Contains(replaced, pki.ServiceAccounts) {
		return errors.New("this rotation does not include the key for service accounts: complete it without --service-accounts, and begin another one with it")
	}
	return nil
}

// reached returns an error if hosts do not answer that the step would lock out: those without
// the new CAs refuse certificates of kubelets, and those without new certificates are refused
// in the end.
func (g RotateCA) reached(c *Cluster, s State) error {
	last := g.Step == DropFormer || g.Step == DeleteFiles
	var absent []string
	for _, h := range c.Inventory.Hosts {
		if s.isLeftOut(h.Name) && (last || h.Has(inventory.ControlPlane)) {
			absent = append(absent, h.Name)
		}
	}
	if len(absent) > 0 {
		reason := "does not answer, and this step would lock it out: without the new CA, its API server refuses certificates that the others accept"
		if last {
			reason = "does not answer, and this step would lock it out: it may have certificates of the CA that is dropped"
		}
		next := "start it, or remove it with `muster remove --dead`, and run the same command again"
		if slices.ContainsFunc(absent, func(name string) bool { return slices.Contains(c.Inventory.ControlPlanes(), name) }) {
			next = "start it and run the same command again, or remove it with `muster remove --dead`, which prints how to replace the keys that it knows"
		}
		return errors.Join(&RefusedError{strings.Join(absent, ", "), reason + ": " + next}, s.Unreachable(absent...))
	}
	others := s.formerControlPlanes(c.Inventory)
	if last {
		others = union(others, query.Unlisted(c.Inventory, s.Nodes, s.Members))
	}
	if len(others) > 0 {
		return &RefusedError{strings.Join(others, ", "), "is part of the cluster and would be locked out, because the inventory does not list it with its roles: add it, or remove it with `muster remove`"}
	}
	if last && s.Nodes == nil {
		return errors.New("no API server listed the nodes, so it is not known which hosts this step would lock out: `muster status` shows why")
	}
	return nil
}

// tokenLife is how long tokens of service accounts are valid that pods get by default
// (k8s.io/kubernetes/plugin/pkg/admission/serviceaccount, WarnOnlyBoundTokenExpirationSeconds),
// with some time for differences of clocks. API servers do not extend it, see
// templates.APIServerUnit.
const tokenLife = 3607*time.Second + time.Minute

// expired returns an error if pods may still have tokens that the step makes invalid.
func (g RotateCA) expired(s State) error {
	if g.Step != DropFormer {
		return nil
	}
	for _, f := range s.Facts {
		state, replaced := f.Rotation[pki.ServiceAccounts]
		if until := state.Since.Add(tokenLife); replaced && len(state.Trusted) > 1 && s.Time.Before(until) {
			return fmt.Errorf("pods may have tokens of the other key for service accounts until %s: run the same command again after that time", until.UTC().Format("15:04 UTC"))
		}
	}
	return nil
}

// currentRotation returns the rotation for a plan: that of RotateCA, or the one that hosts are
// in.
func (s State) currentRotation() phases.Rotation {
	if s.rotation != nil {
		return *s.rotation
	}
	return phases.CurrentRotation(s.Facts)
}

// issuerAfter returns the ID of the cluster's own CA of a generation; empty if there is no
// rotation.
func (s State) issuerAfter(to pki.Generation) string {
	for _, f := range slices.Collect(maps.Values(s.Facts)) {
		if id := f.Rotation[pki.Kubernetes].IDs[to]; id != "" {
			return id
		}
	}
	return ""
}
