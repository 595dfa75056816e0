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

// layers are the folders from the bottom to the top; a package imports only
// what lies below it. Within a folder Go itself forbids circles.
var layers = [][]string{
	{"internal", "docs"},
	{"backup", "kubernetes", "internal/catalogue"},
	{"version", "pki", "encryption", "inventory", "remote", "kubeconfig", "proxier", "shim", "internal/kube/apiuse"},
	{"bundle", "images", "templates", "etcd", "addons", "host", "vip", "remote/ssh", "internal/testutil/sshtest", "internal/daemon/proxier/daemon", "internal/cmdline", "internal/workerpool", "internal/inventoryfile", "deploy", "release"},
	{"internal/bundle/build", "internal/workerpool/revision", "internal/step", "lab", "internal/daemon/etcd/daemon", "balancer", "underlay"},
	{"diagnose", "internal/bundle/bundles", "services", "plan/history"},
	{"facts", "internal/testutil/apiservertest", "internal/network/ports", "internal/agent/protocol", "internal/daemon/approver", "internal/daemon/imageguard", "internal/daemon/reconciler", "internal/daemon/shutdown"},
	{"plan", "agent"},
	{"phases"},
	{"pool", "upgrade"},
	{"cluster", "operator"},
	{"fleet"},
	{"ui"},
	{"cmd"},
	{"e2e"},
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
			below, other := layerOf(to)
			if other != folder && below >= layer {
				t.Errorf("%s imports %s, which does not lie below it", from, to)
			}
		}
	}
}

func TestInternalHasOnlyLibraries(t *testing.T) {
	workflows, _ := layerOf("plan")
	for _, p := range list(t, "./internal/...") {
		layer, _ := layerOf(strings.TrimPrefix(p.ImportPath, module))
		if p.Name == "main" || layer >= workflows {
			t.Errorf("%s is a command or depends on workflows: move it below cmd/internal", p.ImportPath)
		}
	}
}

// TestPrograms checks what reaches a program over any number of imports.
func TestPrograms(t *testing.T) {
	installer := []string{"plan", "phases", "inventory", "facts", "agent", "pool", "bundle", "remote", "templates", "addons", "pki"}
	for program, forbidden := range map[string][]string{
		"./cmd/muster": {
			"k8s.io/client-go", "k8s.io/api/", "google.golang.org/grpc", // slow to start: `muster version` has 50 ms
			"go.etcd.io/etcd", module + "proxier", module + "internal/daemon/approver",
		},
		"./cmd/muster-node":    {"k8s.io/client-go", "go.etcd.io/etcd", "google.golang.org/grpc", module + "phases", module + "pool", module + "remote/ssh", module + "bundle"},
		"./cmd/muster-pools":   {"k8s.io/client-go", "k8s.io/api/", "go.etcd.io/etcd"}, // it idles in less than 40 MB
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
		"golang.org/x/crypto/ssh":                {"remote/ssh", "internal/testutil/sshtest", "backup", "internal/credentials/sshsignature", "internal/credentials/sshkey", "lab", "e2e"},
		"github.com/vishvananda/netlink":         {"internal/daemon/proxier/kernel", "internal/daemon/proxier/takeover", "internal/daemon/proxier/neighbours", "agent", "lab", "e2e", "vip", "underlay", "internal/testutil/netnstest", "internal/network/netdump"},
		"github.com/mdlayher/netlink":            {"internal/daemon/proxier/kernel", "internal/daemon/proxier/takeover", "internal/daemon/proxier/neighbours", "internal/daemon/reconciler", "e2e"},
		"github.com/mdlayher/arp":                {"vip"},
		"github.com/mdlayher/ndp":                {"vip"},
		"github.com/google/nftables":             {"internal/daemon/proxier/kernel", "internal/daemon/proxier/takeover", "internal/daemon/proxier/neighbours", "internal/daemon/reconciler", "vip", "e2e"},
		"github.com/hashicorp/yamux":             {"internal/agent/protocol"},
		"github.com/coreos/go-systemd":           {"agent", "balancer", "facts", "host", "internal/daemon/proxier/daemon", "etcd", "shim", "cmd/internal/poolscmd"},
		"go.etcd.io/etcd":                        {"etcd"},
		"k8s.io/client-go":                       {"internal/daemon/proxier/daemon", "e2e"},
		"github.com/google/go-containerregistry": {"bundle", "images", "e2e"},
		"github.com/spf13/cobra":                 {"cmd/internal/cli", "internal/daemon/etcd/daemon"},
		"github.com/minio/minio-go":              {"internal/backupcopy/target"},
		"github.com/pkg/sftp":                    {"internal/backupcopy/target"},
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
