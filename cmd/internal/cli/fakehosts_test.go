// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/muster-project/muster/cmd/internal/cli/console"
	"github.com/muster-project/muster/cmd/internal/cli/exit"
	"github.com/muster-project/muster/e2e/fakefleet"
	"github.com/muster-project/muster/internal/agent/facts"
	"github.com/muster-project/muster/internal/kube/kubernetes"
	"github.com/muster-project/muster/internal/version"
	"github.com/muster-project/muster/templates"
)

// onFakeHosts runs muster with the files of a fake fleet.
type onFakeHosts struct {
	*testing.T
	fleet *fakefleet.Fleet
}

// describe writes an inventory, and returns the path of its bundle.
func (f onFakeHosts) describe(kubernetes, release string) string {
	if err := f.fleet.Describe(fakefleet.Shape{ControlPlanes: 1, Workers: 1, Kubernetes: kubernetes, Release: release}); err != nil {
		f.Fatal(err)
	}
	return f.fleet.BundlePath()
}

func (f onFakeHosts) expect(code int, text string, args ...string) {
	f.Helper()
	var out, errOut strings.Builder
	if got := run(f.Context(), args, console.Streams{In: strings.NewReader(""), Out: &out, Err: &errOut}); got != code || !strings.Contains(out.String()+errOut.String(), text) {
		f.Fatalf("%s: exit code %d, want %d and %q\n%s%s", args, got, code, text, &out, &errOut)
	}
}

func startFakeHosts(t *testing.T) onFakeHosts {
	fleet, err := fakefleet.Start(fakefleet.Options{Dir: fakefleet.TempDir(t), ControlPlanes: 1, Workers: 1})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { fleet.Close() })
	f := onFakeHosts{t, fleet}
	f.describe(kubernetes.Nearest(retired).Version, version.Version)
	for _, variable := range fleet.Env() {
		name, value, _ := strings.Cut(variable, "=")
		t.Setenv(name, value)
	}
	return f
}

// edit replaces a text in a file.
func (f onFakeHosts) edit(path, old, text string) {
	content, err := os.ReadFile(path)
	if err := errors.Join(err, os.WriteFile(path, []byte(strings.Replace(string(content), old, text, 1)), 0o600)); err != nil {
		f.Fatal(err)
	}
}

func TestReadingCommandsNoticeSlips(t *testing.T) {
	f := startFakeHosts(t)
	file := f.fleet.InventoryPath()
	f.expect(exit.OK, "", "init")
	f.expect(exit.OK, "cannot be restored from here", "reset", "--dry-run")
	f.expect(exit.Error, "typo.key", "reset", "--dry-run", "--key", "typo.key")

	f.edit(file, "cluster: fake", "cluster: prod")
	f.expect(exit.Error, "belongs to cluster fake", "status")
	for _, command := range []string{"list", "create", "download"} {
		f.expect(exit.Preflight, "belongs to cluster fake", "backup", command)
	}
	f.edit(file, "cluster: prod", "cluster: fake")
	f.edit(file, "w-1", "w-9")
	f.expect(exit.Error, "the machine at this address is w-1", "status")

	f.edit(file, "- {name: w-9", "#")
	f.expect(exit.OK, "which are not reset: w-1", "reset", "--dry-run")
	f.expect(exit.OK, "still Ready", "remove", "--dead", "w-1", "--dry-run")

	f.edit(f.fleet.Machines[0].Root+facts.ClusterFile, "cni: flannel\n", "cni: flannel\nformat: 7\n")
	f.expect(exit.Error, "unknown format", "status")
	f.expect(exit.Preflight, "unknown format", "check")
}

const retired = "1.34.9"

func TestRetiredVersionWithTheBundleOfAnEarlierRelease(t *testing.T) {
	f, next := startFakeHosts(t), kubernetes.Nearest(retired).Version
	old := f.describe(retired, "0.0.1")
	f.expect(exit.Inventory, "cannot be installed by this muster", "inventory", "check")
	for _, command := range []string{"check", "init", "plan", "apply", "drift"} {
		f.expect(exit.Inventory, "name the bundle of that version", command)
	}

	f.edit(f.fleet.InventoryPath(), "backup: {", "# {") // so that the operator has the key for a reset
	f.expect(exit.OK, "is of muster 0.0.1: Kubernetes is taken from it", "apply", "--bundle", old)
	if node, err := os.ReadFile(f.fleet.Machines[0].Root + templates.BinDir + "/muster-node"); !strings.HasPrefix(string(node), version.Version) {
		t.Errorf("muster-node is %q, %v", node, err)
	}
	f.expect(exit.OK, "on cp-1", "backup", "create")
	f.expect(exit.OK, "v"+retired, "status")
	f.expect(exit.OK, "To restore the cluster", "reset", "--yes")

	f.expect(exit.OK, "", "apply", "--bundle", old)
	f.describe(next, version.Version)
	f.expect(exit.OK, "Kubernetes changes from "+retired+" to "+next, "apply")
	f.expect(exit.OK, "Set `kubernetes: "+retired, "rollback", "--yes", "--bundle", old)
}

func TestUpgradeWritesTheVersionOnlyWhenItBegins(t *testing.T) {
	f, releases := startFakeHosts(t), kubernetes.Releases()
	far, next, first := releases[0].Version, releases[1].Version, releases[2].Version
	farBundle, nextBundle := f.describe(far, version.Version), f.describe(next, version.Version)
	f.describe(first, version.Version)
	f.expect(exit.Error, "there is no cluster on it yet", "upgrade", next, "--bundle", nextBundle)
	f.expect(exit.OK, "", "init")
	f.expect(exit.Error, "is empty", "upgrade", "")
	f.expect(exit.Error, "is empty", "certs", "rotate-ca", "--until", "")
	f.expect(exit.Error, "unsupported version", "upgrade", "latest")
	f.expect(exit.Error, "no host was changed", "upgrade", next)
	f.expect(exit.Error, next, "upgrade", far, "--bundle", farBundle)
	f.expect(exit.Error, "not confirmed", "upgrade", next, "--bundle", nextBundle)
	f.expect(exit.OK, "Dry run", "upgrade", next, "--bundle", nextBundle, "--dry-run")
	f.expect(exit.OK, "has Kubernetes "+first, "upgrade")
	f.expect(exit.OK, "from "+first+" to "+next, "upgrade", "v"+releases[1].Minor(), "--yes", "--bundle", nextBundle)
	f.expect(exit.OK, "Kubernetes "+next, "inventory", "check")
	f.expect(exit.OK, "No drift", "drift", "--bundle", nextBundle)
}

func TestHabitsFromKubectl(t *testing.T) {
	f := startFakeHosts(t)
	f.expect(exit.OK, "cp-1: changed: ", "-v", "init")
	f.expect(exit.OK, "muster "+version.Version, "-v")
	f.expect(exit.Error, "omit --namespace", "netns", "-n", "shop", "other/web", "--", "true")
	f.expect(exit.OK, "\nhealthy: true\n", "status", "-o", "yaml")
	f.expect(exit.Error, "shop", "netns", "-n", "shop", "web", "--", "true")
	f.expect(exit.OK, "cp-1\n:4", "__complete", "remove", "w-1", "")
	f.expect(exit.OK, "Z-last\n:4", "__complete", "backup", "download", "")
	t.Chdir(t.TempDir()) // so that only $MUSTER_INVENTORY names the cluster
	for _, flag := range []string{"--selector", "--select", "-l"} {
		f.expect(exit.OK, "fake", "fleet", "status", flag, "site!=x")
	}
}
