// SPDX-License-Identifier: Apache-2.0

package reconciler

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strconv"
	"strings"

	"github.com/muster-project/muster/templates"
)

// setting is a kernel parameter by its path below /proc/sys: names of links
// have dots.
type setting struct {
	path, value       string
	optional, atLeast bool
}

// settings repairs kernel parameters. A file of /etc/sysctl.d that is read later,
// or `sysctl --system` in a hardening script, changes them.
func (r *Reconciler) settings(context.Context) ([]string, error) {
	var all []setting
	for _, s := range r.Config.Settings {
		all = append(all, setting{strings.ReplaceAll(s.Key, ".", "/"), s.Value, s.Optional, s.AtLeast})
	}
	families := map[string]bool{}
	for _, p := range r.Config.Networks {
		families[map[bool]string{true: "ipv4", false: "ipv6"}[p.Addr().Is4()]] = true
	}
	// A parameter of all links applies to a link until it is set for that link.
	links := []string{templates.PodBridge}
	for _, backend := range []string{vxlan, wireguard} {
		names := tunnels[backend]
		links = append(links, names[:]...)
	}
	for _, link := range links {
		for family := range families {
			all = append(all, setting{path: "net/" + family + "/conf/" + link + "/forwarding", value: "1", optional: true})
		}
	}
	if r.Config.Underlay != nil {
		// Pods would send packets to a neighbour directly, also after its address has moved to another host.
		all = append(all, setting{path: "net/ipv4/conf/" + templates.PodBridge + "/send_redirects", value: "0", optional: true})
	}
	return each(all, r.set)
}

func (r *Reconciler) set(s setting) (string, error) {
	path := r.Host.Path("/proc/sys/" + s.path)
	data, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) && s.optional {
		return "", nil
	}
	if err != nil {
		return "", err
	}
	now := strings.Join(strings.Fields(string(data)), " ")
	if now == s.value || s.atLeast && greater(now, s.value) {
		return "", nil
	}
	if err := os.WriteFile(path, []byte(s.value), 0o644); err != nil {
		return "", fmt.Errorf("set %s to %s: %w", s.path, s.value, err)
	}
	return fmt.Sprintf("%s was %s, not %s", s.path, now, s.value), nil
}

func greater(a, b string) bool {
	x, err := strconv.ParseUint(a, 10, 64)
	y, err2 := strconv.ParseUint(b, 10, 64)
	return err == nil && err2 == nil && x > y
}

// masquerading repairs muster's nftables table.
func (r *Reconciler) masquerading(context.Context) ([]string, error) {
	m := Masquerade{Pods: r.Config.Networks}
	if r.Config.Underlay != nil {
		m.Underlay = r.Config.Underlay.Network.Addresses
	}
	right, err := r.Kernel.Masquerades(m)
	if err != nil || right {
		return nil, err
	}
	if err := r.Kernel.SetMasquerade(m); err != nil {
		return nil, err
	}
	return []string{"masquerading of connections from pods to outside the cluster"}, nil
}
