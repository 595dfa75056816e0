// SPDX-License-Identifier: Apache-2.0

//go:build apiserver

package apiserver

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"net/http/httptest"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/muster-project/muster/internal/daemon/volumes/protocol"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/poll"
	"github.com/muster-project/muster/internal/volumes"
)

// writeFiles writes every nth of some files with random bytes, a thousand to a directory. It returns once they count as not being written.
func (s *site) writeFiles(dir string, count, size, nth int) {
	data := make([]byte, size)
	for i := 0; i < count; i += nth {
		_, _ = rand.Read(data) // it never fails
		below := filepath.Join(dir, strconv.Itoa(i/1000))
		s.must(errors.Join(os.MkdirAll(below, 0o700), os.WriteFile(filepath.Join(below, strconv.Itoa(i)), data, 0o600)))
	}
	syscall.Sync()
	time.Sleep(2 * time.Second)
}

// byHand returns a function that runs restic with a repository of its own on node b.
func (s *site) byHand() func(args ...string) {
	as := s.controller.As
	keeper := protocol.NewClient(protocol.Identity{CA: as.CA, Cert: as.Cert, Key: as.Key}, "b", netip.AddrPortFrom(netip.MustParseAddr("127.0.0.2"), s.controller.Port))
	token, err := protocol.Grant.Call(s.Context(), keeper, protocol.Access{Repository: "by-hand", Rights: protocol.Delete})
	s.must(err)
	relay := httptest.NewServer(keeper.Relay(token))
	s.Cleanup(relay.Close)
	return func(args ...string) {
		cmd := exec.CommandContext(s.Context(), server.Restic(), args...)
		cmd.Env = []string{"RESTIC_REPOSITORY=rest:" + relay.URL + "/", "RESTIC_PASSWORD=password", "RESTIC_CACHE_DIR=" + s.path("cache")}
		if out, err := cmd.CombinedOutput(); err != nil {
			s.Fatalf("%v: %s", err, out)
		}
	}
}

// BenchmarkVolumes times whole tasks, from their submission, beside restic by hand to the same keeper. It reports the
// medians of its rounds, in which the sides take turns at being first. Each round has new repositories, as restic
// calibrates the cost of a password by a single measurement.
func BenchmarkVolumes(b *testing.B) {
	for _, size := range [][2]int{{100, 1 << 20}, {100, 10 << 20}, {100_000, 1 << 10}, {1_000_000, 1 << 10}} {
		b.Run(fmt.Sprintf("%d files of %d KiB", size[0], size[1]>>10), func(b *testing.B) {
			times := &volumeTimes{ours: map[string][]float64{}, ratios: map[string][]float64{}}
			for b.Loop() {
				times.round(b, size[0], size[1])
			}
			for what := range times.ours {
				b.ReportMetric(median(times.ours[what]), what+"-s")
				b.Logf("%s: seconds %.2f, ratios %.2f", what, times.ours[what], times.ratios[what])
			}
			for what := range times.ratios {
				b.ReportMetric(median(times.ratios[what]), what+"-ratio")
			}
			var own, children syscall.Rusage
			if err := errors.Join(syscall.Getrusage(syscall.RUSAGE_SELF, &own), syscall.Getrusage(syscall.RUSAGE_CHILDREN, &children)); err != nil {
				b.Fatal(err)
			}
			b.ReportMetric(float64(own.Maxrss)/1e3, "service-MB")
			b.ReportMetric(float64(children.Maxrss)/1e3, "restic-MB")
		})
	}
}

func median(values []float64) float64 { return slices.Sorted(slices.Values(values))[len(values)/2] }

// volumeTimes has a value of each round, by the kind of task.
type volumeTimes struct {
	rounds       int
	ours, ratios map[string][]float64
}

// roundOf is a benchmark whose cleanups run at the end of a round.
type roundOf struct {
	*testing.B
	cleanups []func()
}

func (r *roundOf) Cleanup(do func()) { r.cleanups = append(r.cleanups, do) }

func (r *roundOf) TempDir() string {
	dir := r.B.TempDir()
	r.Cleanup(func() { _ = os.RemoveAll(dir) }) // the benchmark reports what is left
	return dir
}

func (v *volumeTimes) round(b *testing.B, files, size int) {
	r := &roundOf{B: b}
	defer func() {
		for _, do := range slices.Backward(r.cleanups) {
			do()
		}
	}()
	v.rounds++
	compare := func(what string, ours, theirs func()) {
		var peer float64
		switch {
		case files >= 1_000_000: // which is compared with a tenth of it
			v.ours[what] = append(v.ours[what], seconds(ours))
			return
		case v.rounds%2 == 0:
			peer = seconds(theirs)
		}
		own := seconds(ours)
		if peer == 0 {
			peer = seconds(theirs)
		}
		v.ours[what], v.ratios[what] = append(v.ours[what], own), append(v.ratios[what], own/peer)
	}
	s := newSite(r, fmt.Sprint("bench-", time.Now().Unix()))
	restic := s.byHand()
	dir := s.addVolume()
	server.Kubectl(b, "", "annotate", "-n", s.name, "pvc/data", volumes.Every+"=never")
	s.start() // only now, or the first backup would begin while the files are written
	wake := func() { s.must(s.run(volumes.Task{Kind: volumes.HandOver, Node: "none"})) }
	wake()
	s.writeFiles(dir, files, size, 1)
	compare("first", func() {
		path := kube.Object(kube.Claims, s.name, "data")
		s.must(s.store.Send(b.Context(), kube.PatchOf(path, kube.PatchMeta{Annotations: map[string]*string{volumes.Every: nil}})))
		wake()
		s.must(poll.Until(b.Context(), func(context.Context) (bool, error) { return len(s.volume().Record.Backups) > 0, nil }))
	}, func() {
		restic("init")
		restic("backup", dir)
	})
	s.writeFiles(dir, files, size, 100)
	compare("next", func() { s.must(s.run(volumes.Task{Kind: volumes.BackUp})) }, func() { restic("backup", dir) })
	task := s.restoreTask()
	compare("restore", func() { s.must(s.run(task)) }, func() {
		restic("restore", "latest", "--target", s.path("restored"))
		syscall.Sync()
	})
}

func seconds(do func()) float64 {
	begun := time.Now()
	do()
	return time.Since(begun).Seconds()
}
