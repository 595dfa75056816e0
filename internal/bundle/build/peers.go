// SPDX-License-Identifier: Apache-2.0

package build

import (
	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/muster-project/muster/internal/bundle"
	"github.com/muster-project/muster/internal/kube/kubernetes"
)

// etcdVersion is that of the peer's etcd. muster's own is part of muster-etcd.
const etcdVersion = "3.7.5"

// peers are what muster is measured against: kubeadm, and images of the names
// it asks for (`kubeadm config images list`). Names and tags are kubeadm's, as
// are the paths in the images; what is in them is built from the same modules
// as muster's own artifacts, so that a comparison is one of installers. The tags
// of CoreDNS and etcd are therefore not the versions inside. An older Kubernetes has only
// the images that change with its version, because the newest kubeadm installs it.
func peers(version string) []recipe {
	release := kubernetes.Nearest(version)
	if version != release.Version {
		return nil
	}
	versioned := []recipe{
		peerControlPlane(release, "kube-apiserver"),
		peerControlPlane(release, "kube-controller-manager"),
		peerControlPlane(release, "kube-scheduler"),
		peerProxy(release, peerRegistry+"kube-proxy:v"+version),
	}
	if version != kubernetes.Newest().Version {
		return versioned
	}
	return append(versioned, []recipe{
		{
			name: "peer-kubeadm", version: version, group: bundle.Peer, license: "Apache-2.0",
			module:  "k8s.io/kubernetes@v" + version,
			makers:  []maker{kubernetesBuild(release, upstream("kubeadm"), upstream("kubectl"))},
			diskMiB: 500,
		},
		{
			name: "peer-etcd", version: etcdVersion, group: bundle.Peer, license: "Apache-2.0",
			module: "go.etcd.io/etcd/server/v3@v" + etcdVersion,
			makers: []maker{goBuild{dir: "internal/bundle/modules/etcd", programs: []program{{"etcd", "go.etcd.io/etcd/server/v3"}}}},
			image: &image{
				Ref:    peerRegistry + "etcd:3.7.0-0",
				Layers: []layer{{{Path: "/usr/local/bin/etcd", File: "etcd"}, {Path: "/var/lib/etcd", Mode: 0o700}}},
				Config: v1.Config{Entrypoint: []string{"/usr/local/bin/etcd"}, Env: []string{imagePath}},
			},
			diskMiB: 700,
		},
		{
			name: "peer-coredns", version: corednsVersion, group: bundle.Peer, license: "Apache-2.0",
			module:  "github.com/coredns/coredns@v" + corednsVersion,
			makers:  []maker{corednsBuild()},
			image:   corednsImage(peerRegistry + "coredns/coredns:v1.14.6"),
			diskMiB: 2000,
		},
		{
			name: "peer-pause", version: pauseVersion, group: bundle.Peer, license: "Apache-2.0",
			module:  "github.com/muster-project/muster/" + pausePackage,
			makers:  []maker{pauseBuild()},
			image:   pauseImage(peerRegistry + "pause:3.10.2"),
			diskMiB: 1,
		},
	}...)
}

// peerRegistry begins the names of the images that kubeadm asks for.
const peerRegistry = "registry.k8s.io/"

// peerControlPlane is the image of one program of the control plane.
func peerControlPlane(release kubernetes.Release, name string) recipe {
	version := release.Version
	return recipe{
		name: "peer-" + name, version: version, group: bundle.Peer, license: "Apache-2.0",
		module: "k8s.io/kubernetes@v" + version,
		makers: []maker{kubernetesBuild(release, program{"kubernetes", kubernetesModule})},
		image: &image{
			Ref: peerRegistry + name + ":v" + version,
			Layers: []layer{
				{{Path: "/usr/local/bin/kubernetes", File: "kubernetes"}},
				{{Path: "/usr/local/bin/" + name, Link: "kubernetes"}},
			},
			Config: v1.Config{Entrypoint: []string{"/usr/local/bin/" + name}, Env: []string{imagePath}},
		},
		diskMiB: 500, // beside the artifact kubernetes, whose packages it shares
	}
}

// imagePath is the PATH of the images.
const imagePath = "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"

// peerProxy is kube-proxy with the programs it runs.
func peerProxy(release kubernetes.Release, ref string) recipe {
	tools := layer{{Path: "/", Tree: "debian"}}
	// dpkg would link these when it configures the package.
	for _, name := range []string{"iptables", "iptables-save", "iptables-restore", "ip6tables", "ip6tables-save", "ip6tables-restore"} {
		tools = append(tools, entry{Path: "/usr/sbin/" + name, Link: "xtables-nft-multi"})
	}
	// The packages still have their files below these, on a merged /usr.
	return recipe{
		name: "peer-kube-proxy", version: release.Version, group: bundle.Peer, license: "Apache-2.0 AND GPL-2.0-or-later",
		module: "k8s.io/kubernetes@v" + release.Version + " and iptables, ipset, conntrack, kmod and nftables of Debian",
		makers: []maker{
			kubernetesBuild(release, upstream("kube-proxy")),
			debianTree{pkgs: []string{"iptables", "ipset", "conntrack", "kmod", "nftables"}, name: "debian"},
		},
		image: &image{
			Ref:    ref,
			Layers: []layer{tools, {{Path: "/usr/local/bin/kube-proxy", File: "kube-proxy"}}},
			Config: v1.Config{Entrypoint: []string{"/usr/local/bin/kube-proxy"}, Env: []string{imagePath}},
		},
		diskMiB: 500,
	}
}
