// SPDX-License-Identifier: Apache-2.0

package ssh

import (
	"bytes"
	"crypto/hmac"
	"crypto/sha1"
	"encoding/base64"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"

	xssh "golang.org/x/crypto/ssh"
)

// Markers of known_hosts, without their @.
const (
	authority = "cert-authority"
	revoked   = "revoked"
)

// record is one line of a known_hosts file. The library's reader stops at a line
// that it does not support, such as one with a newer or older type of key;
// OpenSSH skips those.
type record struct {
	marker string
	hosts  []string // patterns, or one hashed name
	key    xssh.PublicKey
	file   string
	line   int
}

func (r record) place() string { return fmt.Sprintf("%s:%d", r.file, r.line) }

func (r record) holds(key xssh.PublicKey) bool { return bytes.Equal(r.key.Marshal(), key.Marshal()) }

// mayName reports whether a line of known_hosts may be about one of the names. It is a hundred times as fast as
// parsing the line's key, which a thousand hosts would each do for a thousand lines.
func mayName(line []byte, names []string) bool {
	end := bytes.IndexAny(line, " \t")
	if end <= 0 || line[0] == '@' {
		return true
	}
	hosts := line[:end]
	if line[0] == '|' && !bytes.ContainsRune(hosts, ',') {
		return slices.ContainsFunc(names, func(name string) bool { return hashed(string(hosts), strings.ToLower(name)) })
	}
	for pattern := range bytes.SplitSeq(hosts, []byte(",")) {
		if bytes.ContainsAny(pattern, "*?|") || slices.ContainsFunc(names, func(name string) bool { return strings.EqualFold(string(pattern), name) }) {
			return true
		}
	}
	return false
}

// readKnown reads the records that may be about one of the names, from all files that exist.
func readKnown(files, names []string) ([]record, error) {
	var all []record
	for _, file := range files {
		found, err := scanKnown(file, names)
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, fmt.Errorf("read known host keys: %w", err)
		}
		all = append(all, found...)
	}
	return all, nil
}

// scanKnown is readKnown for one file.
func scanKnown(file string, names []string) ([]record, error) {
	index, err := indexOf(file)
	if err != nil {
		return nil, err
	}
	var all []record
	for _, i := range index.candidates(names) {
		if !mayName(index.lines[i], names) {
			continue
		}
		if marker, hosts, key, _, _, err := xssh.ParseKnownHosts(index.lines[i]); err == nil {
			all = append(all, record{marker, hosts, key, file, i + 1})
		}
	}
	return all, nil
}

// about returns the records with a marker for a name, as written in known_hosts.
func about(all []record, marker, name string) []record {
	var found []record
	for _, r := range all {
		if r.marker == marker && matches(r.hosts, strings.ToLower(name)) {
			found = append(found, r)
		}
	}
	return found
}

// matches follows sshd(8), "SSH_KNOWN_HOSTS FILE FORMAT".
func matches(hosts []string, name string) bool {
	found := false
	for _, pattern := range hosts {
		if strings.HasPrefix(pattern, "|") {
			found = found || hashed(pattern, name)
			continue
		}
		pattern, not := strings.CutPrefix(strings.ToLower(pattern), "!")
		if !wildcard(pattern, name) {
			continue
		}
		if not {
			return false
		}
		found = true
	}
	return found
}

func hashed(pattern, name string) bool {
	parts := strings.Split(pattern, "|") // "", "1", salt, hash
	if len(parts) != 4 || parts[1] != "1" {
		return false
	}
	salt, err := base64.StdEncoding.DecodeString(parts[2])
	if err != nil {
		return false
	}
	sum := hmac.New(sha1.New, salt)
	sum.Write([]byte(name))
	return base64.StdEncoding.EncodeToString(sum.Sum(nil)) == parts[3]
}

// wildcard matches * and ?. Brackets are plain characters, as around an address.
func wildcard(pattern, name string) bool {
	for i, c := range []byte(pattern) {
		if c == '*' {
			rest := pattern[i+1:]
			return slices.ContainsFunc(slices.Collect(suffixes(name[min(i, len(name)):])), func(s string) bool { return wildcard(rest, s) })
		}
		if i >= len(name) || c != '?' && c != name[i] {
			return false
		}
	}
	return len(pattern) == len(name)
}

// suffixes yields every suffix of a text, including itself and the empty one.
func suffixes(text string) func(func(string) bool) {
	return func(yield func(string) bool) {
		for i := 0; i <= len(text) && yield(text[i:]); i++ {
		}
	}
}

// writing serialises the connections of this process on file systems without
// locks.
var writing sync.Mutex

// change runs f with a known_hosts file, which it locks against other processes
// of muster.
func change(path string, f func(*os.File) error) (err error) {
	writing.Lock()
	defer writing.Unlock()
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return err
	}
	file, err := os.OpenFile(path, os.O_RDWR|os.O_APPEND|os.O_CREATE, 0o600)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, file.Close()) }()
	err = syscall.Flock(int(file.Fd()), syscall.LOCK_EX) // released when the file is closed
	if err != nil && !errors.Is(err, syscall.ENOLCK) && !errors.Is(err, errors.ErrUnsupported) {
		return fmt.Errorf("lock %s: %w", path, err)
	}
	return f(file)
}

// appendLine adds a line with one write, because OpenSSH may append at the same
// time. It first ends a last line without a line feed.
func appendLine(f *os.File, line string) error {
	info, err := f.Stat()
	if err != nil {
		return err
	}
	last := []byte{'\n'}
	if info.Size() > 0 {
		if _, err := f.ReadAt(last, info.Size()-1); err != nil {
			return err
		}
	}
	if last[0] != '\n' {
		line = "\n" + line
	}
	_, err = f.WriteString(line + "\n")
	return err
}
