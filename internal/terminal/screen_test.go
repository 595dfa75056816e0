// SPDX-License-Identifier: Apache-2.0

package terminal

import (
	"fmt"
	"io"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"

	"github.com/muster-project/muster/remote"
)

func TestFrame(t *testing.T) {
	s := newScreen(remote.Size{Columns: 20, Rows: 2})
	fmt.Fprint(s, "first\r\n\x1b[1;31mred\x1b[0m <b>\x1b[7;38;2;1;2;3mx\x1b[0m\r\n世\x1b[2000000000b")
	want := Frame{Scrolled: []Line{{{Text: "first"}}}, Screen: []Line{
		{{"red", Style{Colour: "var(--ansi1)", Class: " bold"}}, {Text: " <b>"}, {"x", Style{Background: "#010203", Class: " reverse"}}},
		{{"世", Style{Class: " w2"}}, {" ", Style{Class: " cursor"}}},
	}}
	if got := s.frame(); !reflect.DeepEqual(got, want) {
		t.Errorf("got  %#v\nwant %#v", got, want)
	}
	if again := s.frame().Scrolled; again != nil {
		t.Errorf("sent twice: %v", again)
	}
}

func TestSmallerScreenKeepsThePrompt(t *testing.T) {
	s := newScreen(remote.Size{Columns: 20, Rows: 4})
	fmt.Fprint(s, "1\r\n2\r\n3\r\n$")
	s.input(Input{Columns: 20, Rows: 2})
	if f := s.frame(); fmt.Sprint(f.Scrolled, f.Screen) != "[1 2] [3 $ ]" {
		t.Error(f)
	}
}

func TestKeys(t *testing.T) {
	for _, c := range []struct {
		mode string
		in   Input
		want string
	}{
		{"", Input{Key: "ArrowUp"}, "\x1b[A"},
		{"\x1b[?1h", Input{Key: "ArrowUp"}, "\x1bOA"},
		{"", Input{Key: "ArrowLeft", Ctrl: true}, "\x1b[1;5D"},
		{"", Input{Key: "d", Ctrl: true}, "\x04"},
		{"", Input{Key: "B", Alt: true, Shift: true}, "\x1bB"},
		{"", Input{Key: "Backspace", Shift: true}, "\x7f"},
		{"", Input{Key: "Shift", Shift: true}, ""},
		{"\x1b[?2004h", Input{Paste: "a\n\x1b[201~b"}, "\x1b[200~a\r[201~b\x1b[201~"},
	} {
		s := newScreen(remote.Size{Columns: 20, Rows: 2})
		go func() {
			fmt.Fprint(s, c.mode)
			s.input(c.in)
			_ = s.InputPipe().(io.Closer).Close()
		}()
		if got, _ := io.ReadAll(s); string(got) != c.want {
			t.Errorf("%+v: got %q, want %q", c.in, got, c.want)
		}
	}
}

// A program in a pod may print anything.
func TestRandomSequences(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	s := newScreen(remote.Size{Columns: 40, Rows: 12})
	defer s.Close()
	go func() { _, _ = io.Copy(io.Discard, s) }()
	numbers := strings.Split(",0,1,2,6,30,69,1049,9999,99999999999", ",")
	number := func() string { return numbers[random.IntN(len(numbers))] }
	for i := range 20_000 {
		fmt.Fprintf(s, "\x1b[%s%s;%s%c世x\n\x1b%c", []string{"", "?"}[random.IntN(2)], number(), number(), '@'+random.IntN(63), "78DEMH"[random.IntN(6)])
		if i%20 == 0 {
			s.input(Input{Columns: 1 + random.IntN(50), Rows: random.IntN(20)})
			if f := s.frame(); len(f.Screen) != s.Height() {
				t.Fatalf("%d lines of %d", len(f.Screen), s.Height())
			}
		}
	}
}
