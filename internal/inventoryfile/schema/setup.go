// SPDX-License-Identifier: Apache-2.0

package schema

// setupKeys are those of inventory.Setup.
func setupKeys(hosts string) []Key {
	return []Key{
		{"files", list(section("files")), "", "text files to write on " + hosts},
		{"packages", list(one(Text)), "", "distribution packages to install on " + hosts},
		{"modules", list(one(Text)), "", "kernel modules to load on " + hosts},
		{"dataDirs", section("dataDirs"), "", "where etcd and containerd store their data on " + hosts + "; cannot be changed for an installed host"},
		{"containerd", section("containerd"), "", "settings and runtimes of containerd on " + hosts},
	}
}

func setupSections() map[string][]Key {
	return map[string][]Key{
		"files": {
			{"path", one(Text), "", "absolute path on the host; required"},
			{"content", one(Text), "", "content of the file"},
			{"from", one(Text), "", "file on your computer to copy, instead of content"},
			{"mode", one(Single), "", "permissions in octal; default: 0644, or 0600 for a source that is not world-readable. Plans hide the content of a file that is not world-readable"},
		},
		"dataDirs": {
			{"etcd", one(Text), "", "directory that is bind-mounted on /var/lib/etcd"},
			{"containerd", one(Text), "", "directory that is bind-mounted on /var/lib/containerd"},
		},
		"containerd": {
			{"dropIns", list(one(Text)), "", "TOML files in containerd's configuration format, version 3; later files take precedence"},
			{"runtimes", mapping(section("containerd.runtimes")), "", "more runtimes, by the name of their RuntimeClass"},
		},
		"containerd.runtimes": {
			{"binary", one(Text), "", "path of a runc-compatible runtime, such as /usr/bin/crun"},
			{"type", one(Text), "", "containerd runtime type, such as io.containerd.runsc.v1, instead of binary"},
		},
		"charts": {
			{"name", one(Text), "", "name of the release; required"},
			{"namespace", one(Text), "default", "namespace of the release, which is created if it does not exist"},
			{"archive", one(Text), "", "file from `helm pull` or `helm package`"},
			{"chart", one(Text), "", "instead of archive: a name in the repository, or an oci:// reference"},
			{"repository", one(Text), "", "URL from which a control plane downloads the chart"},
			{"version", one(Text), "", "exact version of the chart; required if chart is set"},
			{"values", list(one(Text)), "", "files with values; later ones take precedence"},
			{"timeout", one(Duration), "10m", "how long Helm waits for the release's pods and hooks"},
			{"wait", one(Boolean), "true", "whether Helm waits for the pods before it runs the hooks; set it to false if the pods wait for a hook"},
			{"manifests", list(one(Text)), "", "files or directories of API objects, which are applied when the release is ready"},
		},
		"resources": {
			{"replicas", one(Number), "", "number of pods of coredns, metrics-server or cert-manager-webhook"},
			{"cpu", one(Text), "", "CPU request of each container, such as 200m"},
			{"memory", one(Text), "", "memory limit of each container, such as 300Mi"},
		},
		"dns": {
			{"upstream", list(one(Text)), "", "name servers for names outside the cluster; default: the hosts' name servers"},
			{"zones", mapping(list(one(Text))), "", "name servers for particular domains, by domain"},
			{"hosts", mapping(list(one(Text))), "", "static records: IP addresses, by host name"},
			{"configMap", one(Text), "", "ConfigMap in kube-system with your own CoreDNS configuration, under keys that end in .server or .override"},
		},
	}
}
