// SPDX-License-Identifier: Apache-2.0

package tree_test

import (
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"testing"
	"time"

	"github.com/muster-project/muster/internal/poll"
	"github.com/muster-project/muster/internal/volumes/tree"
)

// BenchmarkPause times the last pass of a backup, for which pods are frozen. A writer changes pages all over the files of
// a database until then. $TMPDIR selects the file system.
func BenchmarkPause(b *testing.B) {
	for _, c := range []struct{ gibibytes, files int }{{1, 0}, {4, 0}, {0, 100_000}} {
		b.Run(fmt.Sprintf("%d GiB and %d small files", c.gibibytes, c.files), func(b *testing.B) {
			from := b.TempDir()
			var tables []*os.File
			for i := range 8 * c.gibibytes {
				f, err := os.Create(fmt.Sprint(from, "/table-", i))
				must(b, err)
				defer f.Close()
				_, err = io.CopyN(f, rand.NewChaCha8([32]byte{byte(i)}), 128<<20)
				must(b, err)
				tables = append(tables, f)
			}
			for i := range c.files {
				must(b, errors.Join(os.MkdirAll(fmt.Sprint(from, "/", i/1000), 0o700), os.WriteFile(fmt.Sprint(from, "/", i/1000, "/", i), []byte("text"), 0o600)))
			}
			time.Sleep(2 * time.Second)
			for b.Loop() {
				b.StopTimer()
				s := tree.NewSource(from)
				stage, err := tree.NewReceiver(b.TempDir(), unlimited)
				must(b, errors.Join(err, s.Scan(b.Context())))
				stop := poll.Every(time.Millisecond, func() {
					for _, f := range tables {
						_, _ = f.WriteAt([]byte(time.Now().String()), rand.Int64N(128<<20-100)) // a full disk fails the passes, too
					}
				})
				for range 3 {
					_, err := s.Send(b.Context(), stage, false)
					must(b, err)
				}
				stop()
				b.StartTimer()
				_, err = s.Send(b.Context(), stage, true)
				must(b, err)
				stage.Close()
			}
		})
	}
}
