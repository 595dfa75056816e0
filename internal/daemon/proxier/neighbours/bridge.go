// SPDX-License-Identifier: Apache-2.0

package neighbours

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"

	"github.com/vishvananda/netlink"

	"github.com/muster-project/muster/internal/network/netdump"
)

// bridgeCalls are the settings of br_netfilter that pass packets inside a bridge
// through the hooks of IP.
func bridgeCalls() []string {
	return []string{"/proc/sys/net/bridge/bridge-nf-call-iptables", "/proc/sys/net/bridge/bridge-nf-call-ip6tables"}
}

// bridges finds bridges between pods on which IPVS does not see replies: a pod
// replies directly to another one on the same bridge, from an address that the
// other did not connect to. Pods that connect to themselves do not need the
// setting, because IPVS sends their packets from the host.
func bridges() ([]Finding, error) {
	with, err := bridgesWithPorts()
	if err != nil || len(with) == 0 {
		return nil, err
	}
	var all []Finding
	for _, file := range bridgeCalls() {
		value, err := os.ReadFile(file)
		where := "bridge " + strings.Join(with, ", ")
		setting := strings.ReplaceAll(strings.TrimPrefix(file, "/proc/sys/"), "/", ".")
		switch {
		case errors.Is(err, fs.ErrNotExist):
			return []Finding{{where, "the module br_netfilter is not loaded, so Services fail between pods on one bridge: `modprobe br_netfilter`"}}, nil
		case err != nil:
			return nil, fmt.Errorf("read %s: %w", file, err)
		case strings.TrimSpace(string(value)) == "0":
			all = append(all, Finding{where, fmt.Sprintf("Services fail between pods on one bridge: `sysctl -w %s=1`", setting)})
		}
	}
	return all, nil
}

func bridgesWithPorts() ([]string, error) {
	links, err := netdump.Whole(netlink.LinkList)
	if err != nil {
		return nil, fmt.Errorf("list interfaces: %w", err)
	}
	ports := map[int]bool{}
	for _, l := range links {
		if l.Attrs().MasterIndex > 0 {
			ports[l.Attrs().MasterIndex] = true
		}
	}
	var names []string
	for _, l := range links {
		if l.Type() == "bridge" && ports[l.Attrs().Index] {
			names = append(names, l.Attrs().Name)
		}
	}
	return names, nil
}
