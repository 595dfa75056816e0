// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/muster-project/muster/internal/text/screen/screentest"
)

// windowKey is the key of a script's window among its values.
type windowKey struct{}

// window is a terminal with a program in it.
type window struct {
	*screentest.Terminal
	program *exec.Cmd
	ended   chan error
}

func windowOf(ts *testscript.TestScript) *window { return ts.Value(windowKey{}).(*window) }

// window WIDTH HEIGHT ARGS... runs muster in a terminal of its own.
func (w world) window(ts *testscript.TestScript, _ bool, args []string) {
	v := windowOf(ts)
	v.Terminal = screentest.New(w.t, number(ts, args[0]), number(ts, args[1]))
	self, err := os.Executable()
	ts.Check(err)
	v.program = &exec.Cmd{
		Path: self, Args: append([]string{"muster"}, args[2:]...), Dir: ts.Getenv("WORK"),
		Stdin: v.TTY, Stdout: v.TTY, Stderr: v.TTY,
		SysProcAttr: &syscall.SysProcAttr{Setsid: true, Setctty: true},
	}
	for _, name := range []string{"HOME", "PATH", "MUSTER_BUNDLE", "XDG_CACHE_HOME", "TMPDIR"} {
		v.program.Env = append(v.program.Env, name+"="+ts.Getenv(name))
	}
	v.program.Env = append(v.program.Env, "TERM=xterm-256color")
	ts.Check(v.program.Start())
	v.ended = make(chan error, 1)
	go func() { v.ended <- v.program.Wait() }()
	ts.Defer(func() { _ = v.program.Process.Kill() })
}

func number(ts *testscript.TestScript, text string) int {
	n, err := strconv.Atoi(text)
	ts.Check(err)
	return n
}

// shows REGEXP waits until one line of the screen matches, and not two: what is
// drawn again has to be drawn in place.
func shows(ts *testscript.TestScript, neg bool, args []string) {
	line := regexp.MustCompile("(?m)" + args[0])
	w := windowOf(ts)
	if neg {
		if s := w.Screen(); line.MatchString(s) {
			ts.Fatalf("the screen shows %s:\n%s", args[0], s)
		}
		return
	}
	// The screen may be seen in the middle of a change.
	s, shown := w.WaitFor(func(s string) bool { return len(line.FindAllString(s, -1)) == 1 })
	if !shown {
		ts.Fatalf("the screen shows %s %d times:\n%s", args[0], len(line.FindAllString(s, -1)), s)
	}
}

// press KEYS types; ^C is Ctrl-C, and ^M is Enter.
func press(ts *testscript.TestScript, _ bool, args []string) {
	windowOf(ts).Press(strings.NewReplacer("^C", "\x03", "^M", "\r").Replace(args[0]))
}

// resize WIDTH HEIGHT changes the window.
func resize(ts *testscript.TestScript, _ bool, args []string) {
	windowOf(ts).Resize(number(ts, args[0]), number(ts, args[1]))
}

// ends CODE waits for the program's end.
func ends(ts *testscript.TestScript, _ bool, args []string) {
	w := windowOf(ts)
	select {
	case err := <-w.ended:
		var exit *exec.ExitError
		if err != nil && !errors.As(err, &exit) {
			ts.Fatalf("%v", err)
		}
	case <-time.After(time.Minute):
		ts.Fatalf("%s has not ended:\n%s", filepath.Base(w.program.Path), w.Screen())
	}
	if got := w.program.ProcessState.ExitCode(); got != number(ts, args[0]) {
		ts.Fatalf("exit code %d, want %s:\n%s", got, args[0], w.Screen())
	}
}
