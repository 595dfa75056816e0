// SPDX-License-Identifier: Apache-2.0

package support_test

import (
	"archive/tar"
	"bytes"
	"compress/gzip"
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/muster-project/muster/internal/health/support"
)

const secret = "Zq7xW2mK9pL4vN8s"

func TestArchive(t *testing.T) {
	var a support.Archive
	a.Add("inventory.yaml", "the inventory", []byte("password: "+secret+"\ncluster: demo\n"), nil)
	a.Add("api/secrets.json", "Secrets", []byte(`{"kind": "SecretList", "items": [{"data": {"a": "`+secret+`"}}]}`), nil)
	a.Add("api/broken.json", "half an answer", []byte(`{"token": "`+secret+`"`), errors.New("the connection broke off"))
	a.Add("hosts/w-1/kernel.txt", "the kernel's log", nil, errors.New("GET https://ops:"+secret+"@w-1: no answer"))
	a.Lacks("host w-2: no answer within 15s")
	var out bytes.Buffer
	if err := a.Write(&out, "muster-support-demo", time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)); err != nil {
		t.Fatal(err)
	}
	files := read(t, &out)
	for name, text := range files {
		if strings.Contains(text, secret) {
			t.Errorf("%s has a secret:\n%s", name, text)
		}
	}
	if len(files) != 4 || !strings.Contains(files["muster-support-demo/inventory.yaml"], "cluster: demo\n") {
		t.Errorf("the archive has %v", files)
	}
	const want = "# muster-support-demo\n\nWritten by `muster support` on 2026-03-01 12:00:00 UTC. Secrets are replaced by `[masked]`.\n\n## Missing\n\n" +
		"- api/broken.json is incomplete: the connection broke off\n- host w-2: no answer within 15s\n- hosts/w-1/kernel.txt: GET https://ops:[masked]@w-1: no answer\n\n" +
		"## Files\n\n- `api/broken.json`: half an answer\n- `api/secrets.json`: Secrets\n- `inventory.yaml`: the inventory\n"
	if got := files["muster-support-demo/README.md"]; got != want {
		t.Errorf("the README is\n%s\nwant\n%s", got, want)
	}
}

// A secret with spaces, or on the next line, is found by the beginning of its line, where logs have a time.
func TestLogsHaveNoSecrets(t *testing.T) {
	var a support.Archive
	for i, stamp := range []string{"2026-03-01T12:00:00+0000 w-1 kubelet[812]: ", "2026-03-01T12:00:00.1Z stdout F "} {
		log := stamp + "password: two " + secret + "\n" + stamp + "token: |\n" + stamp + "  " + secret + "\n"
		a.Add(strings.Repeat("a", i+1)+".txt", "a log", []byte(log), nil)
	}
	var out bytes.Buffer
	if err := a.Write(&out, "demo", time.Time{}); err != nil {
		t.Fatal(err)
	}
	for name, text := range read(t, &out) {
		if strings.Contains(text, secret) {
			t.Errorf("%s has a secret:\n%s", name, text)
		}
	}
}

// read returns the files of an archive.
func read(t *testing.T, from io.Reader) map[string]string {
	t.Helper()
	compressed, err := gzip.NewReader(from)
	if err != nil {
		t.Fatal(err)
	}
	files := map[string]string{}
	for in := tar.NewReader(compressed); ; {
		header, err := in.Next()
		if errors.Is(err, io.EOF) {
			return files
		}
		if err != nil {
			t.Fatal(err)
		}
		text, err := io.ReadAll(in)
		if err != nil || header.Mode != 0o600 {
			t.Fatalf("%s: mode %o, %v", header.Name, header.Mode, err)
		}
		files[header.Name] = string(text)
	}
}
