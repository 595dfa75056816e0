// SPDX-License-Identifier: Apache-2.0

package screen_test

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/muster-project/muster/internal/text/screen"
)

func TestPlain(t *testing.T) {
	for text, want := range map[string]string{
		"":                                   "",
		"plain\ttext, ünï, 世界 👍\n":           "plain\ttext, ünï, 世界 👍\n",
		"\x1b[31mred\x1b[0m":                 "red",
		"\x1b]0;title\a":                     `\u001b]0;title\u0007`,
		"\x1b[2J\x1b[1;1H":                   `\u001b[2J\u001b[1;1H`,
		"over\rwritten":                      `over\rwritten`,
		"a line\r\nanother\r\n":              "a line\nanother\n",
		"\u009b2J":                           `\u009b2J`,
		"\x9b2J":                             `\x9b2J`,
		"\x7f\x08":                           `\u007f\u0008`,
		"read \u202eme\u202c backwards":      `read \u202eme\u202c backwards`,
		"\x1b[3\x1b[0m1mput together again?": `\u001b[31mput together again?`,
	} {
		if got := screen.Plain(text); got != want {
			t.Errorf("%q: got %q, want %q", text, got, want)
		}
	}
	if got := screen.Line("  two\nlines\t\x1b[K "); got != `two lines \u001b[K` {
		t.Errorf("got %q", got)
	}
}

// What is written in pieces comes out whole.
func TestWritePieces(t *testing.T) {
	text := "世界\r\n\x1b[2Jé\rx\xe4"
	var out strings.Builder
	w := screen.New(&out)
	for i := range len(text) {
		if n, err := w.Write([]byte(text[i : i+1])); n != 1 || err != nil {
			t.Fatal(n, err)
		}
	}
	if err := w.Flush(); err != nil {
		t.Fatal(err)
	}
	if want := "世界\n\\u001b[2Jé\\rx\\xe4"; out.String() != want {
		t.Errorf("got %q, want %q", out.String(), want)
	}
}

// JSON stays JSON and keeps its meaning.
func TestPlainJSON(t *testing.T) {
	value := "\x1b[2J \u009b \x7f \u202e \r\n 世界"
	data, err := json.Marshal(value)
	if err != nil {
		t.Fatal(err)
	}
	var got string
	if err := json.Unmarshal([]byte(screen.Plain(string(data))), &got); err != nil || got != value {
		t.Errorf("got %q, %v", got, err)
	}
}
