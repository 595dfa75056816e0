// SPDX-License-Identifier: Apache-2.0

package inventory_test

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/muster-project/muster/inventory"
)

// parseWithFile reads an inventory with more lines, beside a file "file".
func parseWithFile(t *testing.T, lines, file string) (inventory.Inventory, error) {
	t.Helper()
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "file"), []byte(file), 0o600); err != nil {
		t.Fatal(err)
	}
	const head = "apiVersion: muster/v1\ncluster: a\nkubernetes: 1.36.3\nhosts:\n- name: cp\n  address: 10.0.0.1\n  roles: [control-plane, etcd]\n"
	return inventory.ParseIn(strings.NewReader(head+lines+"\n"), dir)
}

func TestFaultsOfSetup(t *testing.T) {
	for _, c := range []struct{ lines, file, want string }{
		{"files: [{path: etc/a, content: a}]", "", "invalid path"},
		{"files: [{path: /etc/../etc/muster/a, content: a}]", "", "invalid path"},
		{"files: [{path: /var/lib/etcd/a, content: a}]", "", "own data"},
		{"files: [{path: /etc/a}]", "", "exactly one"},
		{"files: [{path: /etc/a, content: a, mode: 4755}]", "", "invalid mode"},
		{"files: [{path: /a, content: a}, {path: /a, content: b}]", "", "twice"},
		{"files: [{path: /a, from: file}]", "\x7fELF\x00", "not UTF-8 text"},
		{"files: [{path: /a, from: file}]", "", "is empty"},
		{"files: [{path: /a, from: .}]", "", "not a regular file"},
		{"modules: [--remove]", "", "invalid module name"},
		{"dataDirs: {etcd: /data, containerd: /data/images}", "", "overlap"},
		{"dataDirs: {etcd: /var/lib}", "", "has other files"},
		{"containerd: {dropIns: [file]}", "version = 3\n[a", "line 2"},
		{"containerd: {dropIns: [file]}", "version = 2", "version = 3"},
		{"containerd: {dropIns: [file]}", "version = 3\nroot = '/a'", "dataDirs"},
		{"containerd: {runtimes: {runc: {binary: /a}}}", "", "every node has"},
		{"containerd: {runtimes: {a: {type: runsc}}}", "", "invalid shim type"},
		{"dns: {zones: {'a }': [10.0.0.2]}}", "", "invalid DNS name"},
		{"dns: {zones: {svc.cluster.local: [10.0.0.2]}}", "", "itself answers"},
		{"dns: {zones: {a: []}}", "", "no address"},
		{"dns: {upstream: [127.0.0.53]}", "", "DNS itself"},
		{"dns: {upstream: [10.96.0.10]}", "", "DNS itself"},
		{"dns: {upstream: [ns.example]}", "", "invalid name server"},
		{"dns: {hosts: {a: [b]}}", "", "not an IP address"},
		{"api: {serviceAccountIssuers: ['https://a'], oidc: {issuer: 'https://a', clientID: a}}", "", "is also api.oidc.issuer"},
		{"manifests: ['https://example.org/a.yaml']", "", "download it"},
		{"manifests: [file]", "kind: Pod", "no manifest"},
		{"charts: [{name: a, archive: file}]", "<html>Not found</html>", "not a chart archive"},
		{"charts: [{name: a, chart: a, version: 1.0.0}]", "", "incomplete"},
		{"charts: [{name: a, chart: --help}]", "", "invalid chart name"},
		{"charts: [{name: a, chart: 'oci://r/a', version: ^1.0}]", "", "exact"},
		{"charts: [{name: a, values: {a: b}}]", "", "list of files"},
		{"charts: [{name: a, values: [file]}]", "- a", "not a YAML mapping"},
		{"charts: [{name: a, values: [file]}]", "\xff\xfe-\x00 \x00a\x00", "not a YAML mapping"},
		{"certificates: {ca: {certificate: file, key: file}}", "text", "certificate"},
	} {
		if _, err := parseWithFile(t, c.lines, c.file); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: got %v, want %q", c.lines, err, c.want)
		}
	}
}

func TestSetupOfHostTakesPrecedence(t *testing.T) {
	inv, err := parseWithFile(t, `  files: [{path: /a, content: own}]
  containerd: {runtimes: {crun: {binary: /own}}}
files: [{path: /a, content: all}]
containerd: {dropIns: [file], runtimes: {crun: {binary: /all}}}`,
		"\ufeffversion = 3\r\n[plugins.'io.containerd.cri.v1.runtime'.containerd.runtimes.crun.options]\r\nNoNewKeyring = true\r\n")
	if err != nil {
		t.Fatal(err)
	}
	s := inv.Settings.SetupOf(inv.Hosts[0])
	text, err := s.Containerd.TOML()
	if err != nil || len(s.Files) != 1 || s.Files[0].Content != "own" || !bytes.Contains(text, []byte("BinaryName = '/own'\nNoNewKeyring = true\nSystemdCgroup = true")) {
		t.Errorf("%v, %v:\n%s", s.Files, err, text)
	}
}

func TestRangeLeavesContentAlone(t *testing.T) {
	inv, err := parseWithFile(t, `- {name: "w-[1-2]", address: 10.0.0.2-10.0.0.3, roles: [worker], files: [{path: /a, content: "tty[1-2]"}]}`, "")
	if err != nil || inv.Hosts[2].Setup.Files[0].Content != "tty[1-2]" {
		t.Errorf("%v, %v", inv.Hosts, err)
	}
}

func TestAFileIsAsPrivateAsItsSource(t *testing.T) {
	dir := t.TempDir()
	for name, mode := range map[string]os.FileMode{"private": 0o640, "public": 0o644} {
		if err := errors.Join(os.WriteFile(filepath.Join(dir, name), []byte(name), mode), os.Chmod(filepath.Join(dir, name), mode)); err != nil {
			t.Fatal(err)
		}
	}
	inv, err := inventory.ParseIn(strings.NewReader(`{apiVersion: muster/v1, cluster: a, kubernetes: 1.36.3,
hosts: [{name: cp, address: 10.0.0.1, roles: [control-plane, etcd]}],
files: [{path: /a, from: private}, {path: /b, from: public}, {path: /c, from: private, mode: 0644}, {path: /d, content: d}]}`), dir)
	if err != nil {
		t.Fatal(err)
	}
	for i, want := range []os.FileMode{0o600, 0o644, 0o644, 0o644} {
		if f := inv.Settings.Setup.Files[i]; f.Permissions() != want {
			t.Errorf("%s has the mode %o, want %o", f.Path, f.Permissions(), want)
		}
	}
}
