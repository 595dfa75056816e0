// SPDX-License-Identifier: Apache-2.0

package phases

import (
	"crypto/sha256"
	"fmt"
	"path"

	"github.com/muster-project/muster/internal/bundle"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/templates"
)

// Programs are the steps that install programs of the bundle. Stage uploads each to a
// directory of its own version, beside the one that runs. Use links them into
// templates.BinDir: it belongs right before the services are restarted, so that one that
// crashes earlier starts with its former version again. A host keeps that one, so that it can
// return to it, and no older ones.
type Programs struct{ Stage, Use step.List }

// Install returns steps that install every file of an artifact in a directory, for
// programs that no service of muster runs.
func (c Cluster) Install(artifact, dir string) (step.List, error) {
	a, err := c.Artifact(artifact)
	if err != nil {
		return nil, err
	}
	var steps step.List
	for _, f := range a.Files {
		steps = append(steps, step.Install{Path: dir + "/" + f.Name, Mode: 0o755, Blob: blob(f)})
	}
	return steps, nil
}

// Programs returns the steps that install all programs of some artifacts.
func (c Cluster) Programs(artifacts ...string) (Programs, error) {
	var p Programs
	for _, name := range artifacts {
		a, err := c.Artifact(name)
		if err != nil {
			return p, err
		}
		for _, f := range a.Files {
			p.add(a, f, f.Name)
		}
		p.Use = append(p.Use, step.OldVersions{Dir: releases(a)})
	}
	return p, nil
}

// KubernetesPrograms returns the steps that install some programs of Kubernetes. The
// bundle has them as one multi-call binary or, if it was built from an official release,
// as separate files.
func (c Cluster) KubernetesPrograms(names ...string) (Programs, error) {
	var p Programs
	a, err := c.Artifact("kubernetes")
	if err != nil {
		return p, err
	}
	multi, isMulti := a.File("kubernetes")
	for _, name := range names {
		f, ok := a.File(name)
		if isMulti {
			f, ok = multi, true
		}
		if !ok {
			return p, fmt.Errorf("bundle: artifact kubernetes has no file %s", name)
		}
		p.add(a, f, name)
	}
	p.Use = append(p.Use, step.OldVersions{Dir: releases(a)})
	return p, nil
}

// Kubelet returns the steps that install the kubelet of a host. A control plane has it in the multi-call
// binary. A worker gets it alone if the bundle has that file, which has two fifths of the size and takes half the memory.
func (c Cluster) Kubelet(h inventory.Host) (Programs, error) {
	a, err := c.Artifact("kubernetes")
	if err != nil {
		return Programs{}, err
	}
	f, alone := a.File("kubelet")
	if !alone || h.Has(inventory.ControlPlane) {
		return c.KubernetesPrograms("kubelet", "kubectl")
	}
	var p Programs
	p.add(a, f, f.Name)
	// The link of an earlier bundle would keep its version on the host.
	p.Use = append(p.Use, step.Absent{Path: templates.BinDir + "/kubectl"}, step.OldVersions{Dir: releases(a)})
	return p, nil
}

// releases is the directory with all versions of an artifact.
func releases(a bundle.Artifact) string { return path.Join(templates.ReleasesDir, a.Name) }

// release is the directory of one version. All its files share it: they are linked one after the other, and
// step.OldVersions would delete directories with those that are still to come.
func release(a bundle.Artifact) string {
	sum := a.Files[0].SHA256
	for _, f := range a.Files[1:] {
		sum = fmt.Sprintf("%x", sha256.Sum256([]byte(sum+f.SHA256)))
	}
	return path.Join(releases(a), fmt.Sprintf("%s-%.12s", a.Version, sum))
}

// add adds a file that is linked as a program of a name. SELinux lets systemd start what is
// in a directory called bin.
func (p *Programs) add(a bundle.Artifact, f bundle.File, name string) {
	staged := path.Join(release(a), "bin", f.Name)
	install := step.Install{Path: staged, Mode: 0o755, Blob: blob(f)}
	if len(p.Stage) == 0 || p.Stage[len(p.Stage)-1] != step.Step(install) {
		p.Stage = append(p.Stage, install)
	}
	p.Use = append(p.Use, step.Program{Path: templates.BinDir + "/" + name, Target: staged, SHA256: f.SHA256})
}
