// SPDX-License-Identifier: Apache-2.0

package ssh_test

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"testing/iotest"
	"time"

	"github.com/muster-project/muster/internal/testutil/sshtest"
	"github.com/muster-project/muster/remote/ssh"
)

func sum(data []byte) string {
	s := sha256.Sum256(data)
	return hex.EncodeToString(s[:])
}

// content is data that no short period repeats.
func content(n int) []byte {
	data := make([]byte, n)
	x := uint32(1)
	for i := range data {
		x = x*1664525 + 1013904223
		data[i] = byte(x >> 24)
	}
	return data
}

func checkFile(t *testing.T, path string, want []byte, mode fs.FileMode) {
	t.Helper()
	got, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(got, want) {
		t.Errorf("%s has other content: %d bytes, want %d", path, len(got), len(want))
	}
	info, err := os.Stat(path)
	if err != nil {
		t.Fatal(err)
	}
	if info.Mode().Perm() != mode {
		t.Errorf("%s has mode %v; want %v", path, info.Mode(), mode)
	}
}

// names lists a directory; there must be nothing in it that nobody asked for.
func names(t *testing.T, dir string) string {
	t.Helper()
	entries, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	var out []string
	for _, e := range entries {
		out = append(out, e.Name())
	}
	return strings.Join(out, " ")
}

func TestUpload(t *testing.T) {
	c := newFixture(t, nil).dial(t)
	for _, size := range []int{0, 1, 32 << 10, 32<<10 + 1, 5 << 20} {
		data := content(size)
		dir := filepath.Join(t.TempDir(), "it's", "new dir")
		dest := filepath.Join(dir, "muster node")
		for _, mode := range []fs.FileMode{0o600, 0o755} { // new, then replaced
			if err := c.Upload(t.Context(), dest, mode, bytes.NewReader(data), int64(size), sum(data)); err != nil {
				t.Fatal(err)
			}
			checkFile(t, dest, data, mode)
		}
		if got := names(t, dir); got != "muster node" {
			t.Errorf("left behind: %s", got)
		}
		if info, err := os.Stat(dir); err != nil || info.Mode().Perm() != 0o755 {
			t.Errorf("directory: %v, %v; want mode 0755", info.Mode(), err)
		}
	}
}

// slow is a source that is being read nearly always.
type slow struct {
	reading sync.Mutex
	closed  chan struct{}
	late    bool // it was read when it was closed
}

func (s *slow) Read(p []byte) (int, error) {
	s.reading.Lock()
	defer s.reading.Unlock()
	select {
	case <-s.closed:
		s.late = true
	case <-time.After(100 * time.Millisecond):
	}
	return len(p), nil
}

// A host that refuses a file ends the upload early. What it was read from is the
// caller's again then, to close it.
func TestUploadLeavesItsSource(t *testing.T) {
	c := newFixture(t, nil).dial(t)
	file := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	source := &slow{closed: make(chan struct{})}
	if err := c.Upload(t.Context(), file+"/muster-node", 0o755, source, 1<<30, sum(nil)); err == nil {
		t.Error("a file in a file")
	}
	close(source.closed)
	source.reading.Lock()
	defer source.reading.Unlock()
	if source.late {
		t.Error("the upload has returned and still reads")
	}
}

func TestUploadOfSomethingElse(t *testing.T) {
	c := newFixture(t, nil).dial(t)
	data := content(100000)
	broken := errors.New("disk on fire")
	cases := []struct {
		name string
		r    io.Reader
		size int64
		sum  string
		want string
	}{
		{"wrong sum", bytes.NewReader(data), 100000, sum([]byte("x")), "its SHA-256 sum there is " + sum(data)},
		{"short", bytes.NewReader(data), 100001, sum(data), "1 bytes shorter than announced"},
		{"long", bytes.NewReader(data), 99999, sum(data), "longer than announced"},
		{"broken", io.MultiReader(bytes.NewReader(data[:50000]), iotest.ErrReader(broken)), 100000, sum(data), "disk on fire"},
		{"no sum", bytes.NewReader(data), 100000, "abc", "not a SHA-256 sum"},
	}
	for _, tc := range cases {
		t.Run(tc.name, func(t *testing.T) {
			dir := t.TempDir()
			dest := filepath.Join(dir, "f")
			if err := os.WriteFile(dest, []byte("old"), 0o644); err != nil {
				t.Fatal(err)
			}
			err := c.Upload(t.Context(), dest, 0o755, tc.r, tc.size, tc.sum)
			if err == nil {
				t.Fatal("no error")
			}
			mustContain(t, err.Error(), tc.want, dest)
			checkFile(t, dest, []byte("old"), 0o644)
			if got := names(t, dir); got != "f" {
				t.Errorf("left behind: %s", got)
			}
		})
	}
	for _, dest := range []string{"relative", "/", "/a/../b", "/a/"} {
		if err := c.Upload(t.Context(), dest, 0o755, bytes.NewReader(nil), 0, sum(nil)); err == nil {
			t.Errorf("uploaded to %q", dest)
		}
	}
}

// TestUploadCutAnywhere cuts the link after more and more bytes: the old file
// stays whole until the new one is, the error says the link was lost, and the
// next upload completes.
func TestUploadCutAnywhere(t *testing.T) {
	f := newFixture(t, nil)
	data := content(600 << 10)
	dir := t.TempDir()
	dest := filepath.Join(dir, "f")
	cuts := 0
	for after := int64(2000); ; after += 90_000 {
		if err := os.WriteFile(dest, []byte("old"), 0o644); err != nil {
			t.Fatal(err)
		}
		f.server.Break(sshtest.Faults{CutAfter: after})
		c, err := ssh.Dial(t.Context(), f.host(), f.options())
		if err == nil {
			within(t, time.Minute, func() {
				err = c.Upload(t.Context(), dest, 0o755, bytes.NewReader(data), int64(len(data)), sum(data))
			})
			c.Close()
		}
		if err == nil {
			checkFile(t, dest, data, 0o755)
			break
		}
		cuts++
		var lost *ssh.LostError
		var unreachable *ssh.UnreachableError
		if !errors.As(err, &lost) && !errors.As(err, &unreachable) {
			t.Errorf("cut after %d bytes: %v; want a LostError", after, err)
		}
		if got, _ := os.ReadFile(dest); string(got) != "old" && !bytes.Equal(got, data) {
			t.Fatalf("cut after %d bytes: %s holds neither the old nor the new content", after, dest)
		}
	}
	if cuts < 5 {
		t.Errorf("only %d cuts before an upload went through", cuts)
	}
	// The shells of the sessions that were cut may still be deleting their files.
	got := names(t, dir)
	for end := time.Now().Add(time.Minute); got != "f" && time.Now().Before(end); got = names(t, dir) {
		time.Sleep(10 * time.Millisecond)
	}
	if got != "f" {
		t.Errorf("left behind after a whole upload: %s", got)
	}
}

// Two people may bring the same program to a host at once.
func TestUploadTwiceAtOnce(t *testing.T) {
	f := newFixture(t, nil)
	data := content(300_000)
	dir := t.TempDir()
	dest := filepath.Join(dir, "f")
	upload := func(r io.Reader) error {
		return f.dial(t).Upload(t.Context(), dest, 0o755, r, int64(len(data)), sum(data))
	}
	first, second := data[:len(data)/2], data[len(data)/2:]
	meanwhile := readerFunc(func([]byte) (int, error) {
		for len(names(t, dir)) == 0 { // the first half is on its way
			time.Sleep(time.Millisecond)
		}
		if err := upload(bytes.NewReader(data)); err != nil {
			t.Errorf("the second: %v", err)
		}
		return 0, io.EOF
	})
	if err := upload(io.MultiReader(bytes.NewReader(first), meanwhile, bytes.NewReader(second))); err != nil {
		t.Errorf("the first: %v", err)
	}
	checkFile(t, dest, data, 0o755)
	if got := names(t, dir); got != "f" {
		t.Errorf("left behind: %s", got)
	}
}

// What a power cut has left goes some time later; what another upload is at stays.
func TestUploadSweeps(t *testing.T) {
	c := newFixture(t, nil).dial(t)
	dir := t.TempDir()
	for name, age := range map[string]time.Duration{".f.0123.part": 2 * time.Hour, ".f.4567.part.89": 2 * time.Hour, ".f.4567.part.90": 0, ".fg.part": 2 * time.Hour} {
		path := filepath.Join(dir, name)
		if err := errors.Join(os.WriteFile(path, nil, 0o600), os.Chtimes(path, time.Time{}, time.Now().Add(-age))); err != nil {
			t.Fatal(err)
		}
	}
	if err := c.Upload(t.Context(), filepath.Join(dir, "f"), 0o755, strings.NewReader("x"), 1, sum([]byte("x"))); err != nil {
		t.Fatal(err)
	}
	if got := names(t, dir); got != ".f.4567.part.90 .fg.part f" {
		t.Errorf("there are %s", got)
	}
}

type readerFunc func([]byte) (int, error)

func (f readerFunc) Read(p []byte) (int, error) { return f(p) }

func TestUploadCancelled(t *testing.T) {
	f := newFixture(t, nil)
	f.server.Break(sshtest.Faults{Delay: 5 * time.Millisecond})
	c := f.dial(t)
	ctx, cancel := context.WithCancel(t.Context())
	time.AfterFunc(200*time.Millisecond, cancel)
	data := content(64 << 20)
	within(t, time.Minute, func() {
		err := c.Upload(ctx, filepath.Join(t.TempDir(), "f"), 0o755, bytes.NewReader(data), int64(len(data)), sum(data))
		if !errors.Is(err, context.Canceled) {
			t.Errorf("ended with %v; want the context's end", err)
		}
	})
}

func BenchmarkUpload(b *testing.B) {
	data := content(64 << 20)
	s, dest := sum(data), filepath.Join(b.TempDir(), "f")
	c := newFixture(b, nil).dial(b)
	b.SetBytes(int64(len(data)))
	for b.Loop() {
		if err := c.Upload(b.Context(), dest, 0o755, bytes.NewReader(data), int64(len(data)), s); err != nil {
			b.Fatal(err)
		}
	}
}
