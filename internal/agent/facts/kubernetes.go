// SPDX-License-Identifier: Apache-2.0

package facts

import (
	"context"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"github.com/muster-project/muster/templates"
)

// APIServer is the API server that is installed on a control plane, whether it runs or not.
type APIServer struct {
	Version string // such as 1.37.3
	// Emulated is the minor version, such as 1.36, whose APIs it is configured to have; empty is
	// that of its own version.
	Emulated string `json:",omitempty"`
	// Enabled reports whether it starts at boot. A restore and a switchover disable it.
	Enabled bool `json:",omitempty"`
	// AdmitsAllPods reports whether it is configured to enforce no Pod Security Standard by default.
	AdmitsAllPods bool `json:",omitempty"`
}

// Runtime has the versions of the container runtime's programs that muster has installed, such as 1.6.1.
type Runtime struct{ Containerd, Runc string }

// kubernetes finds the installed versions, and those that are used. The directories of
// Kubernetes' programs are named by their version and the beginning of their checksum, in one
// that may have the architecture in its name (bundle.NameFor).
func (g gatherer) kubernetes(ctx context.Context) {
	kubelet, err := g.host.Units.State(ctx, templates.KubeletService)
	if err != nil {
		g.facts.Problems = append(g.facts.Problems, err.Error())
	}
	g.facts.KubeletRuns = kubelet.Active
	releases, err := filepath.Glob(g.host.Path(templates.ReleasesDir + "/kubernetes*/*"))
	if err != nil {
		g.facts.Problems = append(g.facts.Problems, err.Error())
	}
	for _, dir := range releases {
		if v := releaseOf(filepath.Base(dir)); v != "" {
			g.facts.Kubernetes = append(g.facts.Kubernetes, v)
		}
	}
	slices.Sort(g.facts.Kubernetes)
	g.facts.Kubernetes = slices.Compact(g.facts.Kubernetes)
	g.facts.Kubelet, g.facts.APIServer.Version = g.used("kubelet"), g.used("kube-apiserver")
	g.facts.Runtime = Runtime{Containerd: g.used("containerd"), Runc: g.used("runc")}
	g.facts.APIServer.AdmitsAllPods = strings.Contains(g.read(templates.AdmissionPath), templates.AdmitsAllPods)
	for _, arg := range strings.Fields(g.read(templates.UnitDir + "/" + templates.APIServerService)) {
		if v, is := strings.CutPrefix(arg, "--emulated-version="); is {
			g.facts.APIServer.Emulated = v
		}
	}
}

// used returns the version to which the name of a program is linked, or "" if the program is
// not installed.
func (g gatherer) used(program string) string {
	target, err := os.Readlink(g.host.Path(templates.BinDir + "/" + program))
	if err != nil {
		return ""
	}
	return releaseOf(path.Base(path.Dir(path.Dir(target)))) // DIRECTORY/bin/FILE
}

// releaseOf returns the version in the name of a directory, or "" if it has none.
func releaseOf(dir string) string { return dir[:max(0, strings.LastIndexByte(dir, '-'))] }
