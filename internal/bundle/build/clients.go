// SPDX-License-Identifier: Apache-2.0

package build

import "github.com/muster-project/muster/internal/bundle"

// clients returns the recipes for programs that people run themselves. Each has its version in
// the variable, and with the leading v, that the releases of its project have.
func clients() []recipe {
	const k9s, helm, cri = "github.com/derailed/k9s", "helm.sh/helm/v4", "sigs.k8s.io/cri-tools"
	return []recipe{
		// A module has no commit, for which k9s would print "dev".
		client(program{"k9s", k9s}, k9s, k9sVersion, 3000, k9s+"/cmd.version=v"+k9sVersion, k9s+"/cmd.commit=n/a"),
		client(program{"helm", helm + "/cmd/helm"}, helm, helmVersion, 1500, helm+"/internal/version.version=v"+helmVersion),
		client(program{"crictl", cri + "/cmd/crictl"}, cri, crictlVersion, 1000, cri+"/pkg/version.Version=v"+crictlVersion),
	}
}

// client returns the recipe for a program of a Go module, whose requirements are in
// internal/bundle/modules/NAME. set has variables for the linker, as in goBuild.
func client(p program, module, version string, diskMiB int64, set ...string) recipe {
	return recipe{
		name: p.name, version: version, group: bundle.Client, license: "Apache-2.0",
		module:  module + "@v" + version,
		release: clientRelease(p.name, version),
		makers:  []maker{goBuild{dir: "internal/bundle/modules/" + p.name, programs: []program{p}, set: set}},
		diskMiB: diskMiB,
	}
}
