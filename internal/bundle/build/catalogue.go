// SPDX-License-Identifier: Apache-2.0

package build

import (
	"io/fs"
	"slices"

	v1 "github.com/google/go-containerregistry/pkg/v1"

	"github.com/muster-project/muster/internal/bundle"
	"github.com/muster-project/muster/internal/version"
)

// Versions of artifacts. A test compares those that a go.mod pins too.
const (
	containerdVersion = "2.4.3"
	runcVersion       = "1.6.1"
	cniVersion        = "1.10.0"
	flannelVersion    = "0.28.11"
	corednsVersion    = "1.15.0"
	pauseVersion      = "3.10"

	alertmanagerVersion     = "0.31.1"
	certManagerVersion      = "1.21.3"
	distributionVersion     = "3.1.3"
	kubeStateMetricsVersion = "2.20.0"
	localPathVersion        = "0.0.37"
	metalLBVersion          = "0.16.2"
	metricsServerVersion    = "0.9.0"
	networkPoliciesVersion  = "0.8.0"
	nodeExporterVersion     = "1.13.1"
	prometheusVersion       = "0.316.0"
	resticVersion           = "0.19.0"
	traefikVersion          = "3.7.13"
	verticalVersion         = "1.7.3"
	victoriaLogsVersion     = "1.52.2"

	crictlVersion = "1.37.0"
	helmVersion   = "4.3.3"
	k9sVersion    = "0.50.16"
)

// registry begins the references of images.
const registry = bundle.Registry + "/"

// staticLicenses is what a statically linked C library adds: glibc and, in runc,
// libseccomp.
const staticLicenses = "LGPL-2.1-or-later"

// catalogue returns a recipe for every artifact of a bundle with a version of
// Kubernetes, the ones that take longest first.
func catalogue(kubernetes string) []recipe {
	all := []recipe{
		kubernetesPrograms(kubernetes),
		containerd(),
		{
			name: "containerd-shim-runc-v2", version: containerdVersion, group: bundle.Core, license: "Apache-2.0",
			module:  "github.com/containerd/containerd/v2@v" + containerdVersion,
			release: containerdRelease(containerdVersion, "containerd-shim-runc-v2"),
			// Without gRPC a shim takes 10.7 MB of memory instead of 15.8, and
			// there is one per pod. It talks ttrpc.
			makers:  []maker{containerdBuild("no_grpc", "containerd-shim-runc-v2")},
			diskMiB: 100,
		},
		{
			name: "ctr", version: containerdVersion, group: bundle.Core, license: "Apache-2.0",
			module:  "github.com/containerd/containerd/v2@v" + containerdVersion,
			release: containerdRelease(containerdVersion, "ctr"),
			makers:  []maker{containerdBuild("urfave_cli_no_docs", "ctr")},
			diskMiB: 200,
		},
		runc(),
		cniPlugins(),
		flannel(),
		coredns(),
		pause(),
		agnhost(),
		own("muster-node", "./cmd/muster-node"),
		own("muster-etcd", "./cmd/muster-etcd"),
		own("muster-pools", "./cmd/muster-pools"),
		own("muster-storage", "./cmd/muster-storage"),
		own("muster-proxier", "./cmd/muster-proxier"),
		own("containerd-shim-muster-v2", "./cmd/containerd-shim-muster-v2"),
		proxierImage(),
	}
	return slices.Concat(all, addons(), clients(), peers(kubernetes))
}

func containerd() recipe {
	return recipe{
		name: "containerd", version: containerdVersion, group: bundle.Core, license: "Apache-2.0",
		module:  "github.com/containerd/containerd/v2@v" + containerdVersion,
		release: containerdRelease(containerdVersion, "containerd"),
		makers:  []maker{containerdBuild("urfave_cli_no_docs", "containerd")},
		diskMiB: 1500,
	}
}

func containerdBuild(tag, name string) goBuild {
	return goBuild{
		dir:      "internal/bundle/modules/containerd",
		programs: []program{{name, "github.com/containerd/containerd/v2/cmd/" + name}},
		tags:     []string{tag},
		set:      []string{"github.com/containerd/containerd/v2/version.Version=v" + containerdVersion},
	}
}

func runc() recipe {
	return recipe{
		name: "runc", version: runcVersion, group: bundle.Core, license: "Apache-2.0 AND " + staticLicenses,
		module:  "github.com/opencontainers/runc@v" + runcVersion,
		release: runcRelease(runcVersion),
		makers: []maker{goBuild{
			dir:      "internal/bundle/modules/runc",
			programs: []program{{"runc", "github.com/opencontainers/runc"}},
			// The kubelet's pods have seccomp profiles: without the tag none starts.
			// The others are those of runc's own Makefile, without which it is 2 MB larger.
			tags:   []string{"seccomp", "urfave_cli_no_template", "godbus_no_tcp", "netgo", "osusergo"},
			static: true,
			needs:  []tool{{pkgConfig: "libseccomp", debian: "libseccomp-dev pkg-config"}},
		}},
		diskMiB: 400,
	}
}

func cniPlugins() recipe {
	const module = "github.com/containernetworking/plugins"
	var programs []program
	for _, p := range []string{
		"main/bridge", "main/dummy", "main/host-device", "main/ipvlan", "main/loopback", "main/macvlan", "main/ptp", "main/tap", "main/vlan",
		"ipam/dhcp", "ipam/host-local", "ipam/static",
		"meta/bandwidth", "meta/firewall", "meta/portmap", "meta/sbr", "meta/tuning", "meta/vrf",
	} {
		programs = append(programs, program{baseName(p), module + "/plugins/" + p})
	}
	return recipe{
		name: "cni-plugins", version: cniVersion, group: bundle.Core, license: "Apache-2.0",
		module:  module + "@v" + cniVersion,
		release: cniRelease(programs),
		makers: []maker{goBuild{
			dir: "internal/bundle/modules/cni-plugins", programs: programs,
			set: []string{module + "/pkg/utils/buildversion.BuildVersion=v" + cniVersion},
		}},
		diskMiB: 400,
	}
}

// flannel is built with the backends that muster's clusters can use, and with the
// API of Kubernetes as its only store. The backend udp, which is not among them, is
// C on amd64.
func flannel() recipe {
	const module = "github.com/flannel-io/flannel"
	imports := map[string]string{
		`etcd "` + module + `/pkg/subnet/etcd"`: `etcd "github.com/muster-project/muster/bundle/modules/flannel/noetcd"`,
	}
	for _, backend := range []string{"alloc", "extension", "ipip", "ipsec", "tencentvpc", "udp"} {
		imports[`_ "`+module+`/pkg/backend/`+backend+`"`] = ""
	}
	return recipe{
		name: "flannel", version: flannelVersion, group: bundle.Core, license: "Apache-2.0",
		module:  module + "@v" + flannelVersion,
		release: flannelRelease(),
		makers: []maker{goBuild{
			dir:      "internal/bundle/modules/flannel",
			programs: []program{{"flanneld", module}},
			imports:  otherImports{"main.go": imports},
			set:      []string{module + "/pkg/version.Version=v" + flannelVersion},
		}},
		diskMiB: 1500,
	}
}

func coredns() recipe {
	return recipe{
		name: "coredns", version: corednsVersion, group: bundle.Core, license: "Apache-2.0",
		module:  "github.com/coredns/coredns@v" + corednsVersion,
		release: corednsRelease(),
		makers:  []maker{corednsBuild()},
		image:   corednsImage(registry + "coredns:" + corednsVersion),
		diskMiB: 2000,
	}
}

func corednsBuild() goBuild {
	return goBuild{dir: "internal/bundle/modules/coredns", programs: []program{{"coredns", "."}}}
}

// corednsImage runs as an unprivileged user: containerd lets every process of a
// pod listen on ports below 1024.
func corednsImage(ref string) *image { return programImage(ref, "coredns") }

// programImage has one program, which runs as an unprivileged user.
func programImage(ref, program string) *image {
	return &image{
		Ref:    ref,
		Layers: []layer{{{Path: "/" + program, File: program}}},
		Config: v1.Config{Entrypoint: []string{"/" + program}, User: "65532:65532", WorkingDir: "/"},
	}
}

func pause() recipe {
	return recipe{
		name: "pause", version: pauseVersion, group: bundle.Core, license: "Apache-2.0",
		module:  "github.com/muster-project/muster/" + pausePackage,
		makers:  []maker{pauseBuild()},
		image:   pauseImage(registry + "pause:" + pauseVersion),
		diskMiB: 1,
	}
}

func pauseImage(ref string) *image {
	return &image{
		Ref:    ref,
		Layers: []layer{{{Path: "/pause", File: "pause"}}},
		Config: v1.Config{Entrypoint: []string{"/pause"}, User: "65535:65535"},
	}
}

// busyboxLayer is a root file system with a shell and the tools that tests call.
func busyboxLayer() layer {
	l := layer{
		{Path: "/bin/busybox", File: "busybox"},
		{Path: "/etc/passwd", Mode: 0o644, Text: "root:x:0:0:root:/root:/bin/sh\nnobody:x:65534:65534:nobody:/:/bin/false\n"},
		{Path: "/etc/group", Mode: 0o644, Text: "root:x:0:\nnobody:x:65534:\n"},
		{Path: "/root", Mode: 0o700},
		{Path: "/tmp", Mode: fs.ModeSticky | 0o777},
		{Path: "/var/tmp", Mode: fs.ModeSticky | 0o777},
	}
	for _, name := range []string{
		"awk", "base64", "cat", "chmod", "cp", "cut", "date", "dd", "df", "echo", "env", "false", "find", "grep", "head",
		"hostname", "id", "ifconfig", "ip", "kill", "ln", "ls", "mkdir", "mount", "mv", "nc", "netstat", "nslookup", "ping",
		"ping6", "printf", "ps", "pwd", "readlink", "rm", "route", "sed", "seq", "sh", "sha256sum", "sleep", "sort", "stat",
		"sync", "tail", "tar", "tee", "telnet", "test", "time", "timeout", "top", "touch", "tr", "traceroute", "true", "umount",
		"uname", "uniq", "vi", "wc", "wget", "which", "whoami", "xargs", "yes",
	} {
		l = append(l, entry{Path: "/bin/" + name, Link: "busybox"})
	}
	return l
}

// own is a program of muster itself. It gets the version of the muster that
// builds it.
func own(name, pkg string) recipe {
	const module = "github.com/muster-project/muster"
	return recipe{
		name: name, version: version.Version, group: bundle.Core, license: "Apache-2.0", own: true,
		module: module + "@v" + version.Version,
		makers: []maker{goBuild{
			dir: ".", programs: []program{{name, pkg}},
			set: []string{module + "/internal/version.Version=" + version.Version},
		}},
		diskMiB: 800,
	}
}

// proxierImage is muster-proxier for clusters that muster did not make
// (deploy/). It is the one program: it starts no others.
func proxierImage() recipe {
	r := own("muster-proxier", "./cmd/muster-proxier")
	r.name = "muster-proxier-image"
	r.image = &image{
		Ref:    registry + r.name + ":" + r.version,
		Layers: []layer{{{Path: "/muster-proxier", File: "muster-proxier"}}},
		Config: v1.Config{Entrypoint: []string{"/muster-proxier"}},
	}
	return r
}
