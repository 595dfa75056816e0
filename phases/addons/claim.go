// SPDX-License-Identifier: Apache-2.0

package addons

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/muster-project/muster/internal/catalogue"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/manifeststep"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases"
)

// keepsData reports whether an add-on can have a volume.
func keepsData(a inventory.Addon) bool {
	_, has := a.Options["storageClass"]
	return has
}

// volumes returns the steps that create the directories of add-ons' volumes on a host, as local-path
// does. After a restore on a new machine their claims are bound, so that local-path creates none.
func volumes(c phases.Cluster, h inventory.Host) step.List {
	provisioner, _ := c.Addon(catalogue.LocalPath)
	var steps step.List
	for _, dir := range c.AddonVolumes[h.Name] {
		// Whoever can write a PersistentVolume must not open other directories to all users.
		if slices.Contains(provisioner.Options["directories"], path.Dir(dir)) && strings.HasPrefix(path.Base(dir), "pvc-") {
			steps = append(steps, step.Directory{Path: dir, Mode: 0o777})
		}
	}
	return steps
}

// withClaim returns the objects of an add-on with a step.AddonClaim instead of its claim. That is
// the first step: if it fails, the add-on continues to run as it is.
func withClaim(c phases.Cluster, a inventory.Addon, objects step.List) (step.List, error) {
	claim := manifeststep.AddonClaim{As: c.AsAdmin(), Addon: a.Name, Size: strings.Join(a.Options["size"], ""), AnyClass: len(a.Options["storageClass"]) == 0}
	var others step.List
	for _, s := range objects {
		if o, _ := s.(step.Object); path.Base(o.Path) == "persistentvolumeclaims" && o.Name == a.Name {
			claim.YAML = o.YAML
		} else {
			others = append(others, s)
		}
	}
	var wanted struct {
		Spec struct {
			Class string `yaml:"storageClassName"`
		}
	}
	if err := yaml.Unmarshal([]byte(claim.YAML), &wanted); err != nil {
		return nil, fmt.Errorf("claim of add-on %s: %w", a.Name, err)
	}
	claim.Class = wanted.Spec.Class
	return slices.Insert(others, 0, step.Step(claim)), nil
}
