// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"io"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/muster-project/muster/remote"
	"github.com/muster-project/muster/remote/ssh"
)

// pastTerminal has printed something, and has ended.
type pastTerminal struct {
	remote.Terminal
	output io.Reader
	ended  error
}

func (p pastTerminal) Read(b []byte) (int, error) { return p.output.Read(b) }
func (p pastTerminal) Close() error               { return nil }
func (p pastTerminal) Wait() error                { return p.ended }

func TestShellIsHungUpUnlessItHasEnded(t *testing.T) {
	for _, c := range []struct {
		output string
		ended  error
		want   string
	}{
		{"a warning\r\nThe shell is process 17.\r\n" + strings.Repeat("#", 5000), ssh.ErrClosed, "17"},
		{"The shell is process 17.", nil, ""},
		{"The shell is process 17.", &remote.ExitError{Code: 3}, ""},
		{"The shell is process 1.", ssh.ErrClosed, ""},
		{"The shell is process 17; reboot.", ssh.ErrClosed, ""},
	} {
		got := ""
		s := &shell{Terminal: pastTerminal{output: iotest.OneByteReader(strings.NewReader(c.output)), ended: c.ended}, hangUp: func(process string) error {
			got = process
			return nil
		}}
		if out, _ := io.ReadAll(s); s.Close() != nil || string(out) != c.output || got != c.want {
			t.Errorf("%.40q, %v: hangs up %q, want %q", c.output, c.ended, got, c.want)
		}
	}
}
