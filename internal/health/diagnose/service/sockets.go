// SPDX-License-Identifier: Apache-2.0

package service

import (
	"encoding/hex"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/muster-project/muster/internal/agent/host"
)

// Socket is an open port of a program.
type Socket struct {
	Network string // tcp or udp
	At      netip.AddrPort
}

// open returns the open ports in the networks of pods, by their UIDs. Any process of a pod shows
// them.
func open(h *host.Host, uids []string) map[string][]Socket {
	processes := Processes(h, uids)
	all := make(map[string][]Socket, len(processes))
	for uid, pid := range processes {
		sockets := []Socket{}
		for _, table := range []string{"tcp", "tcp6", "udp", "udp6"} {
			text, _ := os.ReadFile(h.Path("/proc/" + pid + "/net/" + table)) // a host without IPv6 has two of them
			sockets = append(sockets, listening(strings.TrimSuffix(table, "6"), string(text))...)
		}
		slices.SortFunc(sockets, func(a, b Socket) int { return a.At.Compare(b.At) })
		all[uid] = slices.Compact(sockets)
	}
	return all
}

// Processes returns the ID of one process of each pod, by the pods' UIDs. The kubelet names the
// control group of a pod after the UID, with _ instead of - if systemd manages it
// (k8s.io/kubernetes/pkg/kubelet/cm).
func Processes(h *host.Host, uids []string) map[string]string {
	found := make(map[string]string, len(uids))
	groups, _ := filepath.Glob(h.Path("/proc/[0-9]*/cgroup"))
	for _, path := range groups {
		text, err := os.ReadFile(path)
		if err != nil || !strings.Contains(string(text), "kubepods") {
			continue
		}
		// A zombie is still in its cgroup, and has no namespaces.
		if status, _ := os.ReadFile(filepath.Dir(path) + "/status"); strings.Contains(string(status), "\nState:\tZ") {
			continue
		}
		group := strings.ReplaceAll(string(text), "_", "-")
		for _, uid := range uids {
			if found[uid] == "" && strings.Contains(group, "pod"+uid) {
				found[uid] = filepath.Base(filepath.Dir(path))
			}
		}
	}
	return found
}

// listening returns the sockets of a table such as /proc/net/tcp that wait for clients: those
// in state 0A (TCP_LISTEN), and of UDP those that are not connected, which have state 07
// (kernel Documentation/networking/proc_net_tcp.rst).
func listening(network, table string) []Socket {
	state := map[string]string{"tcp": "0A", "udp": "07"}[network]
	var all []Socket
	for line := range strings.Lines(table) {
		fields := strings.Fields(line)
		if len(fields) < 4 || fields[3] != state {
			continue
		}
		address, port, _ := strings.Cut(fields[1], ":")
		number, err := strconv.ParseUint(port, 16, 16)
		if a, ok := kernelAddress(address); ok && err == nil {
			all = append(all, Socket{network, netip.AddrPortFrom(a, uint16(number))})
		}
	}
	return all
}

// kernelAddress decodes an address of these tables: words of 32 bits, of which the kernel prints
// the number. Their bytes are reversed on amd64 and arm64.
func kernelAddress(text string) (netip.Addr, bool) {
	data, err := hex.DecodeString(text)
	if err != nil || len(data)%4 != 0 {
		return netip.Addr{}, false
	}
	for word := range slices.Chunk(data, 4) {
		slices.Reverse(word)
	}
	a, ok := netip.AddrFromSlice(data)
	return a.Unmap(), ok
}
