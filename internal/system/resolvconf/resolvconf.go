// SPDX-License-Identifier: Apache-2.0

// Package resolvconf reads resolv.conf(5).
package resolvconf

import (
	"net/netip"
	"os"
	"strings"
)

// maxServers is how many name servers the C library uses, and the kubelet passes on to a pod.
const maxServers = 3

// Servers returns the name servers of a file that are used. A file that cannot be read has none.
func Servers(path string) []netip.Addr {
	text, _ := os.ReadFile(path)
	var all []netip.Addr
	for line := range strings.Lines(string(text)) {
		fields := strings.Fields(line)
		if len(fields) < 2 || fields[0] != "nameserver" {
			continue
		}
		if a, err := netip.ParseAddr(fields[1]); err == nil && len(all) < maxServers {
			all = append(all, a)
		}
	}
	return all
}
