// SPDX-License-Identifier: Apache-2.0

//go:build apiserver

package apiserver

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/muster-project/muster/internal/step"
)

// fakeSops decrypts every value to the same text.
const fakeSops = "#!/bin/sh\nsed '/^sops:/d; s/ENC[^]]*]/swordfish/'\n"

func TestEncryptedFiles(t *testing.T) {
	const value = "'ENC[AES256_GCM,data:eA==,type:str]'"
	const metadata = "\nsops: {mac: " + value + "}\n"
	m := newTeam(t)
	m.write("secrets/a.yaml", "apiVersion: v1\nkind: Secret\nmetadata: {name: from-git}\nstringData: {word: "+value+"}"+metadata)
	m.write("values.yaml", "word: "+value+metadata)
	keys := "manifests: [secrets]\n" + charts(m.chart("hidden", setting("hidden", "{{ .Values.word }}"))+", values: [values.yaml]")
	programs := os.Getenv("PATH")
	t.Setenv("PATH", m.dir)
	m.fails(keys, "secrets/a.yaml: it is encrypted with sops, which is not in your PATH")

	m.must(os.WriteFile(filepath.Join(m.dir, "sops"), []byte(fakeSops), 0o700))
	t.Setenv("PATH", m.dir+":"+programs)
	for _, s := range m.steps(keys) {
		saved, err := json.Marshal(step.Reviewed(s))
		m.must(err)
		if _, difference := step.Inspect(t.Context(), m.Host, s); strings.Contains(string(saved)+difference, "swordfish") {
			t.Errorf("the plan has %s\n%s", saved, difference)
		}
	}
	m.installs(keys)
	if got := m.value("hidden") + " " + m.kubectl("get secret/from-git --template={{.data.word|base64decode}}"); got != "swordfish swordfish" {
		t.Errorf("the cluster has %s", got)
	}
	m.chart("hidden", `{{ fail (print "invalid " .Values.word) }}`)
	m.fails(keys, "invalid ***")
}
