// SPDX-License-Identifier: Apache-2.0

package templates_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/muster-project/muster/templates"
)

// settings are the values of a unit's setting, in order.
func settings(unit []byte, name string) []string {
	var all []string
	for line := range strings.Lines(string(unit)) {
		if value, ok := strings.CutPrefix(strings.TrimSpace(line), name+"="); ok {
			all = append(all, value)
		}
	}
	return all
}

const emptyEtc = templates.SandboxDir + "/%N:/etc"

// hasEmptyEtc reports whether a unit has a directory of its own as /etc, and cannot write to it by its other path.
func hasEmptyEtc(unit []byte) bool {
	return slices.Contains(settings(unit, "RuntimeDirectory"), strings.TrimPrefix(templates.SandboxDir, "/run/")+"/%N") &&
		slices.Contains(settings(unit, "BindReadOnlyPaths"), emptyEtc) &&
		slices.Contains(settings(unit, "InaccessiblePaths"), "-"+templates.SandboxDir)
}

// A service that is root for one right sees its own credentials, and neither
// those of others nor a socket that gives it the rest. The reconciler needs D-Bus.
func TestRootServicesSeeTheirOwnFiles(t *testing.T) {
	sockets := []string{"/run/containerd", "/run/dbus", "/var/lib", "/var/log"}
	for _, test := range []struct {
		unit, own string
		hidden    []string
		settings  []string // what it sees in /etc/muster
	}{
		{"flanneld.service", "flannel", sockets, []string{templates.FlannelNetConfPath}},
		{"muster-proxier.service", "proxier", sockets, []string{templates.ProxierConfigPath, "-" + templates.FirewallPath}},
		{"kube-proxy.service", "proxier", sockets, []string{templates.KubeProxyConfigPath}},
		{"muster-reconciler.service", "flannel", nil, []string{templates.ConfigDir}},
		{"muster-network-policies.service", "none", nil, nil}, // it runs systemctl
	} {
		unit, own := test.unit, test.own
		text := rendered(t, unit)
		if !hasEmptyEtc(text) {
			t.Errorf("%s: sees what is in /etc", unit)
		}
		if got := settings(text, "TemporaryFileSystem"); test.hidden != nil && !slices.Contains(got, "/run/systemd:ro") {
			t.Errorf("%s: sees what is in /run/systemd: %q", unit, got)
		}
		public := []string{
			emptyEtc, "/etc/kubernetes/pki/ca.crt", "/run/systemd/notify", "-/etc/alternatives", "-/etc/hosts", "-/etc/ld.so.cache",
			"-/etc/nsswitch.conf", "-/etc/protocols", "-/etc/resolv.conf", "-/etc/services",
		}
		for _, path := range strings.Fields(strings.Join(settings(text, "BindReadOnlyPaths"), " ")) {
			if !strings.Contains(path, "/"+own+".") && !slices.Contains(public, path) && !slices.Contains(test.settings, path) {
				t.Errorf("%s: sees %s", unit, path)
			}
		}
		if state := settings(text, "StateDirectory"); len(state) > 0 {
			t.Errorf("%s: can write to %q in /var/lib", unit, state)
		}
		hidden := strings.Fields(strings.Join(settings(text, "InaccessiblePaths"), " "))
		for _, path := range append([]string{"/var/lib/kubelet"}, test.hidden...) {
			if !slices.Contains(hidden, "-"+path) {
				t.Errorf("%s: %s is open to it", unit, path)
			}
		}
	}
}

// The backup may read any file, and connects to servers outside. Files in /etc are replaced by
// renames, which ends an InaccessiblePaths: there it sees only those that are named.
func TestBackupSeesWhatItReads(t *testing.T) {
	text := rendered(t, "muster-backup.service")
	if !hasEmptyEtc(text) || !slices.Contains(settings(text, "TemporaryFileSystem"), "/run/systemd:ro") {
		t.Error("it sees what is in /etc or /run/systemd")
	}
	if got := settings(text, "RuntimeDirectoryPreserve"); len(got) > 0 {
		t.Errorf("RuntimeDirectoryPreserve=%s: it would back up the empty mount point of a deleted key", got[0])
	}
	bound := settings(text, "BindReadOnlyPaths")
	for _, want := range []string{"-" + templates.BackupConfigPath, "-/etc/kubernetes/pki/ca.key", `"-/etc/s3 key"`, "-/etc/resolv.conf", "-/etc/ssl/certs"} {
		if !slices.Contains(bound, want) {
			t.Errorf("it lacks %s: %q", want, bound)
		}
	}
	for _, secret := range []string{"/etc/shadow", "/etc/ssh/ssh_host_ed25519_key", "/etc/ssl/private/a.key", "/etc/pki/tls/private/a.key", "/etc/kubernetes/pki/super-admin.key"} {
		if slices.ContainsFunc(bound, func(path string) bool { return strings.HasPrefix("-"+secret+"/", path+"/") }) {
			t.Errorf("it sees %s", secret)
		}
	}
	hidden := strings.Fields(strings.Join(settings(text, "InaccessiblePaths"), " "))
	for _, path := range []string{templates.KubeletDir, templates.EtcdDataDir, "/var/lib/containerd", "/run/containerd", "/run/dbus"} {
		if !slices.Contains(hidden, "-"+path) {
			t.Errorf("%s is open to it", path)
		}
	}
}

// Services that need no right of root's run as users of their own: whoever takes
// one over has only its keys.
func TestServicesHaveUsersOfTheirOwn(t *testing.T) {
	seen := map[string]string{}
	for _, unit := range []string{
		"etcd.service", "kube-apiserver.service", "kube-controller-manager.service", "kube-scheduler.service", "muster-approver.service",
		"muster-vip.service", "muster-addresses.service", "muster-balancer.service", "muster-standby.service",
	} {
		users := settings(rendered(t, unit), "User")
		if len(users) != 1 || seen[users[0]] != "" {
			t.Errorf("%s runs as %q, as %s does", unit, users, seen[strings.Join(users, "")])
			continue
		}
		seen[users[0]] = unit
	}
}

// The address and the announcements need these two rights, and no more.
func TestVIPHasTwoRights(t *testing.T) {
	text := rendered(t, "muster-vip.service")
	for _, setting := range []string{"CapabilityBoundingSet", "AmbientCapabilities"} {
		if got := strings.Join(settings(text, setting), ""); got != "CAP_NET_ADMIN CAP_NET_RAW" {
			t.Errorf("%s is %q", setting, got)
		}
	}
}

func TestReserved(t *testing.T) {
	for _, test := range []struct {
		cpus, memory int
		want         templates.Reserved
	}{
		{0, 0, templates.Reserved{MilliCPU: 60, MemoryMiB: 128}},
		{1, 980, templates.Reserved{MilliCPU: 60, MemoryMiB: 256}},
		{2, 1990, templates.Reserved{MilliCPU: 70, MemoryMiB: 512}},
		{4, 15_800, templates.Reserved{MilliCPU: 80, MemoryMiB: 2611}},
		{64, 257_000, templates.Reserved{MilliCPU: 200, MemoryMiB: 12_062}},
	} {
		if got := templates.ReservedOf(test.cpus, test.memory); got != test.want {
			t.Errorf("of %d processors and %d MiB: %+v, want %+v", test.cpus, test.memory, got, test.want)
		}
	}
}

// The transient unit has the settings of a real one, with another directory and no file of a cluster.
func TestSandboxPropertiesAreThoseOfTheSigner(t *testing.T) {
	properties, err := templates.SandboxProperties("test")
	if err != nil {
		t.Fatal(err)
	}
	signer := strings.Split(string(rendered(t, "muster-signer.service")), "\n")
	own := slices.DeleteFunc(slices.Clone(properties), func(p string) bool { return strings.Contains(p, "=") && slices.Contains(signer, p) })
	want := []string{
		"RuntimeDirectory=test", "BindReadOnlyPaths=/run/test:/etc", "BindReadOnlyPaths=/etc/passwd:/etc/kubernetes/pki/ca.crt", "LoadCredential=test:/etc/passwd",
	}
	if !slices.Equal(own, want) {
		t.Errorf("it differs from the signer in %q, want %q", own, want)
	}
	for _, shared := range []string{"ProtectSystem=strict", "TemporaryFileSystem=/run/systemd:ro"} {
		if !slices.Contains(properties, shared) {
			t.Errorf("it lacks %s", shared)
		}
	}
}
