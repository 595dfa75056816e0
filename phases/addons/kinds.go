// SPDX-License-Identifier: Apache-2.0

package addons

import (
	"fmt"
	"path"
	"strings"

	"github.com/muster-project/muster/internal/catalogue"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases"
)

// kindsDir has the CustomResourceDefinitions that come from the bundle. They are files on the host
// because `muster plan` compares them with the API, and uploads nothing.
const kindsDir = "/var/lib/muster/kinds"

// kindFiles returns the steps that install the definitions of all add-ons on a control plane: any
// of them may be the one that applies add-ons.
func kindFiles(c phases.Cluster, h inventory.Host) (step.List, error) {
	if !h.Has(inventory.ControlPlane) {
		return nil, nil
	}
	var steps step.List
	for _, a := range c.Addons {
		files, err := installs(c.On(h), a.Name)
		if err != nil {
			return nil, err
		}
		for _, f := range files {
			steps = append(steps, f)
		}
	}
	return steps, nil
}

// installs returns a step for each file with a definition of an add-on.
func installs(c phases.Cluster, addon string) ([]step.Install, error) {
	known, _ := catalogue.Find(addon)
	if known.Kinds == "" {
		return nil, nil
	}
	steps, err := c.Install(known.Kinds, kindsDir)
	if err != nil {
		return nil, fmt.Errorf("%w: run `muster bundle build --addons %s`", err, addon)
	}
	var files []step.Install
	for _, s := range steps {
		f, _ := s.(step.Install)
		f.Mode = 0o644
		files = append(files, f)
	}
	return files, nil
}

// kinds returns the steps that apply the files of kindFiles for one add-on.
func kinds(c phases.Cluster, addon string) (step.List, error) {
	files, err := installs(c.On(c.ControlPlane()), addon)
	var steps step.List
	for _, f := range files {
		group, plural, _ := strings.Cut(strings.TrimSuffix(path.Base(f.Path), ".yaml"), "_")
		steps = append(steps, step.Object{
			As: c.AsAdmin(), Path: kube.Definitions, Name: plural + "." + group, File: f.Path,
		})
	}
	return steps, err
}
