// SPDX-License-Identifier: Apache-2.0

package tree_test

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"

	"github.com/muster-project/muster/internal/volumes/tree"
	"github.com/muster-project/muster/internal/volumes/tree/treetest"
)

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func unlimited(int64) error { return nil }

// send runs a pass through the encoding, as between two hosts.
func send(t *testing.T, s *tree.Source, to string) tree.Result {
	t.Helper()
	var wire bytes.Buffer
	result, err := s.Send(t.Context(), tree.NewEncoder(&wire), false)
	must(t, err)
	r, err := tree.NewReceiver(to, unlimited)
	must(t, err)
	defer r.Close()
	must(t, r.Decode(&wire))
	return result
}

// later runs a test whose clock is so far ahead that all files have settled. It waits for the
// kernel's clock of files instead.
func later(t *testing.T, test func(t *testing.T, tick func())) {
	dir := t.TempDir()
	changed := func() int64 {
		var st unix.Stat_t
		must(t, errors.Join(os.Chmod(dir, 0o700), unix.Stat(dir, &st)))
		return st.Ctim.Nano()
	}
	synctest.Test(t, func(t *testing.T) {
		time.Sleep(100 * 365 * 24 * time.Hour)
		test(t, func() {
			for first := changed(); changed() < first+int64(10*time.Millisecond); {
			}
		})
	})
}

// change does something random in a directory. Most errors mean that the drawn paths do not suit the action.
func change(random *rand.Rand, dir string) {
	draw := func() string {
		return filepath.Join(dir, strings.Join(strings.Split(fmt.Sprintf("%03o", random.IntN(4)+8*random.IntN(2)+64*random.IntN(2)), "")[:1+random.IntN(3)], "/"))
	}
	a, b := draw(), draw()
	switch random.IntN(12) {
	case 0, 1:
		_ = os.MkdirAll(a, 0o750)
	case 2, 3, 4:
		if f, err := os.OpenFile(a, os.O_CREATE|os.O_WRONLY|unix.O_NONBLOCK|unix.O_NOFOLLOW, 0o640); err == nil {
			_, _ = f.WriteAt(bytes.Repeat([]byte{byte(random.IntN(3))}, random.IntN(100_000)), random.Int64N(1_200_000))
			_ = f.Close()
		}
	case 5:
		_ = os.Truncate(a, random.Int64N(200_000))
	case 6:
		_ = os.Rename(a, b)
	case 7:
		_ = os.Link(a, b)
	case 8:
		if _, err := os.Lstat(a); err == nil { // RemoveAll would wait for a FIFO above it
			_ = os.RemoveAll(a)
		}
	case 9:
		_ = errors.Join(os.Symlink("missing/"+filepath.Base(b), a), unix.Mkfifo(b, 0o600))
	case 10:
		_ = errors.Join(unix.Lsetxattr(a, "user.a", []byte(b), 0), unix.Lremovexattr(b, "user.a"))
	case 11:
		_ = errors.Join(os.Lchown(a, random.IntN(3), 7), unix.Chmod(a, 0o4700+random.Uint32N(0o100)))
	}
}

func TestEachPassGivesAnExactCopy(t *testing.T) {
	for seed := range uint64(12) {
		later(t, func(t *testing.T, tick func()) {
			random := rand.New(rand.NewPCG(seed, 0))
			from, to := t.TempDir(), t.TempDir()
			must(t, os.WriteFile(filepath.Join(to, "stale"), nil, 0o600))
			s := tree.NewSource(from)
			for pass := range 12 {
				for range 15 {
					change(random, from)
				}
				tick()
				send(t, s, to)
				if diff := treetest.Diff(t, from, to); diff != "" {
					t.Fatalf("seed %d, pass %d:\n%s", seed, pass, diff)
				}
			}
		})
	}
}

func TestLastPassRepairsTheCopyOfABusyDirectory(t *testing.T) {
	from, to := t.TempDir(), t.TempDir()
	done := make(chan struct{})
	go func() {
		defer close(done)
		random := rand.New(rand.NewPCG(1, 0))
		for range 3000 {
			change(random, from)
		}
	}()
	s := tree.NewSource(from)
	for busy := true; busy; {
		select {
		case <-done:
			busy = false
		default:
		}
		send(t, s, to)
	}
	if diff := treetest.Diff(t, from, to); diff != "" {
		t.Fatal(diff)
	}
}

func TestPassesSendOnlyChangedBlocks(t *testing.T) {
	later(t, func(t *testing.T, tick func()) {
		from, to := t.TempDir(), t.TempDir()
		f, err := os.Create(filepath.Join(from, "table"))
		must(t, err)
		defer f.Close()
		_, err = f.WriteAt(bytes.Repeat([]byte("row"), 1<<20), 1<<30)
		must(t, err)
		mapped, err := unix.Mmap(int(f.Fd()), 1<<30, 4096, unix.PROT_WRITE, unix.MAP_SHARED)
		must(t, err)
		defer func() { must(t, unix.Munmap(mapped)) }()
		mapped[0] = 1
		tick()
		s := tree.NewSource(from)
		if first := send(t, s, to); first.Sent != 3<<20 || first.Read != 3<<20 {
			t.Errorf("3 MiB after a hole: %+v", first)
		}
		if again := send(t, s, to); again.Read != 0 {
			t.Errorf("nothing has changed: %+v", again)
		}
		mapped[1] = 2
		if last := send(t, s, to); last.Sent != 32<<10 {
			t.Errorf("a write through mmap: %+v", last)
		}
	})
}

func TestFilesAreHollowUnlessTheyChangeAfterTheScan(t *testing.T) {
	later(t, func(t *testing.T, tick func()) {
		from, to := t.TempDir(), t.TempDir()
		write := func(name, text string) { must(t, os.WriteFile(filepath.Join(from, name), []byte(text), 0o600)) }
		write("cold", "old")
		write("hot", "old")
		tick()
		s := tree.NewSource(from)
		must(t, s.Scan(t.Context()))
		if changed, err := s.Changed(t.Context()); changed || err != nil {
			t.Fatalf("changed without a write: %t, %v", changed, err)
		}
		write("hot", "new")
		if changed, err := s.Changed(t.Context()); !changed || err != nil {
			t.Fatalf("changed after a write: %t, %v", changed, err)
		}
		result := send(t, s, to)
		cold, _ := os.ReadFile(filepath.Join(to, "cold"))
		hot, _ := os.ReadFile(filepath.Join(to, "hot"))
		if result.Hollow != 1 || string(cold) != "\x00\x00\x00" || string(hot) != "new" {
			t.Errorf("%+v, cold %q, hot %q", result, cold, hot)
		}
	})
}

func TestReceiverWritesNothingOutside(t *testing.T) {
	outside := t.TempDir()
	must(t, os.WriteFile(filepath.Join(outside, "secret"), []byte("text"), 0o600))
	before := treetest.Describe(t, outside)
	link := func(target string) tree.Operation {
		return tree.Operation{Kind: tree.Make, Name: "link", Target: target, Attributes: tree.Attributes{Mode: unix.S_IFLNK, UID: uint32(os.Getuid()), GID: uint32(os.Getgid())}}
	}
	for name, ops := range map[string][]tree.Operation{
		"a parent":             {{Kind: tree.Enter, Name: ".."}},
		"a path":               {link(outside), {Kind: tree.Create, Name: "link/new"}},
		"a linked directory":   {link(outside), {Kind: tree.Enter, Name: "link"}},
		"a linked file":        {link(outside + "/secret"), {Kind: tree.Open, Name: "link"}},
		"a hard link":          {link(outside), {Kind: tree.Link, Name: "stolen", Target: "link/secret"}},
		"a replaced open file": {{Kind: tree.Create, Name: "link"}, link(outside + "/secret")},
	} {
		r, err := tree.NewReceiver(t.TempDir(), unlimited)
		must(t, err)
		for _, op := range ops[:len(ops)-1] {
			must(t, r.Apply(op))
		}
		if r.Apply(ops[len(ops)-1]) == nil {
			t.Errorf("%s: no error", name)
		}
		r.Close()
	}
	if after := treetest.Describe(t, outside); !maps.Equal(before, after) {
		t.Errorf("before %v, after %v", before, after)
	}
}
