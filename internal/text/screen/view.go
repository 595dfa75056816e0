// SPDX-License-Identifier: Apache-2.0

package screen

import (
	"fmt"
	"io"
	"os"
	"os/signal"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/jedib0t/go-pretty/v6/text"
	"golang.org/x/sys/unix"
	"golang.org/x/term"
)

// View returns the lines to show on a terminal of this size. Longer lines are
// cut.
type View func(width, height int) []string

// widest is the maximum length of a line in a view. When a window becomes
// narrower, some terminals wrap the lines that no longer fit and others cut them,
// and a program cannot find out which. Lines of this length fit windows down to
// 80 columns.
const widest = 79

// every is the interval between updates of a view.
const every = 200 * time.Millisecond

// Show displays a view below all text until stop is called, which removes it.
// CanView must report true.
func (w *Writer) Show(v View) (stop func()) {
	w.mu.Lock()
	w.view = v
	w.mu.Unlock()
	end, ended := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(ended)
		w.refresh(end)
	}()
	return sync.OnceFunc(func() {
		close(end)
		<-ended
		w.mu.Lock()
		defer w.mu.Unlock()
		if !w.terminal.background() {
			_ = w.replace("", nil) // a closed terminal needs no view
		}
		w.view = nil
	})
}

func (w *Writer) refresh(end <-chan struct{}) {
	// On Ctrl-Z the shell writes over the view, which continues below. Without a
	// shell that has job control nothing would resume the program.
	stopped, resumed := make(chan os.Signal, 1), make(chan os.Signal, 1)
	if leader, err := unix.Getsid(0); err == nil && leader != unix.Getpgrp() && !signal.Ignored(syscall.SIGTSTP) {
		signal.Notify(stopped, syscall.SIGTSTP)
		defer signal.Stop(stopped)
	}
	tick := time.NewTicker(every)
	defer tick.Stop()
	for {
		w.mu.Lock()
		_ = w.draw("") // as in Show
		w.mu.Unlock()
		select {
		case <-end:
			return
		case <-stopped:
			w.mu.Lock()
			_ = w.replace("", nil)
			signal.Notify(resumed, syscall.SIGCONT)
			if syscall.Kill(os.Getpid(), syscall.SIGSTOP) == nil {
				<-resumed // other threads stop a moment later
			}
			signal.Stop(resumed)
			w.mu.Unlock()
		case <-tick.C:
		}
	}
}

// draw writes text that stays, and the current view below it.
func (w *Writer) draw(above string) error {
	if w.terminal.background() {
		w.drawn = nil
		_, err := io.WriteString(w.out, above)
		return err
	}
	return w.replace(above, w.lines(w.terminal.size()))
}

// replace writes text and lines over the current lines. It does so even if none
// has changed: a key that was pressed may have moved them.
func (w *Writer) replace(above string, lines []string) error {
	width, _ := w.terminal.size()
	up := rows(w.drawn, width)
	w.drawn = lines
	_, err := io.WriteString(w.out, frame(up, above, lines)) // one write: nothing flickers
	return err
}

// lines returns those of the view below an empty one. Pressing Enter moves the
// view down by a line; then the empty one is left behind.
func (w *Writer) lines(width, height int) []string {
	width = max(min(width-1, widest), 1)
	lines := w.view(width, height)
	if len(lines) == 0 {
		return nil
	}
	lines = append([]string{""}, lines...)
	lines = lines[:max(min(len(lines), height-1), 0)] // the cursor stands below
	for i, line := range lines {
		lines[i] = text.Trim(Plain(line), width)
	}
	return lines
}

// rows returns how many rows of the window the lines take. They may have been
// written when it was wider: most terminals wrap them.
func rows(lines []string, width int) int {
	n := 0
	for _, line := range lines {
		n += max((text.StringWidth(line)+width-1)/width, 1)
	}
	return n
}

// frame replaces the rows above the cursor. New lines overwrite the old ones
// before the rest is erased, so that nothing flickers.
func frame(up int, above string, lines []string) string {
	var b strings.Builder
	b.WriteString("\r")
	if up > 0 {
		fmt.Fprintf(&b, "\x1b[%dA", up)
	}
	if above != "" {
		b.WriteString("\x1b[J" + above)
	}
	for _, line := range lines {
		b.WriteString(line + "\x1b[K\n")
	}
	b.WriteString("\x1b[J")
	return b.String()
}

// terminal is what a view is drawn on.
type terminal interface {
	// size returns the current size of the window.
	size() (width, height int)
	// background reports whether the program runs in the background of its shell.
	background() bool
}

// tty is a terminal of the operating system.
type tty int

func (t tty) size() (width, height int) {
	width, height, err := term.GetSize(int(t))
	if err != nil || width <= 0 || height <= 0 {
		return 80, 24
	}
	return width, height
}

func (t tty) background() bool {
	group, err := unix.IoctlGetInt(int(t), unix.TIOCGPGRP)
	return err == nil && group != unix.Getpgrp()
}
