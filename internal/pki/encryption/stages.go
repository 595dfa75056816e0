// SPDX-License-Identifier: Apache-2.0

package encryption

import (
	"cmp"
	"slices"
)

// Stages are the contents of the file, as names of keys, on the way to a new key. An API
// server reads a Secret only if it has its key. So each stage begins when all API servers
// have loaded the one before, and each content can read what is written with those next to
// it:
//
//	Readable   the new key is the last one: it decrypts
//	Used       the new key is the first one: it encrypts
//	           then all Secrets are written again
//	Only       the new key alone
type Stages struct {
	Readable, Used, Only []string
}

// Next returns the stages that are left for a cluster with these files, by control plane:
// nil for an API server without one, which reads and writes without encryption. A nil stage
// is over on all of them. If a host has the newest key and another one lacks it, the change
// begins again with the keys of all: one of them was restored from a backup, or was off.
func Next(files [][]string) Stages {
	newest := Newest(files)
	if newest == "" {
		return Stages{}
	}
	only := []string{newest}
	settled := func(f []string) bool { return slices.Equal(f, only) }
	without := func(f []string) bool { return len(f) > 0 && !slices.Contains(f, newest) }
	if slices.ContainsFunc(files, settled) && !slices.ContainsFunc(files, without) {
		return Stages{Only: only} // one has dropped the old keys, so no Secret needs them
	}
	old := older(files, newest)
	s := Stages{Used: append([]string{newest}, old...), Only: only}
	if slices.ContainsFunc(files, without) || !slices.ContainsFunc(files, func(f []string) bool { return len(f) > 0 && f[0] == newest }) {
		s.Readable = append(slices.Clone(old), newest)
	}
	return s
}

// To returns the stages on the way from the current keys to a new one.
func To(current []string, newest string) Stages {
	return Next([][]string{append(slices.Clone(current), newest)})
}

// Now returns the first of the stages that are left.
func (s Stages) Now() []string {
	switch {
	case s.Readable != nil:
		return s.Readable
	case s.Used != nil:
		return s.Used
	}
	return s.Only
}

// Newest returns the name of the newest key of some files; "" if there is none.
func Newest(files [][]string) string {
	newest := ""
	for _, f := range files {
		for _, name := range f {
			if name != None && !isImported(name) {
				newest = max(newest, name)
			}
		}
	}
	return newest
}

// older returns the other keys of all files, after the one that encrypts now: that is the
// first one of a file, and of several the newest, which all API servers can read.
func older(files [][]string, newest string) []string {
	var first, rest []string
	for _, f := range files {
		if len(f) == 0 {
			f = []string{None}
		}
		first, rest = append(first, f[0]), append(rest, f[1:]...)
	}
	slices.SortFunc(first, newestFirst)
	slices.SortFunc(rest, newestFirst)
	var old []string
	for _, name := range append(first, rest...) {
		if name != newest && !slices.Contains(old, name) {
			old = append(old, name)
		}
	}
	return old
}

// newestFirst compares names of keys; None is the oldest, and then imported ones.
func newestFirst(a, b string) int {
	return cmp.Or(cmp.Compare(age(a), age(b)), cmp.Compare(b, a))
}

func age(name string) int {
	switch {
	case name == None:
		return 2
	case isImported(name):
		return 1
	}
	return 0
}
