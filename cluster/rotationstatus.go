// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"fmt"
	"slices"
	"strings"

	"github.com/muster-project/muster/internal/daemon/renewal"
	"github.com/muster-project/muster/internal/health/inspect"
	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/phases"
)

// RotationStatus is how far a replacement of the CAs is.
type RotationStatus struct {
	Step     RotationStep `json:"step"` // TrustBoth, Reissue, PresentNew or DropFormer
	Complete bool         `json:"complete"`
	// Behind are the hosts on which the step is not complete.
	Behind []string `json:"behind,omitempty"`
}

// RotationOf returns how far a replacement of the CAs is, by the certificates of all hosts;
// nil if they have one CA of each kind.
func RotationOf(all []inspect.HostCertificates) *RotationStatus {
	latest, replaced := newestCAs(all)
	if !replaced {
		return nil
	}
	with := func(is func(seen) bool) []string {
		var hosts []string
		for _, h := range all {
			if is(sees(h.Certificates, latest)) {
				hosts = append(hosts, h.Host)
			}
		}
		return hosts
	}
	lack := with(func(s seen) bool { return s.trusts && !s.latest })
	behind := with(func(s seen) bool { return s.old })
	hidden := with(func(s seen) bool { return s.oldPresented })
	switch {
	case len(with(func(s seen) bool { return s.trusts && !s.former })) > 0:
		return &RotationStatus{Step: DropFormer, Behind: with(func(s seen) bool { return s.former })}
	case len(lack) > 0 || len(with(func(s seen) bool { return s.renewed || s.presented })) == 0:
		return &RotationStatus{Step: TrustBoth, Complete: len(lack) == 0, Behind: lack}
	case len(behind) > 0 || len(with(func(s seen) bool { return s.presented })) == 0:
		return &RotationStatus{Step: Reissue, Complete: len(behind) == 0, Behind: behind}
	}
	return &RotationStatus{Step: PresentNew, Complete: len(hidden) == 0, Behind: hidden}
}

// newestCAs returns the key of the newest CA by name, and whether there are two of one name.
func newestCAs(all []inspect.HostCertificates) (latest map[string]string, replaced bool) {
	newest := make(map[string]renewal.Certificate)
	latest = make(map[string]string)
	for _, h := range all {
		for _, c := range h.Certificates {
			if c.Key == "" {
				continue
			}
			have, known := newest[c.CA]
			replaced = replaced || known && have.Key != c.Key
			if !known || c.From.After(have.From) {
				newest[c.CA], latest[c.CA] = c, c.Key
			}
		}
	}
	return latest, replaced
}

// seen is what the certificates of a host show of a rotation.
type seen struct {
	trusts, former, latest  bool // CAs at all, a former one, and all new ones
	old, renewed            bool // certificates of a former or of a new CA
	oldPresented, presented bool // the same of the one that API servers present
}

func sees(certificates []renewal.Certificate, latest map[string]string) seen {
	trusted := make(map[string]bool) // whether the newest one is, by name
	var s seen
	for _, c := range certificates {
		isNew := c.Key+c.Issuer == latest[c.CA]
		switch {
		case latest[c.CA] == "" || c.Key+c.Issuer == "": // another CA, or an earlier muster-node
		case c.Key != "":
			trusted[c.CA] = trusted[c.CA] || isNew
			s.former = s.former || !isNew
		case c.Path == phases.PKI(pki.APIServer(nil, nil).CertFile()):
			s.oldPresented, s.presented = !isNew, isNew
		default:
			s.old, s.renewed = s.old || !isNew, s.renewed || isNew
		}
	}
	s.trusts, s.latest = len(trusted) > 0, true
	for _, is := range trusted {
		s.latest = s.latest && is
	}
	return s
}

// String returns what the state means, and what to do next.
func (s RotationStatus) String() string {
	stages := Stages(pki.New)
	number := 1 + slices.IndexFunc(stages, func(one Stage) bool { return one.Name == string(s.Step) })
	state := "complete"
	if !s.Complete {
		state = "not complete on " + strings.Join(s.Behind, ", ")
	}
	next := "`muster certs rotate-ca` goes on"
	if s.Step == DropFormer || s.Step == PresentNew && s.Complete {
		next = "run `muster certs rotate-ca --until drop` once everyone has a new kubeconfig"
	}
	return fmt.Sprintf("The CAs are being replaced. Step %d of %d, %s, is %s: %s; `muster certs rotate-ca --abort` returns to the previous CAs.",
		number, len(stages), s.Step, state, next)
}
