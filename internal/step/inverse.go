// SPDX-License-Identifier: Apache-2.0

package step

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/templates"
)

// Reason is why a step cannot be undone.
type Reason string

// Reasons of an Obstacle.
const (
	ReasonMembers  Reason = "members"  // it changes which hosts the cluster has, their roles or their networks
	ReasonKeys     Reason = "keys"     // former keys and passwords are not kept
	ReasonPrograms Reason = "programs" // a newer one may have converted its data
	ReasonAddons   Reason = "add-ons"
	ReasonData     Reason = "data"    // it has created an object whose deletion deletes pods or data
	ReasonVersion  Reason = "version" // it changes which version of Kubernetes a program emulates
	ReasonOther    Reason = "other"
)

// Obstacle is a step that cannot be undone.
type Obstacle struct {
	Reason Reason `json:"Reason"`
	Step   string `json:"Step"`
}

// Inverse restores one target to its state before a run.
type Inverse struct {
	Target Target `json:"Target"`
	Order  int    `json:"Order"` // in which the run has changed targets
	Back   List   `json:"Back"`  // one step
	// Forth has a step for each state in which the run may have left the target. A File has the checksum of its
	// content instead of the content. Without steps any state is restored.
	Forth List `json:"Forth,omitempty"`
}

// Invert returns how to undo a step that is about to be executed, or why that is not possible. It returns neither
// for steps whose effect can stay, such as the import of an image. With ReasonKeys it may return both: the inverses then
// contain a former secret, and must not outlive a successful run.
func Invert(ctx context.Context, h *host.Host, s Step) ([]Inverse, Reason) {
	var secret Reason
	_, files := s.(Files)
	switch reason := undoOf(ctx, h, s); {
	case reason == Stays:
		return nil, ""
	case reason == Inverted:
	case reason == ReasonKeys && files:
		secret = reason
	default:
		return nil, reason
	}
	all, err := changes(ctx, h, s)
	if err != nil {
		return nil, ReasonOther
	}
	var inverses []Inverse
	for _, c := range all {
		if reason := c.obstacle(); reason == ReasonKeys && c.Kind == TargetFile {
			secret = reason
		} else if reason != "" {
			return nil, reason
		}
		inverse := Inverse{Target: c.Target, Back: List{c.back}}
		if f, is := c.forth.(File); is {
			f.Data = Checksum("%s", f.Data) // a password that is undone must not stay here
			inverse.Forth = List{f}
		} else if c.forth != nil {
			inverse.Forth = List{c.forth}
		}
		inverses = append(inverses, inverse)
	}
	return inverses, secret
}

// membershipFiles are the files whose former content would contradict etcd or the API: the mark of the cluster
// (facts.ClusterFile), the first members of etcd, and the hosts that are refused.
var membershipFiles = []string{templates.ConfigDir + "/cluster", templates.EtcdInitialPath, templates.AuthorizationPath}

// keptObjects are collections whose objects are not deleted, because pods or data are deleted with them.
var keptObjects = []string{"namespaces", "customresourcedefinitions", "persistentvolumeclaims", "persistentvolumes", "nodes", "deployments", "daemonsets", "statefulsets"}

// emulation matches the argument of templates.Emulation.
var emulation = regexp.MustCompile(`--emulated-version=[0-9.]+`)

// obstacle returns why a change cannot be undone, or "".
func (c Change) obstacle() Reason {
	if c.Kind == TargetFile && slices.Contains(membershipFiles, c.Name) {
		return ReasonMembers
	}
	if c.Kind == TargetFile && strings.HasPrefix(c.Name, UnitDir) {
		if _, created := c.back.(Absent); created { // a service is removed by steps of its own, such as ShimUnneeded
			return ReasonOther
		}
		if emulation.FindString(c.before) != emulation.FindString(c.after) {
			return ReasonVersion
		}
	}
	if o, is := c.forth.(Object); is {
		_, created := c.back.(NoObject)
		switch collection := path.Base(o.Path); {
		case collection == "secrets":
			return ReasonKeys
		case strings.Contains(o.YAML, PrunedLabel):
		case created && (o.Manager != "" || slices.Contains(keptObjects, collection)):
			return ReasonData
		}
	}
	if c.dropsSecret() {
		return ReasonKeys
	}
	return ""
}

// dropsSecret reports whether a change removes a line with a secret, which would otherwise be kept for an undo.
func (c Change) dropsSecret() bool {
	if c.before == "" || c.Kind == TargetSysctl {
		return false
	}
	before, masked := c.texts(c.before)
	after := c.after
	if c.Kind == TargetObject || reformatted(c.Name) {
		after, _ = c.texts(c.after)
	}
	harmless := make(map[string]bool)
	for line := range strings.Lines(masked + "\n" + after) {
		harmless[strings.TrimSpace(line)] = true
	}
	for line := range strings.Lines(before) {
		if !harmless[strings.TrimSpace(line)] {
			return true
		}
	}
	return false
}

// InverseDir has a directory for each run that may be undone, with a file for each Inverse.
const InverseDir = "/var/lib/muster/undo"

// InversePath returns the file with the Inverse of a target in a run.
func InversePath(run string, t Target) string {
	return path.Join(InverseDir, run, Checksum("%s %s", string(t.Kind), t.Name)[:32]+".json")
}

// ReadInverse returns how to restore a target to its state before the first of some runs that has changed it. found
// is false if none has.
func ReadInverse(h *host.Host, t Target, runs ...string) (all Inverse, found bool, err error) {
	for _, run := range runs {
		var one Inverse
		text, err := os.ReadFile(h.Path(InversePath(run, t)))
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err == nil {
			err = json.Unmarshal(text, &one)
		}
		if err == nil && len(one.Back) != 1 {
			err = errors.New("it is damaged")
		}
		if err != nil {
			return all, false, fmt.Errorf("read the state of %s before run %s: %w", t, run, err)
		}
		if !found {
			all, found = one, true
		} else {
			all.Forth = append(all.Forth, one.Forth...)
		}
	}
	return all, found, nil
}
