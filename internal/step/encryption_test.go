// SPDX-License-Identifier: Apache-2.0

package step_test

import (
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/pki/encryption"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/certstep"
	"github.com/muster-project/muster/internal/step/steptest"
)

const (
	oldKey, newKey = "20251222-000000", "20261222-000000"
	secretA        = "/api/v1/namespaces/default/secrets/a"
)

// loaded has the API server report the hash of a file.
func loaded(w world, file string) {
	w.API.Put("/metrics", fmt.Sprintf("up 1\napiserver_encryption_config_controller_last_config_info{apiserver_id_hash=\"x\",hash=%q} 1\n", encryption.Hash([]byte(file))))
}

func encryptionSamples() []sample {
	user := func(w world) { w.Users.Add("muster-kube") }
	wrong := wrongAttributes(encryption.Path, 0o600, map[string]func(world){
		"truncated": func(w world) { truncate(w, encryption.Path) },
	})
	return []sample{
		{
			kind: "encryption-keys",
			make: func(w world) step.Step {
				user(w)
				return certstep.EncryptionKeys{Owner: "muster-kube", Keys: []string{newKey, oldKey, encryption.None}, New: newKey}
			},
			corrupt: wrong, hopeless: []string{"truncated"}, silence: loop(encryption.Path),
		},
		{
			kind:    "encryption-keys",
			make:    func(world) step.Step { return certstep.EncryptionKeys{Keys: []string{newKey}} },
			corrupt: map[string]func(world){"truncated": func(w world) { truncate(w, encryption.Path) }},
			silence: loop(encryption.Path),
		},
		{
			kind: "retire-keys",
			make: func(w world) step.Step {
				user(w)
				keys := certstep.EncryptionKeys{Owner: "muster-kube", Keys: []string{newKey, oldKey}}
				must(w, keys.Do(context.Background(), w.Host))
				w.API.Add(secretA, `{"metadata":{"name":"a","namespace":"default"},"data":{"x":"eQ=="}}`)
				keys.Keys = []string{newKey}
				return certstep.RetireKeys{EncryptionKeys: keys, As: admin}
			},
			corrupt: wrong, silence: loop(encryption.Path),
		},
		{
			kind: "keys-loaded",
			make: func(w world) step.Step {
				w.Write(encryption.Path, 0o600, "new")
				loaded(w, "old")
				return certstep.KeysLoaded{As: admin, Timeout: time.Minute}
			},
			fulfil: func(w world) { loaded(w, w.Read(encryption.Path)) },
			corrupt: map[string]func(world){
				"changed":            func(w world) { w.Write(encryption.Path, 0o600, "newer") },
				"without encryption": func(w world) { w.API.Put("/metrics", "up 1\n") },
			},
			silence: silentAPI,
		},
	}
}

// A key that the host has stays the same in each stage, and others are copied.
func TestEncryptionKeysAreKept(t *testing.T) {
	w := steptest.New(t)
	secrets := func(names ...string) map[string]string {
		t.Helper()
		if err := (certstep.EncryptionKeys{Keys: names, New: newKey}).Do(t.Context(), w.Host); err != nil {
			t.Fatal(err)
		}
		keys, err := encryption.Parse([]byte(w.Read(encryption.Path)))
		if err != nil || !slices.Equal(encryption.Names(keys), names) {
			t.Fatalf("%v: got %v, %v", names, encryption.Names(keys), err)
		}
		all := map[string]string{}
		for _, k := range keys {
			all[k.Name] = string(k.Secret)
		}
		return all
	}
	readable, used, only := secrets(oldKey, newKey), secrets(newKey, oldKey), secrets(newKey)
	copied, err := w.Upstream.EncryptionKey(t.Context(), oldKey)
	if err != nil {
		t.Fatal(err)
	}
	if readable[newKey] == "" || readable[newKey] != used[newKey] || used[newKey] != only[newKey] || readable[oldKey] != string(copied) || used[oldKey] != string(copied) {
		t.Error("a key has changed")
	}
}

// conflicts is an API whose Secrets another client changes, or that refuses them.
type conflicts struct {
	*steptest.API
	change, refuse int // how many times more
}

func (c *conflicts) Call(ctx context.Context, as kube.Credentials, call kube.Call) ([]byte, error) {
	if call.Method == http.MethodPut && c.change > 0 {
		c.change--
		c.Set(secretA, "bmV3", "data", "x")
	}
	if call.Method == http.MethodPut && c.refuse > 0 {
		c.refuse--
		return nil, &kube.StatusError{Code: http.StatusForbidden, Message: "refused by a webhook"}
	}
	return c.API.Call(ctx, as, call)
}

func TestSecretsAreWrittenAgain(t *testing.T) {
	w := steptest.New(t)
	api := &conflicts{API: w.API, change: 2}
	w.Host.API = api
	w.API.Add(secretA, `{"metadata":{"name":"a","namespace":"default"},"data":{"x":"b2xk"}}`)
	w.API.Add("/api/v1/namespaces/kube-system/secrets/b", `{"metadata":{"name":"b","namespace":"kube-system"}}`)
	keys := certstep.EncryptionKeys{Keys: []string{newKey, oldKey}}
	if err := keys.Do(t.Context(), w.Host); err != nil {
		t.Fatal(err)
	}
	keys.Keys = []string{newKey}
	retire := certstep.RetireKeys{EncryptionKeys: keys, As: admin}
	before := w.API.Writes
	if err := retire.Do(t.Context(), w.Host); err != nil {
		t.Fatal(err)
	}
	if got := w.API.Writes - before; got != 4 { // two of them by the other client
		t.Errorf("%d writes, want 4", got)
	}
	if data := w.API.Object(secretA)["data"]; fmt.Sprint(data) != "map[x:bmV3]" {
		t.Errorf("the other client's change is lost: %v", data)
	}

	// A Secret that cannot be written keeps the former key.
	keys.Keys = []string{newKey, oldKey}
	if err := keys.Do(t.Context(), w.Host); err != nil {
		t.Fatal(err)
	}
	api.refuse = 1
	err := retire.Do(t.Context(), w.Host)
	if err == nil || !strings.Contains(err.Error(), "1 of 2 Secrets could not be written, so the previous key stays") || !strings.Contains(err.Error(), "refused by a webhook") {
		t.Errorf("got %v", err)
	}
	done(t, w, keys, true)
}
