// SPDX-License-Identifier: Apache-2.0

package kernel

import (
	"fmt"
	"strconv"
	"strings"
)

// next returns the new value for a setting with the value now.
func (c sysctl) next(now string) string {
	if c.ports {
		return withPorts(now, c.value)
	}
	return c.value
}

// withPorts adds a range of ports to a list such as 8080,9148-9150, in the
// kernel's format.
func withPorts(list, more string) string {
	var in [1<<16 + 1]bool
	for part := range strings.SplitSeq(list+","+more, ",") {
		begin, end, isRange := strings.Cut(part, "-")
		if !isRange {
			end = begin
		}
		first, err := strconv.ParseUint(begin, 10, 16)
		last, err2 := strconv.ParseUint(end, 10, 16)
		for port := first; err == nil && err2 == nil && port <= last; port++ {
			in[port] = true
		}
	}
	var out []string
	for port := 0; port < len(in); port++ {
		first := port
		for in[port] {
			port++
		}
		switch port - first {
		case 0:
		case 1:
			out = append(out, strconv.Itoa(first))
		default:
			out = append(out, fmt.Sprintf("%d-%d", first, port-1))
		}
	}
	return strings.Join(out, ",")
}
