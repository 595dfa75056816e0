// SPDX-License-Identifier: Apache-2.0

package addons

import (
	"cmp"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/muster-project/muster/internal/secret"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/kubernetes/objects"
	"github.com/muster-project/muster/phases"
	"github.com/muster-project/muster/phases/coredns"
	"github.com/muster-project/muster/phases/preflight"
	"github.com/muster-project/muster/plan"
	"github.com/muster-project/muster/plan/step"
)

// manifestsPart is the task for the inventory's manifests and charts.
const manifestsPart = "manifests"

// workloadTimeout is how long a workload of a manifest may take to be ready, with the download of its images.
const workloadTimeout = 10 * time.Minute

// ForManifests reports whether a task is only about the inventory's manifests and charts.
func ForManifests(t plan.Task) bool {
	return t.Phase == Phase{}.Name() && (t.Part == manifestsPart || t.Part == "install")
}

// manifests returns the tasks that install helm, and the one that applies manifests and charts after the other tasks of the phase.
func (p Phase) manifests(c phases.Cluster, others []plan.Task) ([]plan.Task, error) {
	l := lineup{c: c, seen: make(map[step.Manifest]step.Manifest), pruned: step.ManifestsPruned{As: c.AsAdmin()}}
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
	first := c.ControlPlane().Name
	apply := plan.Task{Host: first, Phase: p.Name(), Part: manifestsPart, Steps: append(l.steps, l.pruned), Needs: []plan.ID{coredns.Works(c)}}
	if err != nil || len(l.steps) == 0 {
		return []plan.Task{apply}, err
	}
	var tasks []plan.Task
	for _, h := range c.ControlPlanes() { // any of them may be the one that uninstalls a release
		t := plan.Task{Host: h.Name, Phase: p.Name(), Part: "install", Needs: []plan.ID{preflight.Task(h.Name)}}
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

// lineup collects the steps of manifests and charts in their order.
type lineup struct {
	c        phases.Cluster
	steps    step.List
	accepted step.ManifestsAccepted
	pruned   step.ManifestsPruned
	seen     map[step.Manifest]step.Manifest // by identity
}

func (l *lineup) identity(o objects.Object) step.Manifest {
	return step.Manifest{As: l.c.AsAdmin(), APIVersion: o.APIVersion, Kind: o.Kind, Namespace: cmp.Or(o.Namespace, "default"), Name: o.Name}
}

func (l *lineup) addFiles(files []inventory.Attachment) error {
	for _, file := range files {
		all, err := objects.Parse(file.Text)
		if err != nil {
			return fmt.Errorf("%s: %w", file.Path, err)
		}
		ready := step.ManifestsReady{As: l.c.AsAdmin(), File: path.Base(file.Path), Timeout: workloadTimeout}
		for _, o := range all {
			id := l.identity(o)
			m := id
			m.Namespace, m.File, m.YAML = o.Namespace, ready.File, o.YAML
			if earlier, twice := l.seen[id]; twice && earlier.YAML != m.YAML {
				return fmt.Errorf("%s has the %s, which %s has with other content: remove one", file.Path, m, earlier.File)
			}
			l.seen[id], l.steps, l.accepted.Objects, ready.Objects = m, append(l.steps, m), append(l.accepted.Objects, m), append(ready.Objects, id)
		}
		l.steps, l.pruned.Objects = append(l.steps, ready), append(l.pruned.Objects, ready.Objects...)
	}
	return nil
}

func (l *lineup) addChart(chart inventory.Chart) {
	s := step.Chart{As: l.c.AsAdmin(), Name: chart.Name, Namespace: chart.Namespace, Timeout: chart.Timeout}
	if proxy := l.c.Proxy; chart.Chart == "" {
		s.Archive = []byte(chart.Archive.Text)
	} else {
		s.Source = []string{chart.Chart, "--repo=" + chart.Repository, "--version=" + chart.Version}
		s.Env = []string{"HTTP_PROXY=" + proxy.HTTP, "HTTPS_PROXY=" + proxy.HTTPS, "NO_PROXY=" + strings.Join(proxy.Except, ",")}
	}
	for _, file := range chart.Values {
		s.Values = append(s.Values, secret.Text(file.Text))
	}
	l.steps, l.accepted.Charts, l.pruned.Releases = append(l.steps, s), append(l.accepted.Charts, s), append(l.pruned.Releases, chart.Release())
}
