// SPDX-License-Identifier: Apache-2.0

package step_test

import (
	"encoding/json"
	"io/fs"
	"reflect"
	"strings"
	"testing"

	"github.com/muster-project/muster/internal/credentials/secret"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/certstep"
	"github.com/muster-project/muster/internal/step/hoststep"
	"github.com/muster-project/muster/internal/step/manifeststep"
	"github.com/muster-project/muster/internal/step/steptest"
	"github.com/muster-project/muster/templates"
)

func revertSamples() []sample {
	const conf = "/etc/app/app.conf"
	return []sample{{
		kind: "revert",
		make: func(w world) step.Step {
			w.Write(conf, 0o644, "old\n")
			next := step.File{Path: conf, Mode: 0o644, Data: "new\n"}
			inverses, _ := step.Invert(w.T.Context(), w.Host, next)
			text, err := json.Marshal(inverses[0])
			if err != nil {
				w.T.Fatal(err)
			}
			w.Write(step.InversePath("run", inverses[0].Target), 0o600, string(text))
			w.Write(conf, next.Mode, next.Data)
			return step.Revert{Runs: []string{"run"}, Target: inverses[0].Target}
		},
		corrupt: map[string]func(world){
			"as the run left it": func(w world) { w.Write(conf, 0o644, "new\n") },
			"edited":             func(w world) { w.Write(conf, 0o644, "mine\n") },
			"inverse deleted":    func(w world) { w.Remove(step.InverseDir) },
		},
		hopeless: []string{"edited", "inverse deleted"},
		silence:  loop(conf),
	}}
}

func TestInspect(t *testing.T) {
	const path, key = "/etc/app.conf", "-----BEGIN PRIVATE KEY-----\nMIGHAgEAMBMGByqGSM49\n-----END PRIVATE KEY-----\n"
	for name, c := range map[string]struct {
		have string
		next step.Step
		want string
	}{
		"edited":        {"a\nb\n", step.File{Path: path, Mode: 0o644, Data: "a\nc\n"}, "@@ -1,2 +1,2 @@\n a\n-b\n+c\n"},
		"new":           {"", step.File{Path: "/etc/new", Mode: 0o644, Data: "a\n"}, ""},
		"deleted":       {"a\n", step.Absent{Path: path}, ""},
		"mode":          {"a\n", step.File{Path: path, Mode: 0o600, Data: "a\n"}, "-mode 0644, owner root\n+mode 0600, owner root\n"},
		"password":      {"password: one\n", step.File{Path: path, Mode: 0o644, Data: "password: two\n"}, "(only secrets differ)\n"},
		"beside one":    {"token: one\na\n", step.File{Path: path, Mode: 0o644, Data: "token: one\nb\n"}, "@@ -1,2 +1,2 @@\n token: [masked]\n-a\n+b\n"},
		"key":           {key, step.File{Path: path, Mode: 0o644, Data: "a\n"}, "@@ -1,1 +1,1 @@\n-[masked]\n+a\n"},
		"program":       {"a\n", step.Install{Path: path, Mode: 0o755, Blob: step.Blob{SHA256: "0123456789abcdef"}}, "-sha256 87428fc52280, mode 0644\n+sha256 0123456789ab, mode 0755\n"},
		"key in binary": {"\xff\xfe", step.File{Path: path, Mode: 0o644, Data: "a\n"}, ""},
	} {
		w := steptest.New(t)
		w.Write(path, 0o644, c.have)
		present, got := step.Inspect(t.Context(), w.Host, c.next)
		if got != c.want {
			t.Errorf("%s: got\n%swant\n%s", name, got, c.want)
		}
		w.Write(c.next.Touches()[0].Name, 0o644, c.have+"more")
		if later, _ := step.Inspect(t.Context(), w.Host, c.next); later == present {
			t.Errorf("%s: an edit is not noticed", name)
		}
	}
}

func TestInspectNamesAnExposedKey(t *testing.T) {
	w := steptest.New(t)
	for mode, want := range map[fs.FileMode]string{0o600: "", 0o640: "/etc/ca.key has the mode 0640:\nother users may have read this key\n"} {
		w.Write("/etc/ca.key", mode, "key")
		if _, got := step.Inspect(t.Context(), w.Host, certstep.Authority{CertPath: "/etc/ca.crt", KeyPath: "/etc/ca.key"}); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestInspectMasksObjects(t *testing.T) {
	for collection, c := range map[string]struct{ document, want string }{
		"configmaps": {"{kind: ConfigMap, metadata: {name: a}, data: {size: VALUE, password: VALUE-hunter}}", "-  size: old\n+  size: new\n"},
		"secrets":    {"{kind: Secret, metadata: {name: a}, data: {a: VALUE-hunter}}", "(only secrets differ)\n"},
	} {
		w := steptest.New(t)
		o := step.Object{Path: "/api/v1/namespaces/default/" + collection, Name: "a", YAML: strings.ReplaceAll(c.document, "VALUE", "old")}
		if err := o.Do(t.Context(), w.Host); err != nil {
			t.Fatal(err)
		}
		o.YAML = strings.ReplaceAll(c.document, "VALUE", "new")
		if _, got := step.Inspect(t.Context(), w.Host, o); !strings.Contains(got, c.want) || strings.Contains(got, "hunter") {
			t.Errorf("%s: got\n%s", collection, got)
		}
	}
}

func TestSecretsOfManifestsAreNotShownOrHashed(t *testing.T) {
	w := steptest.New(t)
	with := func(value string) step.List {
		document := "kind: Secret\\ndata: {keys: " + value + "}"
		return step.List{
			step.File{Path: templates.InventoryFilesPath, Mode: 0o600, Data: `{"cni.yaml": "` + document + `"}`},
			manifeststep.Manifest{Kind: "Secret", YAML: document},
			hoststep.Registries{Hosts: []hoststep.RegistryHosts{{Name: "a.example", Config: templates.RegistryHosts{
				Mirrors: []templates.RegistryHost{{URL: "https://b.example", User: "u", Password: secret.Text(value)}},
			}}}},
		}
	}
	one, two := with("hunter1"), with("hunter2")
	if err := one[0].Do(t.Context(), w.Host); err != nil {
		t.Fatal(err)
	}
	for i := range one {
		if _, got := step.Inspect(t.Context(), w.Host, two[i]); strings.Contains(got, "hunter") || i == 2 && !strings.HasPrefix(got, "creates /etc/") {
			t.Errorf("%s: %s", two[i], got)
		}
		if !reflect.DeepEqual(step.Reviewed(one[i]), step.Reviewed(two[i])) || reflect.DeepEqual(one[i], two[i]) {
			t.Errorf("%s: %+v", one[i], step.Reviewed(one[i]))
		}
	}
}
