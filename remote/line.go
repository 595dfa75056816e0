// SPDX-License-Identifier: Apache-2.0

package remote

import (
	"bytes"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"strings"
)

// Begins marks the start of a command's output. Login shells print the output of
// their start-up files, and OpenSSH does not separate it from the command's.
const Begins = "muster.begins."

// A shell that prints the command line, as in a trap, must not print Begins.
const (
	begin = `printf %s.%s. muster begins; `
	// plain runs the words that follow it.
	plain = `/bin/sh -c '` + begin + `exec "$0" "$@"' `
	// coded runs a command line that follows it as one word in base64.
	coded = `/bin/sh -c '` + begin + `eval "exec $(echo "$0" | base64 -d)"' `
)

// Line returns the command line for a user's login shell that writes Begins and
// then runs argv. The words of prefix, such as sudo's, precede the shell that
// does so. csh and fish read quoted text differently from a POSIX shell, so text
// that they could misread is sent in base64.
func Line(prefix, argv []string) (string, error) {
	words, err := Quote(argv)
	if err != nil {
		return "", err
	}
	before := "exec "
	if len(prefix) > 0 {
		p, err := Quote(prefix)
		if err != nil {
			return "", err
		}
		before += p + " "
	}
	if strings.ContainsFunc(words, misread) {
		return before + coded + quote(base64.StdEncoding.EncodeToString([]byte(words))), nil
	}
	return before + plain + words, nil
}

// BeginsOnStderr returns words for the end of Line's prefix that write Begins to the
// standard error too.
func BeginsOnStderr() []string {
	return []string{"/bin/sh", "-c", `printf %s.%s. muster begins >&2; exec "$0" "$@"`}
}

// misread reports whether login shells differ in how they read a quoted rune.
func misread(c rune) bool { return c < ' ' || c > '~' || c == '\\' || c == '!' }

// Unline returns the prefix and the command of a command line that Line returned,
// as Quote writes them.
func Unline(line string) (string, error) {
	rest, ok := strings.CutPrefix(line, "exec ")
	if prefix, words, found := strings.Cut(rest, plain); ok && found {
		return prefix + words, nil
	}
	prefix, word, found := strings.Cut(rest, coded)
	if !ok || !found {
		return "", fmt.Errorf("read %q: not a command line of muster", line)
	}
	words, err := base64.StdEncoding.DecodeString(strings.Trim(word, "'"))
	return prefix + string(words), err
}

// maxNoise is how much a login shell may print before a command begins, in bytes.
const maxNoise = 1 << 20

// ErrNotBegun reports output that ended before a command began.
var ErrNotBegun = errors.New("the login shell ended before the command began")

// Output reads a command's output up to Begins. It returns the text before that,
// and a reader for the rest; or ErrNotBegun.
func Output(r io.Reader) (noise []byte, out io.Reader, err error) {
	buf := make([]byte, 4<<10)
	for {
		n, err := r.Read(buf)
		from := max(0, len(noise)-len(Begins))
		noise = append(noise, buf[:n]...)
		if i := bytes.Index(noise[from:], []byte(Begins)); i >= 0 {
			end := from + i
			return noise[:end], io.MultiReader(bytes.NewReader(noise[end+len(Begins):]), r), nil
		}
		if err == io.EOF {
			return noise, nil, ErrNotBegun
		}
		if err != nil {
			return noise, nil, err
		}
		if len(noise) > maxNoise {
			return noise, nil, fmt.Errorf("the login shell printed %d bytes and did not run the command", len(noise))
		}
	}
}
