// SPDX-License-Identifier: Apache-2.0

package build

import (
	"cmp"
	"slices"
	"strings"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/muster-project/muster/internal/bundle"
	"github.com/muster-project/muster/internal/kube/kubernetes"
)

// kubernetesModule has the programs that are built from each release of Kubernetes.
const kubernetesModule = "github.com/muster-project/muster/bundle/modules/kubernetes"

// kubernetesPrograms is a version that muster builds, or any other one of a supported
// minor release, which has to be taken from release files.
func kubernetesPrograms(version string) recipe {
	return recipe{
		name: "kubernetes", version: version, group: bundle.Core, license: "Apache-2.0",
		module:  "k8s.io/kubernetes@v" + version,
		release: kubernetesRelease(version),
		makers:  []maker{kubernetesBuild(sourceOf(version), program{"kubernetes", kubernetesModule}, upstream("kubelet"))},
		diskMiB: 5000,
	}
}

func (r recipe) isKubernetes() bool { return cmp.Or(r.plain, r.name) == "kubernetes" }

// upstream is a program of Kubernetes as a file of its own.
func upstream(name string) program { return program{name, "k8s.io/kubernetes/cmd/" + name} }

// kubernetesBuild builds from the modules of a release. Without the version the
// node would report a broken one. The date is that of the release, since the
// true one would change the file with each build; the commit is not known to
// a module.
func kubernetesBuild(r kubernetes.Release, programs ...program) goBuild {
	var set []string
	for _, pkg := range []string{"k8s.io/component-base/version", "k8s.io/client-go/pkg/version"} {
		major, minor, _ := strings.Cut(r.Minor(), ".")
		set = append(set,
			pkg+".gitVersion=v"+r.Version, pkg+".gitMajor="+major, pkg+".gitMinor="+minor, pkg+".gitTreeState=clean",
			pkg+".gitCommit=", pkg+".buildDate="+r.Date)
	}
	dir := "internal/bundle/modules/kubernetes-" + r.Minor()
	if slices.Contains(formerReleases(), r) {
		dir = "internal/bundle/modules/former/kubernetes-" + r.Version
	}
	return goBuild{dir: dir, shared: "internal/bundle/modules/kubernetes", programs: programs, set: set}
}

// formerReleases are those that an earlier release of muster has built, and that scripts may still name.
func formerReleases() []kubernetes.Release {
	return []kubernetes.Release{{Version: "1.35.4", Date: "2026-04-15T18:01:22Z"}}
}

// sourceOf returns the release with pinned sources that is nearest to a version.
func sourceOf(version string) kubernetes.Release {
	for _, r := range formerReleases() {
		if r.Version == version {
			return r
		}
	}
	return kubernetes.Nearest(version)
}

// agnhostVersion is the version that Kubernetes' test/images/agnhost/VERSION has in
// the newest release that muster builds.
const agnhostVersion = "2.66.1"

func busybox() debian { return debian{pkg: "busybox-static", path: "bin/busybox", name: "busybox"} }

// agnhost is the image of Kubernetes' own network tests, and the sample
// Deployment. The tests also run a shell and small tools in it. It is the same in
// all bundles, so that its pods need no other image after an upgrade.
func agnhost() recipe {
	newest := kubernetes.Newest()
	return recipe{
		name: "agnhost", version: agnhostVersion, group: bundle.Test, license: "Apache-2.0 AND GPL-2.0-only",
		module: "k8s.io/kubernetes/test/images/agnhost@v" + newest.Version + " and busybox-static of Debian",
		makers: []maker{
			kubernetesBuild(newest, program{"agnhost", "k8s.io/kubernetes/test/images/agnhost"}),
			busybox(),
		},
		image: &image{
			Ref:    registry + "agnhost:" + agnhostVersion,
			Layers: []layer{busyboxLayer(), {{Path: "/agnhost", File: "agnhost"}}},
			Config: v1.Config{
				Entrypoint: []string{"/agnhost"}, Cmd: []string{"pause"}, WorkingDir: "/",
				Env: []string{imagePath},
			},
		},
		diskMiB: 1000,
	}
}

// withoutShell returns the recipe of agnhost without Debian's busybox, which the sample does not need.
func withoutShell(r recipe) recipe {
	img := *r.image
	img.Layers = img.Layers[1:]
	r.makers, r.image, r.license = r.makers[:1], &img, "Apache-2.0"
	r.module, _, _ = strings.Cut(r.module, " ")
	return r
}
