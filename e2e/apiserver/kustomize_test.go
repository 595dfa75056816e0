// SPDX-License-Identifier: Apache-2.0

//go:build apiserver

package apiserver

import (
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/txtar"

	"github.com/muster-project/muster/internal/inventoryfile"
	"github.com/muster-project/muster/internal/kube/kustomization/render"
)

func TestKustomizationHasTheObjectsOfKubectl(t *testing.T) {
	dir := t.TempDir()
	archive, err := txtar.ParseFile("testdata/kustomize.txtar")
	if err := errors.Join(err, txtar.Write(archive, dir)); err != nil {
		t.Fatal(err)
	}
	overlay := dir + "/overlays/prod"
	want := server.Kubectl(t, "", "kustomize", overlay)
	for _, source := range []string{"the directory", "the file that a restore writes"} {
		inv, err := inventoryfile.Read(dir + "/site/muster.yaml")
		if err != nil {
			t.Fatal(err)
		}
		stored := inv.Settings.Manifests[0].Text
		if got, err := render.Attachment(stored); err != nil || strings.TrimSpace(got) != want || strings.Contains(stored, "not in a backup") {
			t.Errorf("from %s: %v\n%s\nwant\n%s", source, err, got, want)
		}
		if err := errors.Join(os.RemoveAll(overlay), os.RemoveAll(dir+"/base"), os.WriteFile(overlay, []byte(stored), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
}
