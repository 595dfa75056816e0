// SPDX-License-Identifier: Apache-2.0

package screen_test

import (
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/muster-project/muster/internal/text/screen"
	"github.com/muster-project/muster/internal/text/screen/screentest"
)

// counter is a view whose lines change whenever they are asked for.
func counter(lines int) (screen.View, *atomic.Int64) {
	var asked atomic.Int64
	return func(int, int) []string {
		n := asked.Add(1)
		all := make([]string, lines)
		for i := range all {
			all[i] = fmt.Sprintf("host-%d at %d %s", i, n, strings.Repeat("x", 300))
		}
		return all
	}, &asked
}

func waitFor(t *testing.T, w *screentest.Terminal, what string, ok func(screen string) bool) string {
	t.Helper()
	shown, done := w.WaitFor(ok)
	if !done {
		t.Fatalf("the screen never showed %s:\n%s", what, shown)
	}
	return shown
}

func count(screen, word string) int { return strings.Count(screen, word) }

// A view is on the screen once, however often it is drawn, and the text above
// it once too.
func TestViewStaysInPlace(t *testing.T) {
	for _, size := range [][2]int{{80, 24}, {200, 60}, {81, 10}} {
		t.Run(fmt.Sprint(size), func(t *testing.T) {
			window := screentest.New(t, size[0], size[1])
			w := screen.New(window.TTY)
			view, asked := counter(3)
			stop := w.Show(view)
			for i := range 40 {
				fmt.Fprintf(w, "text %d.\n", i)
			}
			shown := waitFor(t, window, "the last text", func(s string) bool {
				return count(s, "text 39.") == 1 && count(s, "host-2") == 1
			})
			if count(shown, "host-0") != 1 || count(shown, "text 38.") != 1 || asked.Load() < 40 {
				t.Errorf("drawn %d times:\n%s", asked.Load(), shown)
			}
			stop()
			shown = waitFor(t, window, "the text alone", func(s string) bool { return count(s, "host-") == 0 })
			if !strings.HasSuffix(shown, "text 39.\n") {
				t.Errorf("the view has left something:\n%s", shown)
			}
		})
	}
}

func TestViewSurvivesResize(t *testing.T) {
	window := screentest.New(t, 200, 60)
	w := screen.New(window.TTY)
	view, asked := counter(3)
	defer w.Show(view)()
	fmt.Fprintln(w, "text that stays")
	for _, size := range [][2]int{{80, 60}, {120, 24}, {80, 24}, {200, 60}} {
		window.Resize(size[0], size[1])
		from := asked.Load() + 2
		shown := waitFor(t, window, "the view after the change", func(s string) bool {
			return asked.Load() >= from && count(s, "host-2") == 1
		})
		if count(shown, "host-0") != 1 || count(shown, "text that stays") != 1 {
			t.Errorf("at %v:\n%s", size, shown)
		}
	}
}

// Keys that a person presses meanwhile leave no copies of the view.
func TestViewAndKeys(t *testing.T) {
	window := screentest.New(t, 80, 24)
	w := screen.New(window.TTY)
	view, asked := counter(3)
	defer w.Show(view)()
	for range 3 {
		from := asked.Load() + 2
		window.Press("\n")
		shown := waitFor(t, window, "the view", func(s string) bool { return asked.Load() >= from && count(s, "host-2") == 1 })
		if count(shown, "host-0") != 1 {
			t.Errorf("got\n%s", shown)
		}
	}
}

// Two views of hosts with text that would move the cursor.
func TestViewIsPlain(t *testing.T) {
	window := screentest.New(t, 80, 24)
	w := screen.New(window.TTY)
	defer w.Show(func(int, int) []string { return []string{"w-1\x1b[2J\x1b[H", "世界" + strings.Repeat("界", 60)} })()
	fmt.Fprint(w, "evidence: \x1b]0;title\a\x1b[31mred\x1b[0m \x9b2J\r\n")
	shown := waitFor(t, window, "both lines", func(s string) bool { return count(s, "世界") == 1 })
	want := "evidence: \\u001b]0;title\\u0007red \\x9b2J\n\nw-1\\u001b[2J\\u001b[H\n世界"
	if !strings.HasPrefix(shown, want) {
		t.Errorf("got\n%s\nwant\n%s", shown, want)
	}
}

// Where no lines can change there is no view.
func TestCanView(t *testing.T) {
	window := screentest.New(t, 80, 24)
	for _, tt := range []struct {
		term, ci string
		want     bool
	}{{"xterm-256color", "", true}, {"linux", "false", true}, {"dumb", "", false}, {"", "", false}, {"xterm", "true", false}} {
		t.Setenv("TERM", tt.term)
		t.Setenv("CI", tt.ci)
		if got := screen.New(window.TTY).CanView(); got != tt.want {
			t.Errorf("TERM=%q CI=%q: %v", tt.term, tt.ci, got)
		}
		if screen.New(&strings.Builder{}).CanView() {
			t.Error("a view on what is no terminal")
		}
	}
}
