// SPDX-License-Identifier: Apache-2.0

package rules_test

import (
	"encoding/json"
	"errors"
	"io"
	"os/exec"
	"slices"
	"strings"
	"testing"
)

const module = "github.com/muster-project/muster/"

// layers are the directories from the bottom to the top; a package imports only what lies below it. Within a
// directory Go itself forbids cycles. A directory of internal that is not listed has helpers.
var layers = [][]string{
	// Helpers.
	{"internal", "docs"},
	{"internal/health/fault"},
	// Formats, and the programs of hosts that know nothing of an install.
	{"backup", "internal/catalogue", "internal/inventoryfile/shape"},
	{"inventory", "remote", "internal/volumes", "internal/daemon/proxier", "internal/daemon/shim", "deploy", "release"},
	{"templates", "addons", "remote/ssh", "internal/agent/host", "internal/backupcopy/replica", "internal/backupcopy/target",
		"internal/bundle", "internal/cmdline", "internal/image", "internal/inventoryfile", "internal/terminal", "internal/testutil/sshtest", "internal/workerpool"},
	{"internal/backupcopy/standby"},
	{"internal/lab", "internal/daemon/balancer", "internal/daemon/etcd", "internal/workerpool/revision", "internal/workerpool/driver"},
	{"internal/testutil/apiservertest", "internal/testutil/uitest"},
	// Steps, and what runs on a host.
	{"internal/step"},
	{"internal/units", "internal/health/diagnose", "plan/history"},
	{"internal/agent/facts", "internal/daemon", "internal/network/ports"},
	{"internal/health/diagnose/connectivity", "internal/health/diagnose/stuck", "internal/health/probes"},
	{"internal/health/diagnose/pod"},
	// The runner, on both sides of a connection.
	{"plan", "internal/agent"},
	// Phases.
	{"phases"},
	{"internal/hostconn", "internal/workerpool/poolplan", "internal/workerpool/store", "internal/testutil/phasestest"},
	// Workflows.
	{"internal/health", "internal/workerpool/autoscaler"},
	{"internal/access", "internal/backups"},
	{"cluster"},
	{"fleet", "internal/workerpool/installer"},
	{"internal/workerpool/keeper"},
	// Commands.
	{"cmd"},
	{"e2e"},
}

// importable are the packages that another module can import, apart from the phases and the tests in e2e.
var importable = []string{
	"addons", "backup", "cluster", "deploy", "docs", "fleet", "inventory", "plan", "plan/history", "plan/saved", "release", "remote", "remote/ssh", "templates",
}

func TestImportablePackages(t *testing.T) {
	var have []string
	for _, p := range list(t, "./...") {
		path := strings.TrimPrefix(p.ImportPath, module)
		if p.Name != "main" && !slices.Contains(strings.Split(path, "/"), "internal") && !within(path, "phases") && !within(path, "e2e") {
			have = append(have, path)
		}
	}
	if !slices.Equal(have, importable) {
		t.Errorf("got %q, want %q: a package that the manual does not name belongs below an internal directory", have, importable)
	}
}

// layerOf finds the layer of the longest folder that holds a package; -1 if
// nobody has said where it belongs.
func layerOf(pkg string) (layer int, folder string) {
	layer = -1
	for i, folders := range layers {
		for _, f := range folders {
			if within(pkg, f) && len(f) > len(folder) {
				layer, folder = i, f
			}
		}
	}
	return layer, folder
}

func within(pkg, folder string) bool { return pkg == folder || strings.HasPrefix(pkg, folder+"/") }

// goPackage is what `go list` says of a package.
type goPackage struct {
	ImportPath, Name                   string
	Imports, TestImports, XTestImports []string
}

func list(t *testing.T, args ...string) []goPackage {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), "go", append([]string{"list", "-e", "-json=ImportPath,Name,Imports,TestImports,XTestImports"}, args...)...)
	cmd.Dir = root
	out, err := cmd.Output()
	if err != nil {
		var exit *exec.ExitError
		if errors.As(err, &exit) {
			t.Fatalf("%s: %v: %s", cmd, err, exit.Stderr)
		}
		t.Fatalf("%s: %v", cmd, err)
	}
	var all []goPackage
	dec := json.NewDecoder(strings.NewReader(string(out)))
	for {
		var p goPackage
		if err := dec.Decode(&p); errors.Is(err, io.EOF) {
			return all
		} else if err != nil {
			t.Fatal(err)
		}
		all = append(all, p)
	}
}

func TestImportsGoOneWay(t *testing.T) {
	packages := list(t, "./...")
	if len(packages) < 20 {
		t.Fatalf("only %d packages found", len(packages))
	}
	for _, p := range packages {
		from, ours := strings.CutPrefix(p.ImportPath, module)
		layer, folder := layerOf(from)
		if !ours || layer < 0 {
			t.Errorf("%s: add it to the layers of this test", p.ImportPath)
			continue
		}
		for _, i := range p.Imports {
			to, ours := strings.CutPrefix(i, module)
			if !ours {
				continue
			}
			if within(from, "cmd") && to == "internal/hostconn" {
				t.Errorf("%s imports %s: commands reach hosts through package cluster", from, to)
			}
			below, other := layerOf(to)
			if other != folder && below >= layer {
				t.Errorf("%s imports %s, which does not lie below it", from, to)
			}
		}
	}
}

// TestPrograms checks what reaches a program over any number of imports.
func TestPrograms(t *testing.T) {
	installer := []string{"plan", "phases", "inventory", "internal/agent", "internal/hostconn", "internal/step", "internal/bundle", "remote", "templates", "addons", "internal/pki"}
	for program, forbidden := range map[string][]string{
		"./cmd/muster": {
			"k8s.io/client-go", "k8s.io/api/", "google.golang.org/grpc", // slow to start: `muster version` has 50 ms
			"go.etcd.io/etcd", module + "internal/daemon/proxier", module + "internal/daemon/approver",
		},
		"./cmd/muster-node":    {"k8s.io/client-go", "go.etcd.io/etcd", "google.golang.org/grpc", module + "phases", module + "internal/hostconn", module + "remote/ssh", module + "internal/bundle"},
		"./cmd/muster-pools":   {"k8s.io/client-go", "k8s.io/api/", "go.etcd.io/etcd", module + "internal/bundle/build"}, // it idles in less than 40 MB
		"./cmd/muster-etcd":    append(in(module, installer), "k8s.io/"),
		"./cmd/muster-proxier": in(module, installer),
		"./internal/daemon/shim/...": append(in(module, installer), // it runs once for each pod: keep it small
			"google.golang.org/protobuf/proto", "github.com/containerd", "github.com/sirupsen/logrus",
			"github.com/godbus/dbus", "github.com/cilium/ebpf", "net/http"),
		"./cmd/containerd-shim-muster-v2": in(module, installer),
		"./internal/daemon/proxier":       append(in(module, installer), "k8s.io/client-go", "github.com/vishvananda/netlink", "github.com/google/nftables"),
	} {
		deps := list(t, "-deps", program)
		if len(deps) < 20 {
			t.Errorf("%s: only %d packages found", program, len(deps))
		}
		// etcd's server has its index in this B-tree, which imports nothing of Kubernetes.
		deps = slices.DeleteFunc(deps, func(p goPackage) bool { return p.ImportPath == "k8s.io/utils/third_party/forked/golang/btree" })
		for _, f := range forbidden {
			i := slices.IndexFunc(deps, func(p goPackage) bool {
				return p.ImportPath == f || strings.HasPrefix(p.ImportPath, strings.TrimSuffix(f, "/")+"/")
			})
			if i >= 0 {
				t.Errorf("%s reaches %s, and may not reach %s", program, deps[i].ImportPath, f)
			}
		}
	}
}

func in(prefix string, names []string) []string {
	var all []string
	for _, n := range names {
		all = append(all, prefix+n)
	}
	return all
}

// TestLibrariesHaveOneOwner keeps a decision, such as which host keys are
// accepted, in one place.
func TestLibrariesHaveOneOwner(t *testing.T) {
	owners := map[string][]string{
		"golang.org/x/crypto/ssh":                {"remote/ssh", "internal/testutil/sshtest", "backup", "internal/backupcopy", "internal/credentials/sshsignature", "internal/credentials/sshkey", "internal/lab", "e2e"},
		"github.com/vishvananda/netlink":         {"internal/daemon/proxier/kernel", "internal/daemon/proxier/takeover", "internal/daemon/proxier/neighbours", "internal/agent", "internal/daemon/reconciler", "internal/lab", "e2e", "internal/daemon/vip", "internal/daemon/underlay", "internal/testutil/netnstest", "internal/network/netdump"},
		"github.com/mdlayher/netlink":            {"internal/daemon/proxier/kernel", "internal/daemon/proxier/takeover", "internal/daemon/proxier/neighbours", "internal/daemon/reconciler", "e2e"},
		"github.com/mdlayher/arp":                {"internal/daemon/vip"},
		"github.com/mdlayher/ndp":                {"internal/daemon/vip"},
		"github.com/google/nftables":             {"internal/daemon/proxier/kernel", "internal/daemon/proxier/takeover", "internal/daemon/proxier/neighbours", "internal/daemon/reconciler", "internal/daemon/vip", "e2e"},
		"github.com/hashicorp/yamux":             {"internal/agent/protocol"},
		"github.com/coreos/go-systemd":           {"internal/agent", "internal/daemon/balancer", "internal/daemon/imageguard", "internal/daemon/reconciler", "internal/daemon/shutdown", "internal/daemon/proxier/daemon", "internal/daemon/etcd", "internal/daemon/shim", "cmd/internal/poolscmd", "cmd/internal/nodecmd"},
		"go.etcd.io/etcd":                        {"internal/daemon/etcd"},
		"k8s.io/client-go":                       {"internal/daemon/proxier/daemon", "e2e"},
		"github.com/google/go-containerregistry": {"internal/bundle", "internal/image", "e2e"},
		"github.com/spf13/cobra":                 {"cmd/internal/cli", "cmd/internal/storagecmd", "internal/daemon/etcd/daemon"},
		"github.com/minio/minio-go":              {"internal/backupcopy/target"},
		"github.com/pkg/sftp":                    {"internal/backupcopy/target"},
		"sigs.k8s.io/kustomize":                  {"internal/kube/kustomization/render"},
		"golang.org/x/vuln":                      {"internal/goprogram/vulnerability"},
	}
	for _, p := range list(t, "./...") {
		from := strings.TrimPrefix(p.ImportPath, module)
		for library, folders := range owners {
			uses := slices.ContainsFunc(p.Imports, func(i string) bool { return within(i, library) })
			if uses && !slices.ContainsFunc(folders, func(f string) bool { return within(from, f) }) {
				t.Errorf("%s imports %s, which is for %s", from, library, strings.Join(folders, ", "))
			}
		}
	}
}
