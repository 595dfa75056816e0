// SPDX-License-Identifier: Apache-2.0

package addons

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/muster-project/muster/internal/kube/objects"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/manifeststep"
	"github.com/muster-project/muster/phases"
	"github.com/muster-project/muster/phases/coredns"
	"github.com/muster-project/muster/phases/preflight"
	"github.com/muster-project/muster/plan"
)

// manifestsPart is the task for the inventory's manifests and charts.
const manifestsPart = "manifests"

// workloadTimeout is how long a workload of a manifest may take to be ready, with the download of its images.
const workloadTimeout = 10 * time.Minute

// ForManifests reports whether a task is only about the inventory's manifests and charts.
func ForManifests(t plan.Task) bool {
	return t.Phase == Phase{}.Name() && (t.Part == manifestsPart || t.Kind == plan.Upload)
}

// manifests returns the tasks that install helm, and the one that applies manifests and charts after the other tasks of the phase.
func (p Phase) manifests(c phases.Cluster, others []plan.Task) ([]plan.Task, error) {
	l := lineup{c: c, seen: make(map[manifeststep.Manifest]manifeststep.Manifest), pruned: manifeststep.ManifestsPruned{As: c.AsAdmin()}}
	err := l.addFiles(c.Settings.Manifests)
	for _, chart := range c.Settings.Charts {
		l.addChart(chart)
		err = errors.Join(err, l.addFiles(chart.Manifests))
	}
	for _, file := range c.Network.Manifests { // a file may have moved there
		all, _ := objects.Parse(file.Text) // phase cni reports the error
		for _, o := range all {
			l.pruned.Objects = append(l.pruned.Objects, l.identity(o))
		}
	}
	if l.accepted.Unreadable == "" {
		l.pruned.Claims = l.pruned.Deletes(c.DependentClaims)
	}
	if len(l.accepted.Objects) > mostSingleObjects {
		l.steps = grouped(l.steps)
	}
	err = errors.Join(err, manifeststep.CheckRecordSize(l.accepted.Objects))
	first := c.ControlPlane().Name
	apply := plan.Task{Host: first, Phase: p.Name(), Part: manifestsPart, Steps: append(l.steps, l.pruned), Needs: []plan.ID{coredns.Works(c)}}
	if l.accepted.Unreadable != "" { // which does not stop plans that leave these tasks out, such as that of a restore
		refusal := step.List{manifeststep.ManifestsAccepted{Unreadable: l.accepted.Unreadable}}
		apply.Steps = refusal
		return []plan.Task{{Host: first, Phase: p.Name(), Part: "install", Kind: plan.Upload, Steps: refusal, Needs: []plan.ID{preflight.Task(first)}}, apply}, err
	}
	if err != nil || len(l.steps) == 0 {
		return []plan.Task{apply}, err
	}
	var tasks []plan.Task
	for _, h := range c.ControlPlanes() { // any of them may be the one that uninstalls a release
		t := plan.Task{Host: h.Name, Phase: p.Name(), Part: "install", Kind: plan.Upload, Needs: []plan.ID{preflight.Task(h.Name)}}
		if len(c.Settings.Charts) > 0 {
			helm, err := c.On(h).Programs("helm")
			if err != nil {
				return nil, fmt.Errorf("charts need helm: %w: run `muster bundle build --only helm --arch %s`", err, cmp.Or(c.Facts[h.Name].Arch, "amd64"))
			}
			t.Steps = slices.Concat(helm.Stage, helm.Use)
		}
		if f := c.Facts[h.Name]; h.Name == first && f.Serves && f.Served && !slices.Contains(c.Down, h.Name) {
			t.Steps = append(t.Steps, l.accepted)
		}
		if len(t.Steps) > 0 {
			tasks = append(tasks, t)
		}
	}
	for _, t := range slices.Concat(others, tasks) {
		if t.Host == first {
			apply.Needs = append(apply.Needs, t.ID())
		}
	}
	return append(tasks, apply), nil
}

// mostSingleObjects is how many objects get a step each, with a line of its own in plans and in the history.
const mostSingleObjects = 200

// grouped joins the objects of a file that follow each other. Those that define kinds stay apart from the others.
func grouped(steps step.List) (all step.List) {
	defines := func(m manifeststep.Manifest) bool {
		return m.Kind == "CustomResourceDefinition" || m.Kind == "APIService"
	}
	var run []manifeststep.Manifest
	end := func() {
		if len(run) == 1 {
			all = append(all, run[0])
		} else if len(run) > 1 {
			all = append(all, manifeststep.Manifests{Objects: run})
		}
		run = nil
	}
	for _, s := range steps {
		m, isObject := s.(manifeststep.Manifest)
		if !isObject || len(run) > 0 && (m.File != run[0].File || defines(m) != defines(run[0])) {
			end()
		}
		if isObject {
			run = append(run, m)
		} else {
			all = append(all, s)
		}
	}
	end()
	return all
}
