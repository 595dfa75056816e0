// SPDX-License-Identifier: Apache-2.0

package step_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/muster-project/muster/internal/step/manifeststep"
	"github.com/muster-project/muster/internal/step/steptest"
)

// The definition of a kind takes effect some time after it was applied.
func TestManifestWaitsForItsKind(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := steptest.New(t)
		m := manifeststep.Manifest{As: admin, APIVersion: "v1", Kind: "Namespace", Name: "calico-system", YAML: "metadata: {labels: {a: b}}\n"}
		done(t, w, m, false)
		if err := m.Do(t.Context(), w.Host); err == nil || !strings.Contains(err.Error(), "does not know this kind") {
			t.Errorf("a kind that never comes: %v", err)
		}
		begun := time.Now()
		go func() {
			time.Sleep(20 * time.Second)
			w.API.Put("/api/v1", `{"resources": [{"name": "namespaces", "kind": "Namespace"}]}`)
		}()
		if err := m.Do(t.Context(), w.Host); err != nil || time.Since(begun) < 20*time.Second {
			t.Errorf("after %s: %v", time.Since(begun), err)
		}
		if w.API.Object("/api/v1/namespaces/calico-system") == nil {
			t.Error("the namespace is not where it belongs")
		}
		done(t, w, m, true)
	})
}
