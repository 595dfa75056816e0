// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/util/validation"

	"github.com/muster-project/muster/backup"
	"github.com/muster-project/muster/internal/backups"
	"github.com/muster-project/muster/internal/backups/namespace"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/kube/workload"
	"github.com/muster-project/muster/internal/text/prose"
	"github.com/muster-project/muster/internal/volumes"
)

// namespaceRestore is one call of RestoreNamespace.
type namespaceRestore struct {
	*Cluster
	namespace.Content
	name, as string
	created  time.Time // of the backup
	kubectl  backups.Kubectl
	live     map[string]namespace.Object // by their String
	kept     []string                    // PersistentVolumes that are bound again
	fills    map[string]volumes.Item     // by the String of their claims
	lines    []string                    // about the volumes, for the question
	passed   []string                    // about the claims that were created again, and keep their new volumes
}

// RestoreNamespace creates the objects of a backup's namespace that the cluster lacks, and restores their local volumes, after a question.
// It changes no object that exists. If as is not empty, it creates a copy with that name, whose workloads are stopped.
func (c *Cluster) RestoreNamespace(ctx context.Context, a *backup.Archive, name, as string, o RestoreOptions) (r Result, err error) {
	n := &namespaceRestore{Cluster: c.start(ctx, nil), name: name, as: cmp.Or(as, name), created: a.Manifest.Created, fills: map[string]volumes.Item{}}
	if invalid := validation.IsDNS1123Label(n.as); len(invalid) > 0 {
		return r, unchanged(fmt.Errorf("invalid namespace %q: want at most 63 lower-case letters, digits and hyphens", n.as))
	}
	if err := c.checkBackup(a, o); err != nil {
		return r, unchanged(err)
	}
	if err := n.read(ctx, a); err != nil {
		return r, unchanged(err)
	}
	if err := n.planVolumes(ctx); err != nil {
		return r, unchanged(err)
	}
	if ok, err := n.consent(ctx, &r, n.question()); !ok {
		return r, err
	}
	if err := n.create(ctx); err != nil {
		return r, fmt.Errorf("restore namespace %s: %w\ncorrect that, and run the same command again to create what is still missing", n.as, err)
	}
	if len(n.passed) > 0 {
		return r, fmt.Errorf("namespace %s has its objects, but not all of its data:\n%s", n.as, strings.Join(n.passed, "\n"))
	}
	n.emit(EventAchieved, fmt.Sprintf("namespace %s is restored", n.as))
	if n.as != n.name && len(n.Claims) > 0 {
		n.note("to read its volumes, see `muster help volumes-guide fetching-a-file-from-a-backup`")
	}
	r.Done = true
	return r, nil
}

func (n *namespaceRestore) read(ctx context.Context, a *backup.Archive) error {
	keys, err := readEncryptionKeys(a)
	snapshot, missing := a.Open(backup.Database)
	if err = cmp.Or(err, missing); err != nil {
		return err
	}
	values, err := namespace.Values(snapshot, keys, n.name)
	if err != nil {
		return err
	}
	if n.kubectl, err = n.backups().Kubectl(ctx); err != nil {
		return err
	}
	decoded, err := n.kubectl.Decode(ctx, n.Pool.Bundle, values)
	if err != nil {
		return err
	}
	if n.Content, err = namespace.Prepare(decoded, n.name, n.as); err != nil {
		return err
	}
	n.Namespace.Metadata.Name = n.as
	if n.live, err = n.kubectl.Run(ctx, n.all(), "get", "--ignore-not-found"); err != nil {
		return fmt.Errorf("find out which objects exist, for which the cluster needs their CustomResourceDefinitions: %w", err)
	}
	if n.live[n.Namespace.String()].Metadata.Deleting() {
		return fmt.Errorf("namespace %s is still being deleted: wait for that, or run `muster diagnose stuck %[1]s`", n.as)
	}
	return nil
}

func (n *namespaceRestore) all() []namespace.Object {
	return slices.Concat([]namespace.Object{n.Namespace}, n.Data, n.Claims, n.Others)
}

func (n *namespaceRestore) missing(of []namespace.Object) []namespace.Object {
	return slices.DeleteFunc(slices.Clone(of), func(o namespace.Object) bool { return n.live[o.String()].Kind != "" })
}

// planVolumes decides where each claim gets its data. A claim without any waits for its volume, so that no pod starts with an empty one.
func (n *namespaceRestore) planVolumes(ctx context.Context) error {
	s, err := volumes.ReadSurvey(n.backups().Get(ctx))
	if err != nil {
		return err
	}
	for _, claim := range n.Claims {
		old, bound := n.Volumes[claim.Volume()]
		var choice volumes.Choice
		if bound && n.as != n.name {
			choice.At = n.created
			claim.SetVolume(fmt.Sprintf("%.100s-%s-%d", old.Metadata.Name, n.as, n.created.Unix()))
		}
		if !bound {
			continue
		}
		name, from := n.as+"/"+claim.Metadata.Name, volumes.Origin{Claim: old.Claim(), Volume: old.Metadata.Name}
		if live, exists := n.live[claim.String()]; exists && live.Volume() != claim.Volume() {
			n.passed = append(n.passed, name+" was created again, and keeps its new volume"+n.wayToData(s, from))
			continue
		}
		i := slices.IndexFunc(s.Volumes, func(v volumes.Volume) bool { return v.Name() == claim.Volume() && v.Claim() == name })
		switch b, found := s.Of(from).Newest(choice); {
		case i >= 0 && s.Volumes[i].Released():
			n.kept = append(n.kept, claim.Volume())
			n.lines = append(n.lines, name+" gets the data that it had when it was deleted")
		case i >= 0:
		case found:
			old.Metadata.Name, old.Spec.ClaimRef.Namespace, old.Spec.Local.Path, old.Status = claim.Volume(), n.as, "", volumes.Status{}
			n.fills[claim.String()] = volumes.Item{Object: old, From: from, Choice: volumes.Choice{At: b.Time}, NotBefore: b.Time}
			n.lines = append(n.lines, name+" gets its backup of "+withAge(b.Time))
		default:
			n.lines = append(n.lines, name+" has no backup: its pods wait until you provide its PersistentVolume, or delete the claim")
		}
	}
	return nil
}

// wayToData returns the end of a sentence on how a claim gets the data of its deleted volume, or "".
func (n *namespaceRestore) wayToData(s volumes.Survey, from volumes.Origin) string {
	b, backedUp := s.Of(from).Newest(volumes.Choice{})
	keepsMore := func(v volumes.Volume) bool { return v.Name() == from.Volume && v.Released() && !v.HasFinalBackup() }
	switch {
	case n.as != n.name:
	case slices.ContainsFunc(s.Volumes, keepsMore):
		return fmt.Sprintf(": its previous data is in the PersistentVolume %s; see `muster help volumes-guide deleted-volumes`", from.Volume)
	case backedUp:
		return fmt.Sprintf(": for its data of %s, run `muster volumes restore %s --at %s`", withAge(b.Time), from.Claim, b.ShortID())
	}
	return ""
}

func (n *namespaceRestore) question() string {
	missing := n.missing(n.all())
	text := fmt.Sprintf("This creates %s in namespace %s, as they were at %s. Objects that exist stay as they are.", prose.Plural(len(missing), "object"), n.as, withAge(n.created))
	if n.as != n.name {
		text += " Its workloads are stopped."
		if n.live[n.Namespace.String()].Kind != "" {
			text += " That namespace exists already."
		}
	}
	list := func(heading string, lines []string) {
		if len(lines) > 0 {
			text += "\n" + heading + "\n  - " + strings.Join(lines, "\n  - ")
		}
	}
	names := func(objects []namespace.Object) (all []string) {
		for _, o := range objects {
			all = append(all, o.String())
		}
		return all
	}
	if n.Options.DryRun {
		list("Objects:", names(missing))
	}
	list("Left out, as they would run or take traffic:", names(n.Skipped))
	list("Volumes:", slices.Concat(n.lines, n.passed))
	return text
}

func (n *namespaceRestore) create(ctx context.Context) error {
	restored := n.missing(n.all())
	create := func(objects []namespace.Object, args ...string) error {
		created, err := n.kubectl.Run(ctx, n.missing(objects), args...)
		maps.Copy(n.live, created)
		return err
	}
	n.note("creating " + prose.Plural(len(restored), "object"))
	if err := create([]namespace.Object{n.Namespace}, "create"); err != nil {
		return err
	}
	// Kubernetes creates this one, too.
	defaults := slices.DeleteFunc(slices.Clone(n.Data), func(o namespace.Object) bool { return o.String() != "serviceaccount/default" })
	if create(defaults, "create") != nil {
		if err := create(defaults, "replace"); err != nil {
			return err
		}
	}
	for _, volume := range n.kept {
		if err := n.kubectl.Release(ctx, volume); err != nil {
			return err
		}
	}
	if err := create(slices.Concat(n.Data, n.Claims), "create"); err != nil {
		return err
	}
	if err := n.fill(ctx); err != nil {
		return err
	}
	failed := create(n.Others, "create")
	var owned []namespace.Object
	for _, o := range n.all() {
		if references, has := o.Owned(n.as, n.live); has && n.live[o.String()].Kind != "" && len(n.live[o.String()].Metadata.OwnerReferences) == 0 {
			owned = append(owned, references)
		}
	}
	_, err := n.kubectl.Run(ctx, owned, "apply", "--server-side", "--field-manager=muster-restore")
	return errors.Join(failed, err)
}

// fill restores the volumes on the nodes that had them. Those of a node that has left stay together.
func (n *namespaceRestore) fill(ctx context.Context) error {
	byNode := map[string][]volumes.Item{}
	for _, claim := range slices.Sorted(maps.Keys(n.fills)) {
		item := n.fills[claim]
		item.Object.Spec.ClaimRef.UID = n.live[claim].Metadata.UID
		byNode[item.Object.Node()] = append(byNode[item.Object.Node()], item)
	}
	for _, node := range slices.Sorted(maps.Keys(byNode)) {
		t := volumes.Task{Kind: volumes.Restore, Lost: true, Items: byNode[node]}
		if object, err := kube.Read[workload.Node](n.backups().Get(ctx), kube.Object(kube.Nodes, "", node)); err == nil && object.Open() {
			t.Node = node
		}
		if _, err := n.backups().RunTask(ctx, t, n.note); err != nil {
			return err
		}
	}
	return nil
}
