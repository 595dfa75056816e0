// SPDX-License-Identifier: Apache-2.0

package build

import (
	"path"
	"runtime"
)

// release lists the files that a project publishes, with their names below
// Options.From. docs/bundle.md shows the whole layout.
type release struct {
	files   []releaseFile
	license string // SPDX; empty: that of the recipe
}

// releaseFile is one downloaded file and the programs in it.
type releaseFile struct {
	path     string            // below Options.From
	checksum string            // of the file with its checksum, below Options.From
	members  map[string]string // archive member -> program; nil if the file is a program
	program  string            // its name, if the file is a program
}

func baseName(p string) string { return path.Base(p) }

// kubernetesRelease has the layout of Kubernetes' release server, below the directory of a version.
func kubernetesRelease(dir string) *release {
	var r release
	for _, name := range []string{"kube-apiserver", "kube-controller-manager", "kube-scheduler", "kubelet", "kube-proxy", "kubectl"} {
		p := dir + "bin/linux/" + runtime.GOARCH + "/" + name
		r.files = append(r.files, releaseFile{path: p, checksum: p + ".sha256", program: name})
	}
	return &r
}

// archived is a release of one .tar.gz.
func archived(p, checksum string, members map[string]string) *release {
	return &release{files: []releaseFile{{path: p, checksum: checksum, members: members}}}
}

func containerdRelease(member string) *release {
	p := "containerd/v" + containerdVersion + "/containerd-" + containerdVersion + "-linux-" + runtime.GOARCH + ".tar.gz"
	return archived(p, p+".sha256sum", map[string]string{member: baseName(member)})
}

// runcRelease has the files of a directory, which ends with a slash.
func runcRelease(dir string) *release {
	return &release{files: []releaseFile{{path: dir + "runc." + runtime.GOARCH, checksum: dir + "runc.sha256sum", program: "runc"}}}
}

func cniRelease(programs []program) *release {
	p := "cni-plugins/v" + cniVersion + "/cni-plugins-linux-" + runtime.GOARCH + "-v" + cniVersion + ".tgz"
	members := map[string]string{}
	for _, prog := range programs {
		members[prog.name] = prog.name
	}
	return archived(p, p+".sha256", members)
}

// flannelRelease has a statically linked C library, which the one that is built
// has not.
func flannelRelease() *release {
	p := "flannel/v" + flannelVersion + "/flannel-v" + flannelVersion + "-linux-" + runtime.GOARCH + ".tar.gz"
	r := archived(p, p+".sha256", map[string]string{"flanneld": "flanneld"})
	r.license = "Apache-2.0 AND " + staticLicenses
	return r
}

func corednsRelease() *release {
	p := "coredns/v" + corednsVersion + "/coredns_" + corednsVersion + "_linux_" + runtime.GOARCH + ".tgz"
	return archived(p, p+".sha256", map[string]string{"coredns": "coredns"})
}
