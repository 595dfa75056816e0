// SPDX-License-Identifier: Apache-2.0

// Package mountinfo parses proc_pid_mountinfo(5).
//
// github.com/moby/sys/mountinfo returns an error for lines of more than 64 KiB,
// which an overlay with many layers can have: the kernel lists all of its options.
package mountinfo

import (
	"bufio"
	"io"
	"strings"
)

// maxLine is the length of the longest line that is read, in bytes.
const maxLine = 1 << 20

// Mount is one mounted file system.
type Mount struct {
	Root    string // directory within the file system that is mounted
	Point   string // mount point
	Type    string // such as ext4
	Options string // of the file system, not of the mount; comma-separated
}

// Read calls each for every mount in r, in the order of mounting.
func Read(r io.Reader, each func(Mount)) error {
	lines := bufio.NewScanner(r)
	lines.Buffer(nil, maxLine)
	for lines.Scan() {
		if m, ok := parse(lines.Text()); ok {
			each(m)
		}
	}
	return lines.Err()
}

// Points returns the mount points in r, in the order of mounting.
func Points(r io.Reader) (points []string, err error) {
	err = Read(r, func(m Mount) { points = append(points, m.Point) })
	return points, err
}

// parse reads ID, parent, device, root, mount point, options of the mount and
// optional fields, then a hyphen, type, source and options of the file system.
func parse(line string) (Mount, bool) {
	mount, fs, ok := strings.Cut(line, " - ")
	before, after := strings.SplitN(mount, " ", 6), strings.SplitN(fs, " ", 3)
	if !ok || len(before) < 6 || len(after) < 3 {
		return Mount{}, false
	}
	return Mount{Root: unescape(before[3]), Point: unescape(before[4]), Type: after[0], Options: after[2]}, true
}

// unescape decodes the characters that the kernel escapes (mangle in
// fs/proc_namespace.c).
var unescape = strings.NewReplacer(`\040`, " ", `\011`, "\t", `\012`, "\n", `\134`, `\`, `\043`, "#").Replace
