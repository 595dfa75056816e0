// SPDX-License-Identifier: Apache-2.0

// Package textfile reads text as any editor or shell saves it.
package textfile

import (
	"fmt"
	"io"
	"os"
	"strings"

	"golang.org/x/text/encoding/unicode"
	"golang.org/x/text/transform"
)

const maxSize = 16 << 20

// NewReader returns UTF-8 without a byte order mark. UTF-16 is recognized by its mark, and other input is not changed.
func NewReader(in io.Reader) io.Reader {
	return transform.NewReader(in, unicode.BOMOverride(transform.Nop))
}

// Decode is NewReader for text in memory.
func Decode(data string) string {
	text, _, _ := transform.String(unicode.BOMOverride(transform.Nop), data) // it replaces invalid UTF-16
	return text
}

// Read is NewReader for a whole text of limited size, whose lines it ends with line feeds.
func Read(in io.Reader) (string, error) {
	data, err := io.ReadAll(io.LimitReader(in, maxSize+1))
	if err != nil {
		return "", err
	}
	if len(data) > maxSize {
		return "", fmt.Errorf("larger than %d MiB: is this the right file?", maxSize>>20)
	}
	return strings.NewReplacer("\r\n", "\n", "\r", "\n").Replace(Decode(string(data))), nil
}

// ReadFile is Read for a path.
func ReadFile(path string) (string, error) {
	f, err := os.Open(path)
	if err != nil {
		return "", err
	}
	defer f.Close()
	return Read(f)
}
