// SPDX-License-Identifier: Apache-2.0

package stdio

import (
	"flag"
	"io"
	"os"
	"testing"

	"github.com/creack/pty"
)

var terminals = flag.Int("terminals", 1000, "how many terminals TestTerminalLosesNoOutput closes")

// With move instead of drain, about one terminal in ten thousand loses its last bytes on a busy computer.
// To see that reliably, pass -terminals 100000.
func TestTerminalLosesNoOutput(t *testing.T) {
	const writes, size = 20, 1000
	for i := range *terminals {
		terminal, process, err := pty.Open()
		ok(t, err)
		reader, to, err := os.Pipe()
		ok(t, err)
		go func() {
			defer process.Close()
			for range writes {
				process.Write(make([]byte, size)) //nolint:errcheck // the count shows it
			}
		}()
		go func() {
			defer to.Close()
			drain(to, terminal, nil) //nolint:errcheck // a terminal ends with EIO
		}()
		n, err := io.Copy(io.Discard, reader)
		CloseAll([]*os.File{terminal, reader})
		if n != writes*size || err != nil {
			t.Fatalf("terminal %d: got %d of %d bytes: %v", i, n, writes*size, err)
		}
	}
}
