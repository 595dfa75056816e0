// SPDX-License-Identifier: Apache-2.0

package revision_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/muster-project/muster/internal/workerpool/revision"
	"github.com/muster-project/muster/inventory"
)

func TestAPrivateSourceIsPrivateOnMembers(t *testing.T) {
	const source = `{apiVersion: muster/v1, cluster: a, kubernetes: 1.36.3, files: [{path: /a, from: token}],
hosts: [{name: cp, address: 10.0.0.1, roles: [control-plane, etcd]}]}`
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "token"), []byte("sesame"), 0o600); err != nil {
		t.Fatal(err)
	}
	inv, err := inventory.ParseIn(strings.NewReader(source), dir)
	if err != nil {
		t.Fatal(err)
	}
	stored, err := revision.New(inv, []byte(source)).Inventory(revision.Secrets{})
	if err != nil {
		t.Fatal(err)
	}
	if mode := stored.Settings.Setup.Files[0].Permissions(); mode != 0o600 {
		t.Errorf("the mode is %o", mode)
	}
}
