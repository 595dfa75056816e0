// SPDX-License-Identifier: Apache-2.0

//go:build vm

package scenarios

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/muster-project/muster/e2e/outage"
	"github.com/muster-project/muster/internal/daemon/etcd"
)

// formerEtcd is a commit whose muster-etcd has the minor version of etcd before.
const formerEtcd = "11907cf"

// buildFormerEtcd returns a bundle that has only the muster-etcd of formerEtcd.
func (u *user) buildFormerEtcd(t *testing.T) string {
	t.Helper()
	bundle := t.TempDir()
	cmd := exec.Command(filepath.Join(u.dir, "muster"), "bundle", "build", "--only", "muster-etcd", "--out", bundle)
	cmd.Dir, cmd.Env = sourceOf(t, formerEtcd), u.env
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", cmd, err, out)
	}
	return bundle
}

// etcdVersions returns the members to the etcd of a former bundle, and upgrades them again.
func (u *user) etcdVersions(t *testing.T, writers []*outage.Writer, former string) {
	u.undisturbed(t, writers, "rollback", "--etcd", former, "--yes")
	u.etcdReports(t, `"version": "`+etcd.Unreported+`"`)
	if r := u.muster(t, "plan"); !strings.Contains(r.stderr, "from "+etcd.Unreported+" to 3.7.") || !strings.Contains(r.stdout, "etcd-version") {
		t.Errorf("the plan has no upgrade of etcd: %s", r)
	}
	u.undisturbed(t, writers, "apply")
	u.etcdReports(t, `"version": "3.7.`, `"storageVersion": "3.7.0"`)
}

// etcdReports checks that each of three members is healthy and has the texts in its JSON.
func (u *user) etcdReports(t *testing.T, texts ...string) {
	t.Helper()
	out := u.muster(t, "etcd", "members", "-o", "json").stdout
	for _, text := range append(texts, `"healthy": true`) {
		if strings.Count(out, text) < 3 {
			t.Errorf("a member lacks %s:\n%s", text, out)
		}
	}
}
