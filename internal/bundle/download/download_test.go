// SPDX-License-Identifier: Apache-2.0

package download

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"
)

func sha(content []byte) string { return fmt.Sprintf("%x", sha256.Sum256(content)) }

func TestParseOrigin(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, "file")
	if err := os.WriteFile(file, nil, 0o644); err != nil {
		t.Fatal(err)
	}
	for from, want := range map[string]string{
		dir:                                "",
		"https://mirror.example/k8s":       "",
		filepath.Join(dir, "none"):         "no such file",
		file:                               "is no directory",
		"ftp://mirror.example/":            "want a directory, or a URL with http or https",
		"http:///path":                     "and a host",
		"ftp://me:secret@mirror.example/x": "me:xxxxx@",
	} {
		_, err := Parse(from)
		if want == "" && err != nil || want != "" && (err == nil || !strings.Contains(err.Error(), want)) {
			t.Errorf("%s: error %v, want %q", from, err, want)
		}
	}
}

func TestParseChecksum(t *testing.T) {
	a, b := sha([]byte("a")), sha([]byte("b"))
	for _, c := range []struct{ text, want string }{
		{a, a},
		{a + "\n", a},
		{strings.ToUpper(a), a},
		{a + "  tool", a},
		{a + " *tool\n", a},
		{a + "  ./release/tool\r\n", a},
		{b + "  other\n\n" + a + "  tool\n", a},
		{"# comment of many words\n" + a + "  tool", a},
		{a + "  tool\n" + a + "  tool\n", a},
		{"-----BEGIN PGP SIGNED MESSAGE-----\nHash: SHA512\n\n" + a + "  tool\n-----BEGIN PGP SIGNATURE-----\n\nc2lnbmVk\n=AAAA\n", a},
		{b + "  v1/arm64/tool\n" + b + "  v2/amd64/tool\n" + a + "  mirror/v1/amd64/tool\n" + b + "  tool", a},
		{a + `  .\tool`, a},
		{"", ""},
		{b + "  other", ""},
		{a[1:], ""},
		{a + "0", ""},
		{a + "  tool\n" + b + "  tool", ""},
		{strings.Repeat("x", 1<<17), ""},
	} {
		got, err := Checksum([]byte(c.text), "v1/amd64/tool")
		if got != c.want || (err == nil) != (c.want != "") {
			t.Errorf("%.80q: got %q, %v", c.text, got, err)
		}
	}
}

func FuzzParseChecksum(f *testing.F) {
	f.Add([]byte(sha(nil)), "tool")
	f.Add([]byte(sha(nil)+"  tool\n"), "tool")
	f.Fuzz(func(t *testing.T, raw []byte, name string) {
		sum, err := Checksum(raw, path.Base(name))
		if err == nil && (len(sum) != 64 || !strings.Contains(strings.ToLower(string(raw)), sum)) {
			t.Errorf("%q: made up %q", raw, sum)
		}
	})
}

type transport func(*http.Request) *http.Response

func (f transport) RoundTrip(r *http.Request) (*http.Response, error) { return f(r), nil }

// Each connection delivers 10 bytes, and then breaks or hangs.
func TestSaveReconnects(t *testing.T) {
	t.Setenv(MirrorVariable, "")
	synctest.Test(t, func(t *testing.T) {
		const content = "abcdefghijklmnopqrstuvwxyz"
		var asked []string
		o, err := Public()
		o.Client = &http.Client{Transport: transport(func(r *http.Request) *http.Response {
			asked = append(asked, r.URL.String()+" "+r.Header.Get("Range"))
			w := httptest.NewRecorder()
			http.ServeContent(w, r, "", time.Time{}, strings.NewReader(content))
			hung, end := io.Pipe()
			context.AfterFunc(r.Context(), func() { end.CloseWithError(context.Canceled) })
			then := []io.Reader{iotest.ErrReader(io.ErrUnexpectedEOF), hung, http.NoBody}[len(asked)-1]
			return &http.Response{StatusCode: w.Code, Header: w.Header(), Body: io.NopCloser(io.MultiReader(io.LimitReader(w.Body, 10), then))}
		})}
		to := filepath.Join(t.TempDir(), "file")
		if err := errors.Join(err, o.Save(t.Context(), "example.org/v1/f", sha([]byte(content)), to)); err != nil {
			t.Fatal(err)
		}
		const address = "https://example.org/v1/f "
		if got, _ := os.ReadFile(to); string(got) != content || !slices.Equal(asked, []string{address, address + "bytes=10-", address + "bytes=20-"}) {
			t.Errorf("got %q by %q", got, asked)
		}
	})
}
