// SPDX-License-Identifier: Apache-2.0

package proxier

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// Annotations of a Service that configure its virtual servers, for features of
// IPVS without a field in the API.
const (
	AnnotationPrefix = "muster-project.github.io/"

	// AnnotationScheduler names the scheduler, one of [Schedulers].
	AnnotationScheduler = AnnotationPrefix + "ipvs-scheduler"

	// AnnotationFlags is a comma-separated list of flags: fallback (sh, mh: if
	// the chosen real server accepts no connections, try the next) and port (sh,
	// mh: use the client's port too). IPVS' one-packet is not supported, because
	// nothing would restore the source address of replies.
	AnnotationFlags = AnnotationPrefix + "ipvs-flags"

	// AnnotationWeights is a comma-separated list of rules, of which the first
	// that matches an endpoint applies: local=4 (on this node), node/NAME=2,
	// zone/NAME=2, *=1. The default is 1; 0 means no new connections.
	AnnotationWeights = AnnotationPrefix + "ipvs-weights"
)

// Schedulers returns the kernel's schedulers that are useful for Services.
func Schedulers() []string {
	return []string{"rr", "wrr", "lc", "wlc", "sh", "mh", "dh", "sed", "nq", "lblc", "lblcr", "fo", "ovf"}
}

// Tuning has the settings in a Service's annotations. The zero value means those
// of the configuration.
type Tuning struct {
	Scheduler string
	Flags     Flags
	HasFlags  bool // Flags are exactly these, even if none
	Weights   []WeightRule
}

// WeightRule assigns a weight to endpoints. At most one of Local, Node and Zone
// is set; without any it matches all.
type WeightRule struct {
	Local      bool
	Node, Zone string
	Weight     uint32
}

// maxWeight is the maximum that IPVS' tools and most schedulers support.
const maxWeight = 65535

func (r WeightRule) fits(e Endpoint, node string) bool {
	switch {
	case r.Local:
		return node != "" && e.Node == node
	case r.Node != "":
		return e.Node == r.Node
	case r.Zone != "":
		return e.Zone == r.Zone
	}
	return true
}

// weight returns an endpoint's weight on node.
func (t Tuning) weight(e Endpoint, node string) uint32 {
	for _, r := range t.Weights {
		if r.fits(e, node) {
			return r.Weight
		}
	}
	return 1
}

// tune reads the annotations. An invalid one is a fault and otherwise ignored: a
// typing error must not stop a Service.
func (s *Service) tune(annotations map[string]string) {
	if name := strings.TrimSpace(annotations[AnnotationScheduler]); slices.Contains(Schedulers(), name) {
		s.Tuning.Scheduler = name
	} else if name != "" {
		s.Faults = append(s.Faults, fmt.Sprintf("%s: %q is not one of %s", AnnotationScheduler, name, strings.Join(Schedulers(), ", ")))
	}
	if text, ok := annotations[AnnotationFlags]; ok {
		var err error
		if s.Tuning.Flags, err = parseFlags(text); err != nil {
			s.Faults = append(s.Faults, err.Error())
		}
		s.Tuning.HasFlags = err == nil
	}
	if text, ok := annotations[AnnotationWeights]; ok {
		rules, err := parseWeights(text)
		if err != nil {
			s.Faults = append(s.Faults, err.Error())
		}
		s.Tuning.Weights = rules
	}
}

func parseFlags(text string) (Flags, error) {
	var flags Flags
	for word := range words(text) {
		switch word {
		case "fallback":
			flags |= FlagSched1
		case "port":
			flags |= FlagSched2
		default:
			return 0, fmt.Errorf("%s: %q is not one of fallback, port", AnnotationFlags, word)
		}
	}
	return flags, nil
}

func parseWeights(text string) ([]WeightRule, error) {
	var rules []WeightRule
	for word := range words(text) {
		who, number, _ := strings.Cut(word, "=")
		weight, err := strconv.ParseUint(strings.TrimSpace(number), 10, 32)
		rule := WeightRule{Weight: uint32(weight)}
		kind, name, _ := strings.Cut(strings.TrimSpace(who), "/")
		switch {
		case kind == "local" && name == "":
			rule.Local = true
		case kind == "node" && name != "":
			rule.Node = name
		case kind == "zone" && name != "":
			rule.Zone = name
		case kind == "*" && name == "":
		default:
			err = cmp.Or(err, strconv.ErrSyntax)
		}
		if err != nil || weight > maxWeight {
			return nil, fmt.Errorf("%s: %q is not local=N, node/NAME=N, zone/NAME=N or *=N with N from 0 to %d", AnnotationWeights, word, maxWeight)
		}
		rules = append(rules, rule)
	}
	return rules, nil
}

// words yields the non-empty parts between commas.
func words(text string) func(func(string) bool) {
	return func(yield func(string) bool) {
		for word := range strings.SplitSeq(text, ",") {
			if word = strings.TrimSpace(word); word != "" && !yield(word) {
				return
			}
		}
	}
}
