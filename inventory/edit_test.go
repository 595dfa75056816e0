// SPDX-License-Identifier: Apache-2.0

package inventory_test

import (
	"cmp"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/muster-project/muster/inventory"
)

// Comments, empty lines and the form of all other entries stay.
func TestSetAddon(t *testing.T) {
	const head, hosts = "# The cluster of the lab.\napiVersion: muster/v1\ncluster: demo\nkubernetes: 1.36.3   # the newest\n", `

# All machines.
hosts:
- {name: cp-1,  address: 192.0.2.1, roles: [control-plane, etcd, worker]}   # rack 1`
	for name, c := range map[string]struct{ off, on string }{
		"no entry": {"", "addons: [metrics-server]\n"},
		"a list":   {"addons: [local-path] # for the database\n", "addons: [local-path, metrics-server] # for the database\n"},
		"lines":    {"addons:\n  # for the database\n  - local-path\n", "addons:\n  # for the database\n  - local-path\n  - metrics-server\n"},
		"options": {
			"addons:\n  local-path:\n    directories: [/data/a, /data/b] # two disks\n",
			"addons:\n  local-path:\n    directories: [/data/a, /data/b] # two disks\n  metrics-server: {}\n",
		},
	} {
		off, on := head+c.off+hosts+"\n", head+c.on+hosts+"\n"
		for from, want := range map[string]string{off: on, on: on} {
			if got, err := inventory.SetAddon([]byte(from), "", "metrics-server", true); err != nil || string(got) != want {
				t.Errorf("%s: switched on: %v\n%s\nwant\n%s", name, err, got, want)
			}
		}
		for from, want := range map[string]string{off: off, on: off} {
			if got, err := inventory.SetAddon([]byte(from), "", "metrics-server", false); err != nil || string(got) != want {
				t.Errorf("%s: switched off: %v\n%s\nwant\n%s", name, err, got, want)
			}
		}
	}
}

func TestSetAddonInOtherForms(t *testing.T) {
	const head, hosts = "apiVersion: muster/v1\ncluster: demo\nkubernetes: 1.36.3\n", "hosts: [{name: cp-1, address: 192.0.2.1, roles: [control-plane, etcd, worker]}]\n"
	for from, want := range map[string]string{
		head + "addons: # none yet\n" + hosts:                      head + "addons: [metrics-server] # none yet\n" + hosts,
		head + "addons: {}\n" + hosts:                              head + "addons: {metrics-server: {}}\n" + hosts,
		hosts + head + "addons: []":                                hosts + head + "addons: [metrics-server]\n",
		strings.TrimSuffix(hosts+head, "\n"):                       hosts + head + "addons: [metrics-server]\n",
		"{" + strings.ReplaceAll(head, "\n", ", ") + hosts + "}\n": "",
	} {
		got, err := inventory.SetAddon([]byte(from), "", "metrics-server", true)
		if string(got) != want || want == "" && (err == nil || !strings.Contains(err.Error(), "write `addons: [metrics-server]`")) {
			t.Errorf("from\n%s\ngot %v\n%s\nwant\n%s", from, err, got, want)
		}
	}
	if _, err := inventory.SetAddon([]byte(head), "", "metrics-server", true); !errors.As(err, new(inventory.Faults)) {
		t.Errorf("a file without hosts: %v", err)
	}
}

// The file of a cluster is changed, not the base file of all clusters.
func TestSetAddonWithBaseFile(t *testing.T) {
	const head, hosts = "apiVersion: muster/v1\nfrom: base.yaml\ncluster: demo\n", "# All machines.\nhosts: [{name: cp-1, address: 192.0.2.1, roles: [control-plane, etcd, worker]}]\n"
	for name, c := range map[string]struct{ base, off, on, offAgain string }{
		"a list in the base file":       {"addons: [local-path, logs]", "", "addons: [local-path, logs, metrics-server]\n", "addons: [local-path, logs]\n"},
		"a mapping in the base file":    {"addons: {logs: {}}", "", "addons: {metrics-server: {}}\n", ""},
		"none in the base file":         {"", "", "addons: [metrics-server]\n", ""},
		"on in the mapping of the base": {"addons: {logs: {}, metrics-server: {}}", "addons: {metrics-server: null}\n", "", "addons: {metrics-server: null}\n"},
		"lists in both":                 {"addons: [logs]", "addons: [local-path]\n", "addons: [local-path, metrics-server]\n", "addons: [local-path]\n"},
	} {
		dir := t.TempDir()
		if err := os.WriteFile(filepath.Join(dir, "base.yaml"), []byte("kubernetes: 1.36.3\n"+c.base), 0o600); err != nil {
			t.Fatal(err)
		}
		on, err := inventory.SetAddon([]byte(head+c.off+hosts), dir, "metrics-server", true)
		if err != nil || string(on) != head+c.on+hosts {
			t.Errorf("%s: switched on: %v\n%s", name, err, on)
		}
		if off, err := inventory.SetAddon(on, dir, "metrics-server", false); err != nil || string(off) != head+c.offAgain+hosts {
			t.Errorf("%s: switched off: %v\n%s", name, err, off)
		}
	}
}

// With the default retention, the next apply would delete logs.
func TestSetAddonKeepsOptions(t *testing.T) {
	const head, hosts = "apiVersion: muster/v1\nfrom: base.yaml\ncluster: demo\n", "hosts: [{name: cp-1, address: 192.0.2.1, roles: [control-plane, etcd, worker]}]\n"
	for name, c := range map[string]struct{ base, on, off, onAgain string }{
		"one line": {"", "addons: {logs: {retention: 365d}}\n", "addons: {logs: {retention: 365d, enabled: false}}\n", ""},
		"lines": {
			"", "addons:\n  logs:\n    retention: 30d # for audits\n  local-path: {}\n",
			"addons:\n  logs:\n    retention: 30d # for audits\n    enabled: false\n  local-path: {}\n", "",
		},
		"in the base file": {"addons: {logs: {retention: 365d}}", "", "addons: {logs: {enabled: false}}\n", "addons: {logs: {}}\n"},
		"off in the base file": {
			"addons: {logs: {retention: 365d, enabled: false}}", "addons: {logs: {enabled: true}}\n", "addons: {logs: {enabled: false}}\n", "",
		},
	} {
		dir := t.TempDir()
		if err := os.WriteFile(filepath.Join(dir, "base.yaml"), []byte("kubernetes: 1.36.3\n"+c.base), 0o600); err != nil {
			t.Fatal(err)
		}
		off, err := inventory.SetAddon([]byte(head+c.on+hosts), dir, "logs", false)
		if err != nil || string(off) != head+c.off+hosts {
			t.Errorf("%s: switched off: %v\n%s", name, err, off)
		}
		if on, err := inventory.SetAddon(off, dir, "logs", true); err != nil || string(on) != head+cmp.Or(c.onAgain, c.on)+hosts {
			t.Errorf("%s: switched on: %v\n%s", name, err, on)
		}
	}
}

// A comment is not lost, and does not become an option of another add-on.
func TestSetAddonKeepsComments(t *testing.T) {
	const head, hosts = "apiVersion: muster/v1\ncluster: demo\nkubernetes: 1.36.3\naddons:\n", "hosts: [{name: cp-1, address: 192.0.2.1, roles: [control-plane, etcd, worker]}]\n"
	const monitoring = "  monitoring:\n    retention: 7d\n"
	for _, c := range []struct {
		from, want string
		on         bool
	}{
		{monitoring + "    # size: 50Gi\n", monitoring + "    # size: 50Gi\n  logs: {}\n", true},
		{monitoring + "  logs:\n    # size: 50Gi\n", monitoring + "\n# size: 50Gi\n", false},
		{"  - ingress\n  # - monitoring\n  - logs\n", "  - ingress\n# - monitoring\n", false},
	} {
		for _, end := range []string{"\n", "\r\n"} {
			file := func(addons string) string { return strings.ReplaceAll(head+addons+hosts, "\n", end) }
			if got, err := inventory.SetAddon([]byte(file(c.from)), "", "logs", c.on); err != nil || string(got) != file(c.want) {
				t.Errorf("from\n%s\ngot %v\n%q", c.from, err, got)
			}
		}
	}
}
