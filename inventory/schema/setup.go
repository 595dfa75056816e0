// SPDX-License-Identifier: Apache-2.0

package schema

// setupKeys are those of inventory.Setup.
func setupKeys(hosts string) []Key {
	return []Key{
		{"files", list(section("files")), "", "text files on " + hosts},
		{"packages", list(one(Text)), "", "packages of the distribution that are installed on " + hosts},
		{"modules", list(one(Text)), "", "kernel modules that are loaded on " + hosts},
		{"dataDirs", section("dataDirs"), "", "directories for data on " + hosts + "; a host keeps those of its install"},
		{"containerd", section("containerd"), "", "settings and runtimes of containerd on " + hosts},
	}
}

func setupSections() map[string][]Key {
	return map[string][]Key{
		"files": {
			{"path", one(Text), "", "absolute path on the host; required"},
			{"content", one(Text), "", "its text"},
			{"from", one(Text), "", "file of the operator's computer with its text, instead of content"},
			{"mode", one(Single), "0644", "permissions in octal; plans hide a file that not all users can read"},
		},
		"dataDirs": {
			{"etcd", one(Text), "", "is mounted on /var/lib/etcd"},
			{"containerd", one(Text), "", "is mounted on /var/lib/containerd"},
		},
		"containerd": {
			{"dropIns", list(one(Text)), "", "TOML files of version 3; later ones take precedence"},
			{"runtimes", mapping(section("containerd.runtimes")), "", "more runtimes, by the name of their RuntimeClass"},
		},
		"containerd.runtimes": {
			{"binary", one(Text), "", "path of a program with the command line of runc, such as /usr/bin/crun"},
			{"type", one(Text), "", "type of a shim, such as io.containerd.runsc.v1, instead of binary"},
		},
		"charts": {
			{"name", one(Text), "", "name of the release; required"},
			{"namespace", one(Text), "default", "its namespace, which is created"},
			{"archive", one(Text), "", "file from `helm pull` or `helm package`"},
			{"chart", one(Text), "", "instead of archive: a name in the repository, or an oci:// reference"},
			{"repository", one(Text), "", "URL from which a control plane downloads the chart"},
			{"version", one(Text), "", "exact version of chart; required with it"},
			{"values", list(one(Text)), "", "files with values; later ones take precedence"},
			{"timeout", one(Duration), "10m", "how long its pods and hooks may take"},
			{"wait", one(Boolean), "true", "false runs the hooks without waiting for the pods, for a chart whose pods wait for a hook"},
			{"manifests", list(one(Text)), "", "files or directories of API objects, which are applied when the release is ready"},
		},
		"resources": {
			{"replicas", one(Number), "", "number of pods of coredns, metrics-server or cert-manager-webhook"},
			{"cpu", one(Text), "", "CPU request of each container, such as 200m"},
			{"memory", one(Text), "", "memory limit of each container, such as 300Mi"},
		},
		"dns": {
			{"upstream", list(one(Text)), "", "name servers for all other names; default: those of the hosts"},
			{"zones", mapping(list(one(Text))), "", "name servers, by domain"},
			{"hosts", mapping(list(one(Text))), "", "addresses, by name"},
			{"configMap", one(Text), "", "ConfigMap in kube-system that others may edit, with keys *.server and *.override"},
		},
	}
}
