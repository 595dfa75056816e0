// SPDX-License-Identifier: Apache-2.0

package manifeststep

import (
	"context"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/catalogue"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/apistep"
)

// The ConfigMap muster-addons lists the objects of each add-on by the paths of their URLs, one a
// line. By it an object is found that a later version no longer has. Each add-on has a field
// manager of its own, so that they can be changed at the same time.
const (
	addonCollection = kube.SystemConfigMaps
	addonRecord     = "muster-addons"
)

// recordedAddons returns the objects of all add-ons, in the order in which they were created.
func recordedAddons(ctx context.Context, h *host.Host, as kube.Credentials) (map[string][]string, error) {
	var record struct{ Data map[string]string }
	err := step.GetObject(ctx, h, as, addonCollection+"/"+addonRecord, &record)
	if err != nil && !kube.IsNotFound(err) {
		return nil, err
	}
	all := make(map[string][]string)
	for name, text := range record.Data {
		all[name] = strings.Fields(text)
	}
	return all, nil
}

// recordAddon replaces the list of an add-on; without objects it removes it.
func recordAddon(ctx context.Context, h *host.Host, as kube.Credentials, name string, objects []string) error {
	record := kube.ConfigMap{Metadata: kube.Meta{Namespace: kube.System, Name: addonRecord}}
	if len(objects) > 0 {
		record.Data = map[string]string{name: strings.Join(objects, "\n") + "\n"}
	}
	return step.Object{As: as, Path: addonCollection, Name: addonRecord, YAML: string(record.JSON()), Manager: step.FieldManager + "-addon-" + name}.Do(ctx, h)
}

// handedOver is the annotation with which an administrator lets muster overwrite an object.
const handedOver = "muster-project.github.io/handed-over"

// AddonObjects records the objects of an add-on before they are created. It refuses objects that
// another program has created: they would be overwritten, and deleted with the add-on.
type AddonObjects struct {
	As      kube.Credentials
	Addon   string
	Objects []string // paths, in the order in which they are created
}

var _ = step.Declare[AddonObjects]("addon-objects", step.ReasonAddons)

func (a AddonObjects) String() string { return "list of the objects of add-on " + a.Addon }

// Touches returns nil: the step changes nothing on the host.
func (a AddonObjects) Touches() []step.Touch { return nil }

// missing returns the recorded objects, and those that are not.
func (a AddonObjects) missing(ctx context.Context, h *host.Host) (have, missing []string, err error) {
	all, err := recordedAddons(ctx, h, a.As)
	have = all[a.Addon]
	for _, o := range a.Objects {
		if !slices.Contains(have, o) {
			missing = append(missing, o)
		}
	}
	return have, missing, err
}

// Done reports whether all objects are recorded. There may be more, which AddonPruned deletes.
func (a AddonObjects) Done(ctx context.Context, h *host.Host) (bool, error) {
	_, missing, err := a.missing(ctx, h)
	return err == nil && len(missing) == 0, err
}

// Do adds the objects that are missing.
func (a AddonObjects) Do(ctx context.Context, h *host.Host) error {
	have, missing, err := a.missing(ctx, h)
	if err != nil || len(missing) == 0 {
		return err
	}
	foreign, err := a.foreign(ctx, h, missing)
	if err != nil {
		return err
	}
	if len(foreign) > 0 {
		return fmt.Errorf("add-on %s would overwrite objects that muster did not create: %s: disable the add-on, or uninstall the program that created them. "+
			"`kubectl annotate OBJECT %s=true` hands an object over to muster", a.Addon, strings.Join(foreign, ", "), handedOver)
	}
	return recordAddon(ctx, h, a.As, a.Addon, append(have, missing...))
}

// foreign returns those of some objects that exist and that muster has never written, as kubectl
// names them. Namespaces do not count: administrators create them in advance, for their Secrets.
func (a AddonObjects) foreign(ctx context.Context, h *host.Host, objects []string) ([]string, error) {
	var found []string
	for _, o := range objects {
		var object kube.Managed
		err := step.GetObject(ctx, h, a.As, o, &object)
		if err != nil && !kube.IsNotFound(err) {
			return nil, err
		}
		if err != nil || step.Collection(o) == "namespaces" || object.Metadata.WrittenBy(step.FieldManager) || object.Metadata.Annotations[handedOver] == "true" {
			continue
		}
		name := step.Collection(o) + "/" + path.Base(o)
		if object.Metadata.Namespace != "" {
			name += " -n " + object.Metadata.Namespace
		}
		found = append(found, name)
	}
	return found, nil
}

// AddonPruned deletes the objects that an add-on no longer has. Those that hold data stay,
// unless DeleteData is set.
type AddonPruned struct {
	As         kube.Credentials
	Addon      string
	Objects    []string // that it has; none if it is switched off
	DeleteData bool     `json:",omitempty"`
}

var _ = step.Declare[AddonPruned]("addon-pruned", step.ReasonAddons)

func (a AddonPruned) String() string { return "no previous objects of add-on " + a.Addon }

// Touches returns nil: the step changes nothing on the host.
func (a AddonPruned) Touches() []step.Touch { return nil }

// withData are the collections of objects with which data is deleted: volumes, everything in a
// namespace, and the objects of a kind.
var withData = []string{"persistentvolumeclaims", "namespaces", "customresourcedefinitions"}

// former returns the recorded objects that stay, and those to delete.
func (a AddonPruned) former(recorded []string) (stay, former []string) {
	for _, o := range recorded {
		hasData := slices.Contains(withData, step.Collection(o))
		if slices.Contains(a.Objects, o) || hasData && !a.DeleteData {
			stay = append(stay, o)
		} else {
			former = append(former, o)
		}
	}
	return stay, former
}

// Done reports whether nothing has to be deleted.
func (a AddonPruned) Done(ctx context.Context, h *host.Host) (bool, error) {
	all, err := recordedAddons(ctx, h, a.As)
	_, former := a.former(all[a.Addon])
	return err == nil && len(former) == 0, err
}

// Do deletes the objects, those first that were created last, and then their records.
func (a AddonPruned) Do(ctx context.Context, h *host.Host) error {
	all, err := recordedAddons(ctx, h, a.As)
	if err != nil {
		return err
	}
	stay, former := a.former(all[a.Addon])
	if len(former) == 0 {
		return nil
	}
	for _, o := range slices.Backward(former) {
		if err := discardVolume(ctx, h, a.As, o); err != nil {
			return err
		}
		if err := (step.NoObject{As: a.As, Path: path.Dir(o), Name: path.Base(o)}).Do(ctx, h); err != nil {
			return err
		}
	}
	isPool := func(o string) bool { return step.Collection(o) == "ipaddresspools" }
	if len(a.Objects) == 0 && slices.ContainsFunc(former, isPool) {
		if err := freeAddresses(ctx, h, a.As); err != nil {
			return err
		}
	}
	if slices.Contains(former, challengeKind) {
		if err := releaseChallenges(ctx, h, a.As); err != nil {
			return err
		}
	}
	return recordAddon(ctx, h, a.As, a.Addon, stay)
}

// AddonsOff deletes the objects of all add-ons that are switched off, also of those that this
// version of muster does not have any more.
type AddonsOff struct {
	As kube.Credentials
	On []string // add-ons that stay
	// DeleteData are add-ons whose data is deleted, too.
	DeleteData []string `json:",omitempty"`
}

var _ = step.Declare[AddonsOff]("addons-off", step.ReasonAddons)

func (a AddonsOff) String() string { return "no objects of add-ons that are switched off" }

// Touches returns nil: the step changes nothing on the host.
func (a AddonsOff) Touches() []step.Touch { return nil }

// off returns a step for each add-on to delete.
func (a AddonsOff) off(ctx context.Context, h *host.Host) ([]AddonPruned, error) {
	all, err := recordedAddons(ctx, h, a.As)
	var off []AddonPruned
	for _, name := range slices.Sorted(maps.Keys(all)) {
		one := AddonPruned{As: a.As, Addon: name, DeleteData: slices.Contains(a.DeleteData, name)}
		if _, former := one.former(all[name]); !slices.Contains(a.On, name) && len(former) > 0 {
			off = append(off, one)
		}
	}
	return off, err
}

// Done reports whether none of them has objects that have to be deleted.
func (a AddonsOff) Done(ctx context.Context, h *host.Host) (bool, error) {
	off, err := a.off(ctx, h)
	return err == nil && len(off) == 0, err
}

// Do deletes the objects of one add-on after the other.
func (a AddonsOff) Do(ctx context.Context, h *host.Host) error {
	off, err := a.off(ctx, h)
	for _, one := range off {
		if err == nil && one.DeleteData {
			err = a.canDelete(ctx, h, one.Addon)
		}
	}
	for _, one := range off {
		if err == nil {
			err = one.Do(ctx, h)
		}
	}
	return err
}

// canDelete returns an error if the files of an add-on's volume would stay after its claim is
// deleted.
func (a AddonsOff) canDelete(ctx context.Context, h *host.Host, addon string) error {
	if slices.Contains(a.On, catalogue.LocalPath) {
		return nil
	}
	c, err := apistep.GetClaim(ctx, h, a.As, addonClaims+"/"+addon)
	if err != nil || c == nil || c.Spec.StorageClassName != catalogue.LocalPath || c.Spec.VolumeName == "" {
		return err
	}
	return fmt.Errorf("the data of add-on %s is in a local-path volume, and local-path deletes no files while it is disabled: "+
		"run `muster addons enable local-path` and this command again", addon)
}
