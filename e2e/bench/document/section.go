// SPDX-License-Identifier: Apache-2.0

package document

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"
)

// Section is a part of a file that one program writes. What is around it
// stays.
type Section struct {
	Name string
	By   string // the program's directory

	Headlines []Headline
}

// marks are the lines around the section.
func (s Section) marks() (begin, end string) {
	return fmt.Sprintf("<!-- %s: written by %s -->\n", s.Name, s.By), fmt.Sprintf("<!-- %s: end -->\n", s.Name)
}

// Publish writes text to out and, unless path is empty, into that file as Replace does.
func (s Section) Publish(out io.Writer, path string, text []byte) error {
	if _, err := out.Write(text); err != nil || path == "" {
		return err
	}
	return s.Replace(path, text)
}

// Replace puts text into a file, in place of the section's earlier text or at
// the file's end. A file that is not there is made.
func (s Section) Replace(path string, text []byte) error {
	old, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) {
		old, err = []byte("# Benchmarks\n"), nil
	}
	if err != nil {
		return err
	}
	replaced, err := s.in(string(old), string(text))
	if err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	return os.WriteFile(path, []byte(withHeadlines(replaced, string(text), s.Headlines)), 0o644)
}

func (s Section) in(old, text string) (string, error) {
	begin, end := s.marks()
	whole := begin + text + end
	before, rest, has := strings.Cut(old, begin)
	if !has {
		return strings.TrimRight(old, "\n") + "\n\n" + whole, nil
	}
	_, after, ends := strings.Cut(rest, end)
	if !ends {
		return "", fmt.Errorf("%q is not followed by %q: put it back, or remove both", strings.TrimSpace(begin), strings.TrimSpace(end))
	}
	return before + whole + after, nil
}
