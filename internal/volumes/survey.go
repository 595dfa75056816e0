// SPDX-License-Identifier: Apache-2.0

package volumes

import (
	"cmp"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/kube/workload"
)

// Annotations of a claim.
const (
	// Every is a shorter interval between backups, or "never".
	Every = "muster/backup-every"
	// Pause is the longest time for which a backup freezes the claim's pods.
	Pause = "muster/backup-pause"
)

// The limits of the annotations.
const (
	ShortestInterval = 5 * time.Minute
	DefaultPause     = 2 * time.Second
	LongestPause     = time.Minute
)

// Volume is a PersistentVolume that has or had a claim.
type Volume struct {
	Object
	// Foreign is why muster can neither back it up nor move it. It is empty for a directory of one node.
	Foreign string
	// OptedOut is set if it needs no backups, and Ephemeral if it is deleted with its pod, too.
	OptedOut, Ephemeral bool
	Every, Pause        time.Duration // Every is 0 for the cluster's interval
	Invalid             string        // an annotation that is ignored
	Detached            bool          // its PersistentVolume is only in a task
	Record              Record        // without a Schema if there is none
}

// Name returns that of the PersistentVolume.
func (v Volume) Name() string { return v.Metadata.Name }

// Protected reports whether backups are created of it.
func (v Volume) Protected() bool { return v.Foreign == "" && !v.OptedOut }

// HasFinalBackup reports whether it has a backup from after the last deletion of its claim. It may have been bound again after an earlier one.
func (v Volume) HasFinalBackup() bool {
	return v.Record.Final && v.Record.Problem == "" && !v.Record.Attempted.Before(v.Status.Since)
}

// Interval returns the time between two backups, given that of the cluster.
func (v Volume) Interval(cluster time.Duration) time.Duration {
	return min(cmp.Or(v.Every, cluster), cluster)
}

// Problems returns what is wrong with its backups, except their age.
func (v Volume) Problems() []string {
	r := v.Record
	all := []string{v.Invalid, r.Problem, r.Damage}
	if len(r.Backups) > 0 && r.Backups[0].Inconsistent != "" {
		all = append(all, "the last backup is not consistent: "+r.Backups[0].Inconsistent)
	}
	for _, name := range slices.Sorted(maps.Keys(r.Copies)) {
		all = append(all, r.Copies[name].Problem)
	}
	return slices.DeleteFunc(all, func(problem string) bool { return problem == "" })
}

// Survey is all that the API has about volumes.
type Survey struct {
	Volumes []Volume // by claim
	Records []Record // also of volumes that no longer exist
	Tasks   []Task
}

// ReadSurvey reads a survey. A volume that a task has taken out of the API is part of it.
func ReadSurvey(get kube.Get) (s Survey, err error) {
	objects, err := kube.List[Object](get, kube.Volumes)
	if err != nil {
		return s, fmt.Errorf("list the volumes: %w", err)
	}
	if s.Records, s.Tasks, err = readStored(get); err != nil {
		return s, err
	}
	detached := map[string]bool{}
	for _, t := range s.Tasks {
		for _, item := range t.Items {
			if !t.Ended() && !slices.ContainsFunc(objects, func(o Object) bool { return o.Metadata.Name == item.Object.Metadata.Name }) {
				objects, detached[item.Object.Metadata.Name] = append(objects, item.Object), true
			}
		}
	}
	objects = slices.DeleteFunc(objects, func(o Object) bool { return o.Spec.ClaimRef.Name == "" })
	if len(objects) == 0 {
		return s, nil
	}
	claims := map[string]kube.Meta{}
	if err := kube.Each(get, kube.Claims, func(c kube.Any) { claims[c.Metadata.String()] = c.Metadata }); err != nil {
		return s, fmt.Errorf("list the claims: %w", err)
	}
	records := map[string]Record{}
	for _, r := range s.Records {
		records[r.Repository()] = r
	}
	for _, o := range objects {
		v := describe(o, claims[o.Claim()], records[RepositoryOf(o.Claim(), o.Metadata.Name)])
		v.Detached = detached[v.Name()]
		s.Volumes = append(s.Volumes, v)
	}
	slices.SortStableFunc(s.Volumes, func(a, b Volume) int { return cmp.Compare(a.Claim(), b.Claim()) })
	return s, nil
}

func describe(o Object, claim kube.Meta, r Record) Volume {
	// Kubernetes has not yet released the old data that a move or a restore has just kept.
	if uid := o.Spec.ClaimRef.UID; o.Status.Phase == "Pending" && uid != "" && uid != claim.UID {
		o.Status.Phase = "Released"
	}
	v := Volume{Object: o, Pause: DefaultPause, Record: r}
	v.Record.Claim, v.Record.Volume = o.Claim(), o.Metadata.Name
	switch {
	case o.Spec.CSI.Driver != "":
		v.Foreign = "it belongs to the CSI driver " + o.Spec.CSI.Driver
	case o.Spec.Local.Path == "":
		v.Foreign = "it is not a local volume"
	case o.Spec.VolumeMode == "Block" || !kube.IsDirectory(o.Spec.Local.Path):
		v.Foreign = "it is a block device"
	case o.Node() == "":
		v.Foreign = "its node affinity does not name one node"
	}
	if o.Released() { // the claim of that name is another one
		v.OptedOut = len(r.Backups) == 0 || !r.Orphaned.IsZero() || o.Metadata.Deleting()
		return v
	}
	v.Ephemeral = slices.ContainsFunc(claim.OwnerReferences, func(owner kube.Owner) bool { return owner.Kind == "Pod" && owner.Controller })
	if v.OptedOut = v.Ephemeral || claim.Annotations[Every] == "never"; !v.OptedOut {
		v.read(claim, Every, &v.Every, ShortestInterval, 365*24*time.Hour, `"never", or a duration of at least 5m`)
		v.read(claim, Pause, &v.Pause, DefaultPause/4, LongestPause, "a duration from 500ms to 1m")
	}
	return v
}

func (v *Volume) read(claim kube.Meta, annotation string, into *time.Duration, least, most time.Duration, want string) {
	text, has := claim.Annotations[annotation]
	if d, err := time.ParseDuration(text); err == nil && d >= least && d <= most {
		*into = d
	} else if has {
		v.Invalid = fmt.Sprintf("invalid annotation %s: %q: want %s", annotation, text, want)
	}
}

// TaskOf returns the unfinished task of a PersistentVolume.
func (s Survey) TaskOf(volume string) (Task, bool) {
	for _, t := range s.Tasks {
		if !t.Ended() && t.Has(volume) {
			return t, true
		}
	}
	return Task{}, false
}

// Users returns those of some pods that have not finished, and use any of some claims.
func Users(pods []workload.Pod, claims ...string) []workload.Pod {
	return slices.DeleteFunc(slices.Clone(pods), func(p workload.Pod) bool {
		uses := func(name string) bool { return slices.Contains(claims, p.Metadata.Namespace+"/"+name) }
		return p.Completed() || !slices.ContainsFunc(p.Claims(), uses)
	})
}

// Groups splits volumes so that those of one pod are together. They have to be on one node, and from one point in time.
func Groups(all []Volume, pods []workload.Pod) [][]Volume {
	group := make([]int, len(all))
	byClaim := map[string]int{}
	for i, v := range all {
		group[i] = i
		if !v.Released() {
			byClaim[v.Claim()] = i
		}
	}
	root := func(i int) int {
		for group[i] != i {
			i = group[i]
		}
		return i
	}
	for _, p := range pods {
		first := -1
		for _, name := range p.Claims() {
			if i, is := byClaim[p.Metadata.Namespace+"/"+name]; is && first < 0 {
				first = i
			} else if is && all[i].Node() == all[first].Node() {
				group[root(i)] = root(first)
			}
		}
	}
	groups := make([][]Volume, len(all))
	for i, v := range all {
		groups[root(i)] = append(groups[root(i)], v)
	}
	return slices.DeleteFunc(groups, func(g []Volume) bool { return g == nil })
}

// FullName returns the namespace/name of a present or deleted claim, whose namespace may be left out.
// Deleted claims count only if no present one has the name.
func (s Survey) FullName(claim string) (string, error) {
	var present, deleted []string
	for _, v := range s.Volumes {
		if v.Released() {
			deleted = append(deleted, v.Claim())
		} else {
			present = append(present, v.Claim())
		}
	}
	for _, r := range s.Records {
		deleted = append(deleted, r.Claim)
	}
	for _, found := range [][]string{present, deleted} {
		found = slices.DeleteFunc(found, func(name string) bool { return name != claim && path.Base(name) != claim })
		if found = slices.Compact(slices.Sorted(slices.Values(found))); len(found) == 1 {
			return found[0], nil
		} else if len(found) > 1 {
			return "", fmt.Errorf("several namespaces have the claim %q: name one of %s", claim, strings.Join(found, ", "))
		}
	}
	return "", fmt.Errorf("no volume has the claim %q: `muster volumes list` lists them", claim)
}

// Of returns the record of a volume, which has no backups if there is none.
func (s Survey) Of(volume Origin) Record {
	for _, r := range s.Records {
		if volume == r.Origin() {
			return r
		}
	}
	return Record{}
}
