// SPDX-License-Identifier: Apache-2.0

package kustomization_test

import (
	"compress/gzip"
	"encoding/base64"
	"io"
	"maps"
	"strings"
	"testing"

	"github.com/muster-project/muster/internal/kube/kustomization"
)

// stored is an archive as commit 3f73f662 writes it, with gzip and base64 here. It never changes.
const stored = "H4sIAAAAAAACAyvOLEnVzy4tLsnPzaxKLMnMz9OrTMzNYaAmMAACMwMDMG2ASRsYGJki2CBxQ2NzEyMGBQMGOgCg1xOLgNZTw5PI" +
	"nhsioCi1OL+0KDm12EohWk9PPymxODWWi2EUjBQAivABz/+GZhj539BgNP/TO/+PZvxRMApGwSgYOQAA8wsBOwAMAAA="

func TestAStoredKustomizationOpens(t *testing.T) {
	zipped, err := gzip.NewReader(base64.NewDecoder(base64.StdEncoding, strings.NewReader(stored)))
	if err != nil {
		t.Fatal(err)
	}
	archive, err := io.ReadAll(zipped)
	if err != nil {
		t.Fatal(err)
	}
	want := map[string]string{"site/kustomization.yaml": "resources: [../base]\n", "base/kustomization.yaml": "resources: []\n"}
	got, err := kustomization.Unpack(string(archive))
	if err != nil || !kustomization.IsPacked(string(archive)) || got.Top != "site/kustomization.yaml" || !maps.Equal(got.Content, want) {
		t.Errorf("got %+v, %v", got, err)
	}
}
