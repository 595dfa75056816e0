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
	"strconv"
	"syscall"
	"testing"
	"time"

	"github.com/muster-project/muster/internal/daemon/volumes/protocol"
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

// BenchmarkVolumes times whole tasks, from their submission, beside restic by hand to the same keeper. Run it with -benchtime 1x.
func BenchmarkVolumes(b *testing.B) {
	for i, size := range [][2]int{{100, 1 << 20}, {100, 10 << 20}, {100_000, 1 << 10}, {1_000_000, 1 << 10}} {
		b.Run(fmt.Sprintf("%d files of %d KiB", size[0], size[1]>>10), func(b *testing.B) {
			s := newSite(b, fmt.Sprint("bench-", i, "-", time.Now().Unix()))
			s.start()
			s.must(s.run(volumes.Task{Kind: volumes.HandOver, Node: "none"})) // so that the volume is new to it
			restic := s.byHand()
			dir := s.addVolume()
			server.Kubectl(b, "", "annotate", "-n", s.name, "pvc/data", volumes.Every+"=never")
			compare := func(what string, ours, theirs func()) {
				var took [2]time.Duration
				for i, side := range []func(){ours, theirs} {
					begun := time.Now()
					side()
					took[i] = time.Since(begun)
				}
				b.ReportMetric(took[0].Seconds(), what+"-s")
				b.ReportMetric(took[0].Seconds()/took[1].Seconds(), what+"-ratio")
			}
			s.writeFiles(dir, size[0], size[1], 1)
			server.Kubectl(b, "", "annotate", "-n", s.name, "pvc/data", volumes.Every+"-")
			compare("first", func() {
				s.must(s.run(volumes.Task{Kind: volumes.HandOver, Node: "none"})) // which wakes the schedule
				s.must(poll.Until(b.Context(), func(context.Context) (bool, error) { return len(s.volume().Record.Backups) > 0, nil }))
			}, func() { restic("init"); restic("backup", dir) })
			s.writeFiles(dir, size[0], size[1], 100)
			compare("next", func() { s.backUp() }, func() { restic("backup", dir) })
			compare("restore", func() { s.must(s.run(s.restoreTask())) }, func() { restic("restore", "latest", "--target", s.path("restored")); syscall.Sync() })
			var own, children syscall.Rusage
			s.must(errors.Join(syscall.Getrusage(syscall.RUSAGE_SELF, &own), syscall.Getrusage(syscall.RUSAGE_CHILDREN, &children)))
			b.ReportMetric(float64(own.Maxrss)/1e3, "service-MB")
			b.ReportMetric(float64(children.Maxrss)/1e3, "restic-MB")
		})
	}
}
