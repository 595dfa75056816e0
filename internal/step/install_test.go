// SPDX-License-Identifier: Apache-2.0

package step_test

import (
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"strings"
	"sync"
	"testing"
	"testing/iotest"

	"github.com/muster-project/muster/internal/agent/host"

	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/steptest"
	"github.com/muster-project/muster/internal/system/atomicfile"
)

const program = "/opt/muster/bin/app"

// noise is text that does not compress to nothing.
func noise(n int) string {
	random := rand.New(rand.NewPCG(1, uint64(n)))
	text := make([]byte, n)
	for i := range text {
		text[i] = byte(random.IntN(64))
	}
	return string(text)
}

// A blob that is not what the bundle promised is refused and the old program
// stays whole, with nothing left beside it.
func TestInstallRefusesWrongContent(t *testing.T) {
	w := steptest.New(t)
	w.Write(program, 0o755, "the old one")
	good, other := w.Upstream.AddBlob("the new one"), w.Upstream.AddBlob("the neW one")
	w.Upstream.Swap(good, other)
	before := w.Tree()
	s := step.Install{Path: program, Mode: 0o755, Blob: good}
	if err := s.Do(t.Context(), w.Host); !errors.Is(err, step.ErrContent) {
		t.Errorf("got %v", err)
	}
	if after := w.Tree(); after != before {
		t.Errorf("the host changed from\n%s\nto\n%s", before, after)
	}
}

// The connection breaks after every so many bytes: the old program stays, and
// running again converges.
func TestInstallCutEverywhere(t *testing.T) {
	w := steptest.New(t)
	w.Write(program, 0o755, "the old one")
	blob := w.Upstream.AddBlob(noise(100_000))
	s := step.Install{Path: program, Mode: 0o755, Blob: blob}
	before := w.Tree()
	for cut := 0; cut < int(blob.Transfer); cut += 997 {
		w.Upstream.CutBlob = cut
		if err := s.Do(t.Context(), w.Host); !errors.Is(err, steptest.ErrCut) {
			t.Fatalf("cut after %d of %d bytes: got %v", cut, blob.Transfer, err)
		}
		if after := w.Tree(); after != before {
			t.Fatalf("cut after %d bytes: the host changed from\n%s\nto\n%s", cut, before, after)
		}
		done(t, w, s, false)
	}
	w.Upstream.CutBlob = -1
	if err := s.Do(t.Context(), w.Host); err != nil {
		t.Fatal(err)
	}
	done(t, w, s, true)
}

// A blob that ends where a zstd frame does unpacks without an error; only its
// sum tells that there should be more.
func TestInstallShortBlob(t *testing.T) {
	w := steptest.New(t)
	whole := w.Upstream.AddBlob(strings.Repeat("one frame", 10))
	half := w.Upstream.AddBlob(strings.Repeat("one frame", 5))
	w.Upstream.Swap(whole, half)
	s := step.Install{Path: program, Mode: 0o755, Blob: whole}
	if err := s.Do(t.Context(), w.Host); !errors.Is(err, step.ErrContent) || w.Exists(program) {
		t.Errorf("got %v", err)
	}
}

func TestInstallUnknownBlob(t *testing.T) {
	w := steptest.New(t)
	s := step.Install{Path: program, Mode: 0o755, Blob: step.Blob{SHA256: "00", Compressed: "11"}}
	if err := s.Do(t.Context(), w.Host); err == nil || !strings.Contains(err.Error(), "fetch blob 11") {
		t.Errorf("got %v", err)
	}
}

func TestInstallString(t *testing.T) {
	for size, want := range map[int64]string{0: "0 MB", 1 << 19: "1 MB", 140_000_000: "134 MB"} {
		s := step.Install{Path: program, Blob: step.Blob{Size: size, SHA256: strings.Repeat("ab", 32)}}
		if got := s.String(); got != "install "+program+" ("+want+", sha256 abababababab)" {
			t.Errorf("%d bytes: %s", size, got)
		}
	}
}

// An archive that breaks off leaves no stamp, whatever containerd made of it.
func TestImageCut(t *testing.T) {
	w := steptest.New(t)
	w.Write("/opt/muster/bin/ctr", 0o755, "ELF")
	blob := w.Upstream.AddBlob("pause:3.10\n" + noise(50_000))
	s := step.Image{Ref: "pause:3.10", Blob: blob}
	for cut := 0; cut < int(blob.Transfer); cut += 5003 {
		w.Upstream.CutBlob = cut
		if err := s.Do(t.Context(), w.Host); !errors.Is(err, steptest.ErrCut) {
			t.Fatalf("cut after %d bytes: got %v", cut, err)
		}
		w.Exec.Images["pause:3.10"] = "half of it"
		done(t, w, s, false)
	}
	w.Upstream.CutBlob = -1
	if err := s.Do(t.Context(), w.Host); err != nil {
		t.Fatal(err)
	}
	done(t, w, s, true)
	if w.Exec.Images["pause:3.10"] != blob.SHA256 {
		t.Errorf("containerd has %v", w.Exec.Images)
	}
}

// Without ctr nothing was ever imported: that is "no", not "could not ask".
func TestImageBeforeContainerd(t *testing.T) {
	w := steptest.New(t)
	blob := w.Upstream.AddBlob("x\n")
	w.Write("/var/lib/muster/images/x", 0o644, blob.SHA256)
	done(t, w, step.Image{Ref: "x", Blob: blob}, false)
}

// Without a signer the host stays as it is. See TestPairSurvivesKills for other cuts.
func TestCertificateWithoutSigner(t *testing.T) {
	w := steptest.New(t)
	trust(w, pkiDir+"/ca.crt")
	s := proxierCertificate()
	w.Upstream.Fail = errSilent
	before := w.Tree()
	if err := s.Do(t.Context(), w.Host); !errors.Is(err, errSilent) || w.Tree() != before {
		t.Errorf("signer gone: %v, host:\n%s", err, w.Tree())
	}
}

// A process that was killed while it wrote leaves a part beside the file; the
// next attempt takes it away.
func TestWriteAfterKill(t *testing.T) {
	w := steptest.New(t)
	s := step.Install{Path: program, Mode: 0o755, Blob: w.Upstream.AddBlob("the new one")}
	if err := s.Do(t.Context(), w.Host); err != nil {
		t.Fatal(err)
	}
	want := w.Tree()
	w.Write(program, 0o755, "the old one")
	w.Write(host.Temporary(program), 0o600, "the ne")
	if err := s.Do(t.Context(), w.Host); err != nil {
		t.Fatal(err)
	}
	if got := w.Tree(); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}

// Tasks of a host that run at once may make the same file.
func TestWriteSideBySide(t *testing.T) {
	w := steptest.New(t)
	s := step.Install{Path: program, Mode: 0o755, Blob: w.Upstream.AddBlob(noise(1 << 20))}
	var all sync.WaitGroup
	for range 8 {
		all.Go(func() {
			if err := s.Do(t.Context(), w.Host); err != nil {
				t.Error(err)
			}
			if now, err := s.Done(t.Context(), w.Host); !now || err != nil {
				t.Errorf("half a file: %t, %v", now, err)
			}
		})
	}
	all.Wait()
}

// slowLine is an operator whose blobs stop in the middle until more is closed.
type slowLine struct {
	*steptest.Upstream
	stopped, more chan struct{}
}

func (s slowLine) Blob(ctx context.Context, sum string) (io.ReadCloser, error) {
	blob, err := s.Upstream.Blob(ctx, sum)
	if err != nil {
		return nil, err
	}
	wait := iotest.ErrReader(io.EOF)
	return io.NopCloser(io.MultiReader(io.LimitReader(blob, 140_000), readerFunc(func(p []byte) (int, error) {
		close(s.stopped)
		<-s.more
		return wait.Read(p)
	}), blob)), nil
}

type execFunc func(stdin io.Reader) ([]byte, error)

func (f execFunc) Run(_ context.Context, stdin io.Reader, _ ...string) ([]byte, error) {
	return f(stdin)
}

// What containerd says of a full disk is its own affair: the room is looked at.
func TestImageNeedsRoom(t *testing.T) {
	w := steptest.New(t)
	w.Host.Exec = execFunc(func(stdin io.Reader) ([]byte, error) { return nil, steptest.ExitError(1) })
	s := step.Image{Ref: "pause:3.10", Blob: w.Upstream.AddBlob("pause:3.10\nlayers")}
	var space *atomicfile.NoSpaceError
	if err := s.Do(t.Context(), w.Host); err == nil || errors.As(err, &space) {
		t.Errorf("with room: %v", err)
	}
	s.Blob.Size = 1 << 60
	if err := s.Do(t.Context(), w.Host); !errors.As(err, &space) || space.Need != 2*s.Blob.Size {
		t.Errorf("without room: %v", err)
	}
}

type readerFunc func([]byte) (int, error)

func (f readerFunc) Read(p []byte) (int, error) { return f(p) }

// A program that ends while the line is slow, as on a full disk, leaves somebody
// who still reads the blob for it.
func TestImageFullDisk(t *testing.T) {
	w := steptest.New(t)
	line := slowLine{w.Upstream, make(chan struct{}), make(chan struct{})}
	w.Host.Upstream = line
	read := make(chan error, 1)
	w.Host.Exec = execFunc(func(stdin io.Reader) ([]byte, error) {
		go func() {
			_, err := io.Copy(io.Discard, stdin)
			read <- err
		}()
		<-line.stopped
		return nil, steptest.ExitError(1)
	})
	s := step.Image{Ref: "pause:3.10", Blob: w.Upstream.AddBlob("pause:3.10\n" + noise(400_000))}
	if err := s.Do(t.Context(), w.Host); err == nil {
		t.Error("imported")
	}
	close(line.more)
	if err := <-read; err != nil {
		t.Errorf("the reader got %v", err)
	}
}

// What is staged is not fetched again, unless it is damaged.
func TestStagedBlobsAreUsed(t *testing.T) {
	w := steptest.New(t)
	blob := w.Upstream.AddBlob("the new one")
	apply(t, w, step.Staged{Blob: blob})
	w.Upstream.Fail = errors.New("the connection is gone")
	s := step.Install{Path: program, Mode: 0o755, Blob: blob}
	apply(t, w, s)
	if got := w.Read(program); got != "the new one" {
		t.Errorf("got %q", got)
	}
	w.Remove(program)
	w.Write(stagedFile(w), 0o600, "other")
	if err := s.Do(t.Context(), w.Host); !errors.Is(err, w.Upstream.Fail) {
		t.Errorf("a damaged blob: %v", err)
	}
}

func TestImportEndsThePullsOfItsImage(t *testing.T) {
	for pulled, restarts := range map[string]int{"docker.io/shop/db:latest": 1, "shop/db": 1, "db:2": 0, "op/db": 0} {
		w := steptest.New(t)
		w.Write("/opt/muster/bin/ctr", 0o755, "ELF")
		w.Write("/etc/systemd/system/containerd.service", 0o644, "")
		w.Write("/var/lib/kubelet/image_manager/pulling/sha256-1", 0o600, `{"kind":"ImagePullIntent","image":"`+pulled+`"}`)
		s := step.Image{Ref: "docker.io/shop/db:latest", Blob: w.Upstream.AddBlob("docker.io/shop/db:latest\nlayers")}
		if err := s.Do(t.Context(), w.Host); err != nil || w.Units.Restarts["containerd.service"] != restarts {
			t.Errorf("during a pull of %s: %v, restarts %v", pulled, err, w.Units.Restarts)
		}
	}
}
