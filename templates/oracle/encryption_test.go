// SPDX-License-Identifier: Apache-2.0

package oracle_test

import (
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apiserver/pkg/server/options/encryptionconfig"
	"k8s.io/apiserver/pkg/server/options/encryptionconfig/metrics"
	"k8s.io/apiserver/pkg/storage/value"
	"k8s.io/component-base/metrics/legacyregistry"

	"github.com/muster-project/muster/internal/pki/encryption"
)

// transformer encrypts Secrets as an API server with this file does.
func transformer(t *testing.T, keys []encryption.Key) value.Transformer {
	t.Helper()
	file, err := encryption.Render(keys)
	if err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(t.TempDir(), "encryption.json")
	if err := os.WriteFile(path, file, 0o600); err != nil {
		t.Fatal(err)
	}
	config, err := encryptionconfig.LoadEncryptionConfig(t.Context(), path, true, "test")
	if err != nil {
		t.Fatal(err)
	}
	if config.EncryptionFileContentHash != encryption.Hash(file) {
		t.Errorf("the API server reports the hash %s, not %s", config.EncryptionFileContentHash, encryption.Hash(file))
	}
	return config.Transformers[schema.GroupResource{Resource: "secrets"}]
}

// The API server's metrics say which file it uses.
func TestLoadedFileIsInTheMetrics(t *testing.T) {
	hash := encryption.Hash([]byte("file"))
	metrics.RegisterMetrics()
	metrics.RecordEncryptionConfigLastConfigInfo("kube-apiserver-1", hash)
	r := httptest.NewRequest(http.MethodGet, "/metrics", nil)
	r.Header.Set("Accept", "application/json") // as kube.API
	w := httptest.NewRecorder()
	legacyregistry.Handler().ServeHTTP(w, r)
	if got := encryption.Loaded(w.Body.Bytes()); got != hash {
		t.Errorf("got %q, want %s, status %d", got, hash, w.Code)
	}
}

// Each stage on the way to a new key can read what was written in the stages beside it, and
// notices what is not encrypted with the first key: only that is written again.
func TestStagesReadEachOther(t *testing.T) {
	all := map[string]encryption.Key{encryption.None: {Name: encryption.None}}
	for _, name := range []string{"20251222-000000", "20261222-000000"} {
		all[name] = encryption.NewKey(name)
	}
	const where = "/registry/secrets/default/a"
	for _, old := range []string{encryption.None, "20251222-000000"} {
		stages := encryption.To([]string{old}, "20261222-000000")
		var servers []value.Transformer
		names := [][]string{{old}, stages.Readable, stages.Used, stages.Only}
		for _, stage := range names {
			var keys []encryption.Key
			for _, name := range stage {
				keys = append(keys, all[name])
			}
			servers = append(servers, transformer(t, keys))
		}
		for i, writer := range servers {
			stored, err := writer.TransformToStorage(t.Context(), []byte("top secret"), value.DefaultContext(where))
			if err != nil {
				t.Fatal(err)
			}
			if first := names[i][0]; strings.Contains(string(stored), "top secret") != (first == encryption.None) {
				t.Errorf("%v stores %q", names[i], stored)
			}
			for _, j := range []int{i - 1, i, i + 1} {
				if j < 0 || j >= len(servers) {
					continue
				}
				text, stale, err := servers[j].TransformFromStorage(t.Context(), stored, value.DefaultContext(where))
				if err != nil || string(text) != "top secret" || stale != (names[i][0] != names[j][0]) {
					t.Errorf("%v wrote what %v reads as %q, stale %t, %v", names[i], names[j], text, stale, err)
				}
			}
		}
		if !slices.Equal(stages.Only, []string{"20261222-000000"}) {
			t.Errorf("the last stage has %v", stages.Only)
		}
	}
}
