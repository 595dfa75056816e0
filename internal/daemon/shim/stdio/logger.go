// SPDX-License-Identifier: Apache-2.0

package stdio

import (
	"fmt"
	"maps"
	"net/url"
	"os"
	"slices"

	"golang.org/x/sys/unix"
)

// Logger is a program that receives the output of a process, as defined by
// containerd's package core/runtime/v2/logging: it reads standard output from
// file 3 and standard error from file 4, and reports on file 5 that it is ready.
type Logger struct {
	Args []string
	// Files are its standard files, then 3 and 4.
	Files []*os.File
	// WritesReady reports whether it writes a byte when it is ready. The older
	// kind only closes the file, as does a program that ends.
	WritesReady bool

	// Inputs are the other ends of 3 and 4. Only the process may have them: when
	// it has closed them, the logging program reads the end.
	Inputs [2]*os.File
}

// NewLogger prepares the program that a URI of the scheme binary or binary-v2
// names. It returns nil for any other output.
func NewLogger(stdout string) (*Logger, error) {
	u, err := url.Parse(stdout)
	if err != nil {
		return nil, fmt.Errorf("output %q: %w", stdout, err)
	}
	if u.Scheme != "binary" && u.Scheme != "binary-v2" {
		return nil, nil
	}
	l := &Logger{Args: []string{u.Path}, WritesReady: u.Scheme == "binary-v2"}
	query := u.Query()
	for _, key := range slices.Sorted(maps.Keys(query)) {
		l.Args = append(l.Args, key, query.Get(key))
	}
	for range 3 {
		null, err := os.OpenFile(os.DevNull, os.O_RDWR, 0)
		if err != nil {
			l.Close()
			return nil, err
		}
		l.Files = append(l.Files, null)
	}
	for i := range l.Inputs {
		var p [2]int
		if err := unix.Pipe2(p[:], unix.O_CLOEXEC); err != nil {
			l.Close()
			return nil, fmt.Errorf("create a pipe for the logging program: %w", err)
		}
		l.Files = append(l.Files, os.NewFile(uintptr(p[0]), "pipe"))
		l.Inputs[i] = os.NewFile(uintptr(p[1]), "pipe")
	}
	return l, nil
}

// takeInput returns the end of the pipe for standard output (0) or error (1).
func (l *Logger) takeInput(i int) *os.File {
	f := l.Inputs[i]
	l.Inputs[i] = nil
	return f
}

// Close closes the inputs that were not taken, and Files unless they were passed
// to the program.
func (l *Logger) Close() {
	for _, f := range append(l.Files, l.Inputs[:]...) {
		if f != nil {
			f.Close()
		}
	}
}
