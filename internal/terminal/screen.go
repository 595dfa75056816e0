// SPDX-License-Identifier: Apache-2.0

package terminal

import (
	"fmt"
	"image/color"
	"slices"
	"strings"
	"unicode/utf8"

	uv "github.com/charmbracelet/ultraviolet"
	"github.com/charmbracelet/x/ansi"
	"github.com/charmbracelet/x/vt"

	"github.com/muster-project/muster/remote"
)

// Line is a line of the screen.
type Line []Span

// Span is text with one appearance.
type Span struct {
	Text string `json:"text"`
	Style
}

// Style is the appearance of text. Colours are values of CSS; empty is the terminal's own.
type Style struct {
	Colour     string `json:"colour,omitempty"`
	Background string `json:"background,omitempty"`
	Class      string `json:"class,omitempty"` // of the page's style sheet
}

func (l Line) String() string {
	var text strings.Builder
	for _, s := range l {
		text.WriteString(s.Text)
	}
	return text.String()
}

func (in Input) size() remote.Size {
	return remote.Size{Columns: min(max(in.Columns, 10), 500), Rows: min(max(in.Rows, 2), 200)}
}

// screen is an emulated terminal. Its Read returns what the command has to receive.
type screen struct{ *vt.Emulator }

const (
	// mostScrolled is how many lines that have left the screen a frame has.
	mostScrolled = 2000
	// mostRepeats limits the numbers in control sequences: the emulator would repeat a character a billion times.
	mostRepeats = 9999
)

func newScreen(size remote.Size) *screen {
	s := &screen{vt.NewEmulator(size.Columns, size.Rows)}
	s.SetScrollbackSize(mostScrolled)
	for final := int('@'); final <= '~'; final++ {
		s.RegisterCsiHandler(final, func(params ansi.Params) (ignore bool) {
			return slices.ContainsFunc(params, func(p ansi.Param) bool { return p.Param(0) > mostRepeats })
		})
	}
	return s
}

// input passes a message of the browser on.
func (s *screen) input(in Input) {
	switch {
	case in.Columns > 0:
		size := in.size()
		if hidden := s.CursorPosition().Y + 1 - size.Rows; hidden > 0 && !s.IsAltScreen() {
			_, _ = s.WriteString(ansi.ScrollUp(hidden)) // Resize would cut the prompt off
		}
		s.Resize(size.Columns, size.Rows)
	case in.Paste != "":
		s.Paste(strings.NewReplacer("\r\n", "\r", "\n", "\r", "\x1b", "").Replace(in.Paste)) // an escape could end the paste
	case in.Text != "":
		s.SendText(in.Text)
	default:
		if key, ok := in.key(); ok {
			s.SendKey(key)
		}
	}
}

func (in Input) key() (key vt.KeyPressEvent, ok bool) {
	key.Code, ok = map[string]rune{
		"Enter": vt.KeyEnter, "Tab": vt.KeyTab, "Backspace": vt.KeyBackspace, "Escape": vt.KeyEscape, "Insert": vt.KeyInsert, "Delete": vt.KeyDelete,
		"ArrowUp": vt.KeyUp, "ArrowDown": vt.KeyDown, "ArrowLeft": vt.KeyLeft, "ArrowRight": vt.KeyRight,
		"Home": vt.KeyHome, "End": vt.KeyEnd, "PageUp": vt.KeyPgUp, "PageDown": vt.KeyPgDown,
		"F1": vt.KeyF1, "F2": vt.KeyF2, "F3": vt.KeyF3, "F4": vt.KeyF4, "F5": vt.KeyF5, "F6": vt.KeyF6,
		"F7": vt.KeyF7, "F8": vt.KeyF8, "F9": vt.KeyF9, "F10": vt.KeyF10, "F11": vt.KeyF11, "F12": vt.KeyF12,
	}[in.Key]
	if letters := []rune(in.Key); len(letters) == 1 {
		key.Code, ok, in.Shift = letters[0], true, in.Shift && in.Ctrl // the letter is in upper case already
	}
	for mod, pressed := range map[vt.KeyMod]bool{vt.ModCtrl: in.Ctrl, vt.ModAlt: in.Alt, vt.ModShift: in.Shift && in.Key != "Backspace"} {
		if pressed {
			key.Mod |= mod
		}
	}
	return key, ok
}

// frame returns the screen, and the lines that have left it since the last call.
func (s *screen) frame() Frame {
	var f Frame
	for _, cells := range s.Scrollback().Lines() {
		f.Scrolled = append(f.Scrolled, line(cells, -1))
	}
	s.ClearScrollback()
	cells := make(uv.Line, s.Width())
	for y := range s.Height() {
		for x := range cells {
			cells[x] = *s.CellAt(x, y)
		}
		cursor := -1
		if at := s.CursorPosition(); at.Y == y && !s.CursorHidden() {
			cursor = at.X
		}
		f.Screen = append(f.Screen, line(cells, cursor))
	}
	return f
}

// line joins cells of the same appearance. cursor is its column, or -1.
func line(cells uv.Line, cursor int) Line {
	for len(cells) > cursor+1 && cells[len(cells)-1].Equal(&uv.EmptyCell) {
		cells = cells[:len(cells)-1]
	}
	l := Line{}
	for x, c := range cells {
		if c.Width == 0 {
			continue // the second half of a wide character
		}
		style := styleOf(c.Style)
		if x == cursor {
			style.Class += " cursor"
		}
		alone := c.Content != "" && c.Content[0] >= utf8.RuneSelf // its glyph may be of a font with other widths
		if alone {
			style.Class += fmt.Sprint(" w", c.Width)
		}
		if last := len(l) - 1; last >= 0 && l[last].Style == style && !alone {
			l[last].Text += c.Content
		} else {
			l = append(l, Span{c.Content, style})
		}
	}
	return l
}

func styleOf(s uv.Style) Style {
	style := Style{Colour: css(s.Fg), Background: css(s.Bg)}
	if s.Attrs&uv.AttrReverse != 0 {
		style.Colour, style.Background, style.Class = style.Background, style.Colour, " reverse"
	}
	for _, a := range []struct {
		bit   uint8
		class string
	}{{uv.AttrBold, " bold"}, {uv.AttrFaint, " faint"}, {uv.AttrItalic, " italic"}, {uv.AttrConceal, " conceal"}} {
		if s.Attrs&a.bit != 0 {
			style.Class += a.class
		}
	}
	if s.Underline != 0 {
		style.Class += " underline"
	}
	return style
}

// css returns a colour. The first 16 are those of the style sheet, which can be read on its background.
func css(c color.Color) string {
	switch c := c.(type) {
	case nil:
		return ""
	case ansi.BasicColor:
		return fmt.Sprintf("var(--ansi%d)", c)
	}
	r, g, b, _ := c.RGBA()
	return fmt.Sprintf("#%02x%02x%02x", r>>8, g>>8, b>>8)
}
