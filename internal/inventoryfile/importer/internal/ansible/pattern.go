// SPDX-License-Identifier: Apache-2.0

package ansible

import (
	"fmt"
	"regexp"
	"strconv"
	"strings"
)

var (
	// withPort matches [IPv6]:port, or a name with a port in which all other colons are in ranges.
	withPort  = regexp.MustCompile(`^(?:\[(.*:.*:.*)\]|((?:[^:\[\]]|\[[^\]]*\])+)):(\d{1,5})$`)
	hostRange = regexp.MustCompile(`^([^\[\]]*)\[(?:(\d{0,9}):(\d{1,9})|([a-zA-Z]):([a-zA-Z]))(?::([1-9]\d{0,8}))?\](.*)$`)
)

const (
	letters    = "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"
	maxPattern = 300 // bytes; a DNS name has 253
)

// digits returns the value of what an expression above has matched, or 0 if that is empty.
func digits(s string) int {
	n, _ := strconv.Atoi(s)
	return n
}

func cutPort(pattern string) (hosts string, port int) {
	if m := withPort.FindStringSubmatch(pattern); m != nil {
		return m[1] + m[2], digits(m[3])
	}
	return pattern, 0
}

// expand returns the names of a pattern, such as node[01:20] or r[a:c]n[0:8:2].
func expand(pattern string) ([]string, error) {
	invalid := func() error {
		return fmt.Errorf("invalid host pattern %.60q: write a name, or a range such as node[01:20]", pattern)
	}
	m := hostRange.FindStringSubmatch(pattern)
	switch {
	case len(pattern) > maxPattern, m == nil && strings.ContainsAny(pattern, "[]{}*="), strings.HasSuffix(pattern, ":"):
		return nil, invalid()
	case m == nil:
		return []string{pattern}, nil
	}
	first, last, step := digits(m[2]), digits(m[3]), max(1, digits(m[6]))
	item := func(i int) string { return fmt.Sprintf("%0*d", len(m[2]), i) }
	if m[4] != "" {
		first, last = strings.Index(letters, m[4]), strings.Index(letters, m[5])
		item = func(i int) string { return letters[i : i+1] }
	}
	tails, err := expand(m[7])
	switch {
	case err != nil:
		return nil, err
	case last < first:
		return nil, invalid()
	case ((last-first)/step+1)*len(tails) > MaxHosts:
		return nil, ErrTooManyHosts
	}
	var names []string
	for i := first; i <= last; i += step {
		for _, tail := range tails {
			names = append(names, m[1]+item(i)+tail)
		}
	}
	return names, nil
}
