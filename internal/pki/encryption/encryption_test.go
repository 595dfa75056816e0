// SPDX-License-Identifier: Apache-2.0

package encryption_test

import (
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/muster-project/muster/internal/pki/encryption"
)

func TestFileReadsBack(t *testing.T) {
	keys := []encryption.Key{encryption.NewKey("20261222-000000"), {Name: encryption.None}, encryption.NewKey("20251222-000000")}
	file, err := encryption.Render(keys)
	if err != nil {
		t.Fatal(err)
	}
	got, err := encryption.Parse(file)
	if err != nil || !reflect.DeepEqual(got, keys) {
		t.Errorf("got %v, %v", encryption.Names(got), err)
	}
}

func TestErrorsHaveNoSecret(t *testing.T) {
	file, err := encryption.Render([]encryption.Key{{Name: "1", Secret: []byte(strings.Repeat("x", 32))}})
	if err != nil {
		t.Fatal(err)
	}
	for _, broken := range []string{
		"", "{}", string(file[:len(file)/2]), strings.Replace(string(file), "secretbox", "kms", 1),
		strings.Replace(string(file), "eHh4", "", 1), strings.Replace(string(file), `"secret": "`, `"secret": "?`, 1),
	} {
		if _, err := encryption.Parse([]byte(broken)); err == nil || strings.Contains(err.Error(), "eHh4") {
			t.Errorf("%q: %v", broken, err)
		}
	}
}

func TestNamesGrow(t *testing.T) {
	now := time.Date(2026, 12, 22, 1, 2, 3, 4, time.UTC)
	for newest, want := range map[string]string{
		"": "20261222-010203", encryption.None: "20261222-010203", "20261222-010202": "20261222-010203",
		"20261222-010203": "20261222-010204", "20270101-000000": "20270101-000001",
	} {
		if got := encryption.NewName(newest, now); got != want {
			t.Errorf("after %q: got %s, want %s", newest, got, want)
		}
	}
}

func TestLoaded(t *testing.T) {
	const metrics = `# HELP apiserver_encryption_config_controller_last_config_info [ALPHA] Information
# TYPE apiserver_encryption_config_controller_last_config_info gauge
apiserver_encryption_config_controller_last_config_info{apiserver_id_hash="sha256:aa",hash="sha256:bb"} 1
`
	if got := encryption.Loaded([]byte(metrics)); got != "sha256:bb" {
		t.Errorf("got %q", got)
	}
	if got := encryption.Loaded([]byte("up 1\n")); got != "" {
		t.Errorf("got %q without the metric", got)
	}
}
