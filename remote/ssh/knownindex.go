// SPDX-License-Identifier: Apache-2.0

package ssh

import (
	"bytes"
	"io/fs"
	"os"
	"slices"
	"strings"
	"sync"
	"time"
)

// knownIndex has the lines of a known_hosts file by the names in them, so that a login does not read those of all other hosts.
type knownIndex struct {
	info   fs.FileInfo
	lines  [][]byte
	byName map[string][]int
	others []int // with a marker, a wildcard or a hashed name
}

// indexes has the last index of each file.
var indexes = struct {
	sync.Mutex
	byFile map[string]*knownIndex
}{byFile: map[string]*knownIndex{}}

// timeResolution is that of the coarsest file system. A file that is younger can change again and keep its time.
const timeResolution = 2 * time.Second

func indexOf(file string) (*knownIndex, error) {
	indexes.Lock()
	defer indexes.Unlock()
	info, err := os.Stat(file)
	if err != nil {
		return nil, err
	}
	if x := indexes.byFile[file]; x != nil && os.SameFile(x.info, info) && x.info.ModTime().Equal(info.ModTime()) && x.info.Size() == info.Size() {
		return x, nil
	}
	settled := time.Since(info.ModTime()) > timeResolution
	text, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	x := &knownIndex{info: info, lines: bytes.Split(text, []byte("\n")), byName: map[string][]int{}}
	for i, line := range x.lines {
		end := bytes.IndexAny(line, " \t")
		if !settled || end <= 0 || bytes.ContainsAny(line[:end], "@*?|") {
			x.others = append(x.others, i)
			continue
		}
		for name := range strings.SplitSeq(strings.ToLower(string(line[:end])), ",") {
			x.byName[name] = append(x.byName[name], i)
		}
	}
	if settled {
		indexes.byFile[file] = x
	}
	return x, nil
}

// candidates returns the indexes of the lines that may be about one of the names, in their order.
func (x *knownIndex) candidates(names []string) []int {
	all := slices.Clone(x.others)
	for _, name := range names {
		all = append(all, x.byName[strings.ToLower(name)]...)
	}
	slices.Sort(all)
	return slices.Compact(all)
}
