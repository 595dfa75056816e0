// SPDX-License-Identifier: Apache-2.0

// Package screentest provides a terminal for tests: a pseudo-terminal with an
// emulator, which returns the screen that a person would see.
package screentest

import (
	"os"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/charmbracelet/x/vt"
	"github.com/creack/pty"
)

// Terminal is a window with a screen.
type Terminal struct {
	// TTY is the end for the program under test.
	TTY *os.File

	t      testing.TB
	master *os.File
	mu     sync.Mutex
	screen *vt.Emulator
	wrote  strings.Builder
}

// New opens a window, which is closed when the test ends.
func New(t testing.TB, width, height int) *Terminal {
	t.Helper()
	master, tty, err := pty.Open()
	if err != nil {
		t.Fatal(err)
	}
	w := &Terminal{TTY: tty, t: t, master: master, screen: vt.NewEmulator(width, height)}
	w.Resize(width, height)
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		w.show()
	}()
	t.Cleanup(func() {
		_ = tty.Close()
		_ = master.Close()
		<-ended
	})
	return w
}

// show copies the programs' output to the screen.
func (w *Terminal) show() {
	buffer := make([]byte, 4096)
	for {
		n, err := w.master.Read(buffer)
		w.mu.Lock()
		w.wrote.Write(buffer[:n])
		_, _ = w.screen.Write(buffer[:n])
		w.mu.Unlock()
		if err != nil {
			return
		}
	}
}

// Resize changes the size of the window.
func (w *Terminal) Resize(width, height int) {
	w.t.Helper()
	w.mu.Lock()
	defer w.mu.Unlock()
	w.screen.Resize(width, height)
	if err := pty.Setsize(w.master, &pty.Winsize{Rows: uint16(height), Cols: uint16(width)}); err != nil {
		w.t.Fatal(err)
	}
}

// Press types keys: "\x03" is Ctrl-C.
func (w *Terminal) Press(keys string) {
	w.t.Helper()
	if _, err := w.master.WriteString(keys); err != nil {
		w.t.Fatal(err)
	}
}

// Screen returns the text in the window, without spaces at the ends of lines and
// without empty lines at the end.
func (w *Terminal) Screen() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	lines := strings.Split(w.screen.String(), "\n")
	for i, line := range lines {
		lines[i] = strings.TrimRight(line, " \r")
	}
	return strings.TrimRight(strings.Join(lines, "\n"), "\n") + "\n"
}

// Wrote returns all bytes that programs have written.
func (w *Terminal) Wrote() string {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.wrote.String()
}

// WaitFor waits until ok accepts the screen, for a minute at most, and returns
// the screen.
func (w *Terminal) WaitFor(ok func(screen string) bool) (screen string, shown bool) {
	tick := time.NewTicker(20 * time.Millisecond)
	defer tick.Stop()
	for deadline := time.Now().Add(time.Minute); time.Now().Before(deadline); <-tick.C {
		if screen = w.Screen(); ok(screen) {
			return screen, true
		}
	}
	return screen, false
}
