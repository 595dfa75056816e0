// SPDX-License-Identifier: Apache-2.0

package templates

import (
	"bytes"
	"embed"
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"sync"
	"text/template"
	"unicode"
	"unicode/utf8"
)

//go:embed files/*.tmpl
var files embed.FS

// parsed returns all templates. A plan for a thousand hosts renders each a thousand times.
var parsed = sync.OnceValues(func() (*template.Template, error) {
	return template.New("").Option("missingkey=error").Funcs(template.FuncMap{"quote": quote, "arg": systemdArg, "word": systemdWord}).ParseFS(files, "files/*.tmpl")
})

// render executes one embedded template. in must be a struct, as text/template then
// returns an error for unknown fields.
func render[T any](name string, in T) ([]byte, error) {
	t, err := parsed()
	if err != nil {
		return nil, fmt.Errorf("parse template %s: %w", name, err)
	}
	var out bytes.Buffer
	if err := t.ExecuteTemplate(&out, name, in); err != nil {
		return nil, fmt.Errorf("render %s: %w", name, err)
	}
	return out.Bytes(), nil
}

// quote returns s as a double-quoted string that is valid in both YAML and TOML, with
// escapes that both have. It escapes everything that is not printable ASCII, as YAML
// folds some Unicode line breaks and refuses other characters.
func quote(s string) (string, error) {
	if !utf8.ValidString(s) {
		return "", fmt.Errorf("value %q: not UTF-8", s)
	}
	var b strings.Builder
	b.WriteByte('"')
	for _, r := range s {
		switch {
		case r == '"' || r == '\\':
			b.WriteByte('\\')
			b.WriteRune(r)
		case ' ' <= r && r <= '~':
			b.WriteRune(r)
		case r <= 0xffff:
			fmt.Fprintf(&b, `\u%04x`, r)
		default:
			fmt.Fprintf(&b, `\U%08x`, r)
		}
	}
	b.WriteByte('"')
	return b.String(), nil
}

// systemdArg quotes one argument of an Exec line, in which quotes, backslashes, $
// (variables) and % (specifiers) have a special meaning (systemd.service(5), COMMAND
// LINES).
func systemdArg(s string) (string, error) { return systemdWord(strings.ReplaceAll(s, "$", "$$")) }

// systemdWord quotes one word of another setting, in which $ has no special meaning.
func systemdWord(s string) (string, error) {
	if !utf8.ValidString(s) || strings.ContainsFunc(s, unicode.IsControl) {
		return "", fmt.Errorf("argument %q: unit files cannot contain control characters, such as line breaks, and invalid UTF-8", s)
	}
	s = strings.ReplaceAll(s, "%", "%%")
	if s != "" && !strings.ContainsAny(s, " \"'\\;") {
		return s, nil
	}
	return `"` + strings.NewReplacer(`\`, `\\`, `"`, `\"`).Replace(s) + `"`, nil
}

func joinStringers[T fmt.Stringer](items []T) string {
	out := make([]string, len(items))
	for i, item := range items {
		out[i] = item.String()
	}
	return strings.Join(out, ",")
}

// need collects the errors of an input, so that all are reported together.
type need struct {
	what string
	errs []error
}

func (n *need) str(field, value string) *need {
	if value == "" {
		n.errs = append(n.errs, fmt.Errorf("%s is empty", field))
	}
	return n
}

func (n *need) addr(field string, value netip.Addr) *need {
	if !value.IsValid() {
		n.errs = append(n.errs, fmt.Errorf("%s is not an address", field))
	}
	return n
}

func (n *need) some(field string, length int) *need {
	if length == 0 {
		n.errs = append(n.errs, fmt.Errorf("%s is empty", field))
	}
	return n
}

func (n *need) err() error {
	if err := errors.Join(n.errs...); err != nil {
		return fmt.Errorf("render %s: %w", n.what, err)
	}
	return nil
}
