// SPDX-License-Identifier: Apache-2.0

package backup

import (
	"archive/tar"
	"bytes"
	"encoding/json"
	"io"
	"strings"
	"testing"
)

// entry is a file of a tar archive.
type entry struct{ name, text string }

func archive(t testing.TB, files ...entry) []byte {
	t.Helper()
	var out bytes.Buffer
	w := tar.NewWriter(&out)
	for _, f := range files {
		if err := w.WriteHeader(&tar.Header{Name: f.name, Mode: 0o600, Size: int64(len(f.text))}); err != nil {
			t.Fatal(err)
		}
		if _, err := io.WriteString(w, f.text); err != nil {
			t.Fatal(err)
		}
	}
	if err := w.Close(); err != nil {
		t.Fatal(err)
	}
	return out.Bytes()
}

// sha256 of "data"
const dataSum = "3a6eb0790f39ac87c94f3856b2dd2c5d110e6811602261a9a923d3bb23adc8b7"

func manifestOf(t testing.TB, change func(*Manifest)) entry {
	t.Helper()
	m := Manifest{Schema: Schema, Files: []File{
		{Name: Database, Mode: 0o600, Size: 4, SHA256: dataSum}, {Name: "/ca.key", Mode: 0o600, Size: 4, SHA256: dataSum},
	}}
	change(&m)
	text, err := json.Marshal(m)
	if err != nil {
		t.Fatal(err)
	}
	return entry{manifestName, string(text)}
}

// These can only be written by another program that knows the public key.
func TestArchivesThatContradictTheirManifest(t *testing.T) {
	same := func(*Manifest) {}
	db, key := entry{Database, "data"}, entry{"files/ca.key", "data"}
	for name, test := range map[string]struct {
		files []entry
		want  string
	}{
		"none":               {[]entry{manifestOf(t, same), db, key}, ""},
		"no manifest":        {[]entry{db, key}, "does not begin with a manifest"},
		"no files":           {nil, "does not begin with a manifest"},
		"not JSON":           {[]entry{{manifestName, "{"}, db}, "read the manifest"},
		"a newer format":     {[]entry{manifestOf(t, func(m *Manifest) { m.Schema = "muster/backup/v2" }), db, key}, "this version of muster reads"},
		"a file is missing":  {[]entry{manifestOf(t, same), db}, "read /ca.key: it is missing"},
		"a file more":        {[]entry{manifestOf(t, same), db, key, key}, "more files than its manifest"},
		"another order":      {[]entry{manifestOf(t, same), key, db}, "another file here"},
		"another size":       {[]entry{manifestOf(t, same), {Database, "data."}, key}, "another file here"},
		"another content":    {[]entry{manifestOf(t, same), db, {"files/ca.key", "date"}}, "read /ca.key: its checksum differs"},
		"another directory":  {[]entry{manifestOf(t, func(m *Manifest) { m.Files[1].Name = "/../x" }), db, key}, "want an absolute path"},
		"an executable mode": {[]entry{manifestOf(t, func(m *Manifest) { m.Files[1].Mode |= 1 << 23 }), db, key}, "mode"},
		"a huge database":    {[]entry{manifestOf(t, func(m *Manifest) { m.Files[0].Size = 65 << 30 }), db, key}, "the limit is 64 GiB"},
		"too large":          {[]entry{manifestOf(t, func(m *Manifest) { m.Files[1].Size = maxMemory + 1 }), db, key}, "MiB of memory"},
	} {
		a, err := readTar(bytes.NewReader(archive(t, test.files...)))
		if test.want == "" && err != nil || test.want != "" && (err == nil || !strings.Contains(err.Error(), test.want)) {
			t.Errorf("%s: %v, want %q", name, err, test.want)
		}
		if a != nil {
			a.Close()
		}
	}
}

// FuzzUnpack reads what was decrypted.
func FuzzUnpack(f *testing.F) {
	same := func(*Manifest) {}
	f.Add(archive(f, manifestOf(f, same), entry{Database, "data"}, entry{"files/ca.key", "data"}))
	f.Add(archive(f, manifestOf(f, func(m *Manifest) { m.Files = m.Files[:1] }), entry{Database, "data"}))
	f.Fuzz(func(t *testing.T, data []byte) {
		a, err := readTar(bytes.NewReader(data))
		if a == nil {
			if err == nil {
				t.Fatal("no archive, and no error")
			}
			return
		}
		defer a.Close()
		if err != nil {
			return
		}
		for _, file := range a.Manifest.Files {
			r, err := a.Open(file.Name)
			if err != nil || r.Size() != file.Size {
				t.Errorf("%+v: %v", file, err)
			}
		}
	})
}
