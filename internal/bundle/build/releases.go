// SPDX-License-Identifier: Apache-2.0

package build

import (
	"path"
	"runtime"
	"strings"
)

// release lists the files that a project publishes, for the architecture of this computer. docs/install.md has them all.
type release struct {
	files   []releaseFile
	license string // SPDX; empty: that of the recipe
	// legacy has the same files in the shorter layout that Options.From accepts too.
	legacy []releaseFile
	// optional is set if the artifact is compiled where Options.From lacks the files or their checksums.
	optional bool
}

// releaseFile is one downloaded file and the programs in it.
type releaseFile struct {
	path     string            // its address without "https://"
	checksum string            // the path of the file with its checksum
	members  map[string]string // archive member -> program; nil if the file is a program
	program  string            // its name, if the file is a program
}

func baseName(p string) string { return path.Base(p) }

// github returns the directory with the files of a release, with a slash at the end.
func github(repository, version string) string {
	return "github.com/" + repository + "/releases/download/v" + version + "/"
}

// archived is a release of one .tar.gz.
func archived(p, checksum string, members map[string]string) *release {
	return &release{files: []releaseFile{{path: p, checksum: checksum, members: members}}}
}

// withLegacy adds the legacy layout, in which the paths have another prefix.
func (r *release) withLegacy(prefix, legacy string) *release {
	for _, f := range r.files {
		f.path = legacy + strings.TrimPrefix(f.path, prefix)
		f.checksum = legacy + strings.TrimPrefix(f.checksum, prefix)
		r.legacy = append(r.legacy, f)
	}
	return r
}

func kubernetesRelease(version string) *release {
	const server = "dl.k8s.io/release/"
	var r release
	for _, name := range []string{"kube-apiserver", "kube-controller-manager", "kube-scheduler", "kubelet", "kube-proxy", "kubectl"} {
		p := server + "v" + version + "/bin/linux/" + runtime.GOARCH + "/" + name
		r.files = append(r.files, releaseFile{path: p, checksum: p + ".sha256", program: name})
	}
	return r.withLegacy(server, "")
}

// containerdRelease is the static archive, which does not depend on the hosts' version of glibc.
func containerdRelease(version, name string) *release {
	prefix := github("containerd/containerd", version) + "containerd-static-"
	p := prefix + version + "-linux-" + runtime.GOARCH + ".tar.gz"
	r := archived(p, p+".sha256sum", map[string]string{"bin/" + name: name})
	r.license = "Apache-2.0 AND " + staticLicenses
	return r.withLegacy(prefix, "containerd/v"+version+"/containerd-")
}

func runcRelease(version string) *release {
	dir := github("opencontainers/runc", version)
	r := release{files: []releaseFile{{path: dir + "runc." + runtime.GOARCH, checksum: dir + "runc.sha256sum", program: "runc"}}}
	return r.withLegacy(dir, "runc/v"+version+"/")
}

func cniRelease(programs []program) *release {
	dir := github("containernetworking/plugins", cniVersion)
	p := dir + "cni-plugins-linux-" + runtime.GOARCH + "-v" + cniVersion + ".tgz"
	members := map[string]string{}
	for _, prog := range programs {
		members[prog.name] = prog.name
	}
	return archived(p, p+".sha256", members).withLegacy(dir, "cni-plugins/v"+cniVersion+"/")
}

// flannelRelease has a statically linked C library, which the one that is built has not. The project
// publishes no checksums, but GitHub's API has that of each uploaded file.
func flannelRelease() *release {
	dir := github("flannel-io/flannel", flannelVersion)
	p := dir + "flannel-v" + flannelVersion + "-linux-" + runtime.GOARCH + ".tar.gz"
	r := archived(p, p+".sha256", map[string]string{"flanneld": "flanneld"}).withLegacy(dir, "flannel/v"+flannelVersion+"/")
	r.files[0].checksum = "api.github.com/repos/flannel-io/flannel/releases/tags/v" + flannelVersion
	r.license = "Apache-2.0 AND " + staticLicenses
	r.optional = true
	return r
}

func corednsRelease() *release {
	dir := github("coredns/coredns", corednsVersion)
	p := dir + "coredns_" + corednsVersion + "_linux_" + runtime.GOARCH + ".tgz"
	return archived(p, p+".sha256", map[string]string{"coredns": "coredns"}).withLegacy(dir, "coredns/v"+corednsVersion+"/")
}

// clientRelease returns the release of helm, k9s or crictl.
func clientRelease(name, version string) *release {
	const platform = "linux-" + runtime.GOARCH
	var r *release
	switch name {
	case "helm":
		p := "get.helm.sh/helm-v" + version + "-" + platform + ".tar.gz"
		r = archived(p, p+".sha256sum", map[string]string{platform + "/helm": name})
	case "k9s":
		dir := github("derailed/k9s", version)
		r = archived(dir+"k9s_Linux_"+runtime.GOARCH+".tar.gz", dir+"checksums.sha256", map[string]string{name: name})
	default:
		p := github("kubernetes-sigs/cri-tools", version) + "crictl-v" + version + "-" + platform + ".tar.gz"
		r = archived(p, p+".sha256", map[string]string{name: name})
	}
	r.optional = true
	return r
}
