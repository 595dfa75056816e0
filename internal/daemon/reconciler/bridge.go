// SPDX-License-Identifier: Apache-2.0

package reconciler

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/network/conflist"
	"github.com/muster-project/muster/templates"
)

// Conflist reads flannel's subnet.env (flannel's pkg/subnet WriteSubnetFile):
// FLANNEL_SUBNET and FLANNEL_IPV6_SUBNET hold the bridge's address and the
// subnet's length, FLANNEL_MTU the pod network's MTU.
func Conflist(env string) (templates.CNIConflist, error) {
	var conf templates.CNIConflist
	for line := range strings.Lines(env) {
		key, value, _ := strings.Cut(strings.TrimSpace(line), "=")
		switch key {
		case "FLANNEL_SUBNET", "FLANNEL_IPV6_SUBNET":
			subnet, err := netip.ParsePrefix(value)
			if err != nil {
				return conf, fmt.Errorf("%s: %w", key, err)
			}
			conf.Subnets = append(conf.Subnets, subnet.Masked())
		case "FLANNEL_MTU":
			mtu, err := strconv.Atoi(value)
			if err != nil {
				return conf, fmt.Errorf("%s: %w", key, err)
			}
			conf.MTU = mtu
		}
	}
	if len(conf.Subnets) == 0 {
		return conf, errors.New("no FLANNEL_SUBNET in it")
	}
	return conf, nil
}

// network reads the subnet that flannel was given, nil if it has none yet.
func (r *Reconciler) network() (*templates.CNIConflist, error) {
	env, err := os.ReadFile(r.Host.Path(templates.FlannelSubnetEnv))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	conf, err := Conflist(string(env))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", templates.FlannelSubnetEnv, err)
	}
	conf.Underlay, conf.Headroom = r.Config.Underlay != nil, r.Config.Headroom
	return &conf, nil
}

// cniConfiguration repairs the file in which the runtime finds the pod network.
func (r *Reconciler) cniConfiguration(context.Context) ([]string, error) {
	conf, err := r.network()
	if err != nil || conf == nil {
		return nil, err
	}
	return each([]string{templates.PodConflistPath, templates.CNIConflistPath}, func(name string) (string, error) {
		// Only hosts of the first release have the second directory, and their unit hides the first until it is replaced.
		if _, err := os.Stat(r.Host.Path(path.Dir(name))); errors.Is(err, fs.ErrNotExist) {
			return "", nil
		}
		if written, err := WriteConflist(r.Host, name, *conf); !written {
			return "", err
		}
		return name, nil
	})
}

// WriteConflist updates muster's part of a CNI configuration, and keeps the plugins that others have chained to it.
func WriteConflist(h *host.Host, name string, conf templates.CNIConflist) (written bool, err error) {
	own, err := conf.Render()
	if err != nil {
		return false, err
	}
	have, err := os.ReadFile(h.Path(name))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return false, err
	}
	want, err := conflist.Merge(have, own)
	if err != nil || bytes.Equal(have, want) {
		return false, err
	}
	if err := h.WriteFile(name, 0o644, "", bytes.NewReader(want)); err != nil {
		return false, fmt.Errorf("write %s: %w", name, err)
	}
	return true, nil
}

// bridge repairs the pods' bridge. The plugin creates it for the first pod, and
// refuses all pods while a bridge of that name has another address, such as one
// that an earlier cluster left.
func (r *Reconciler) bridge(context.Context) ([]string, error) {
	conf, err := r.network()
	if err != nil || conf == nil {
		return nil, err
	}
	pods, podsErr := r.attachments() // an attachment that cannot be read does not stop the others
	r.report.StrayPods = r.countStray(pods, conf.Subnets)
	link, err := r.Kernel.Link(templates.PodBridge)
	if err != nil {
		return nil, err
	}
	var repaired []string
	if link.Kind != "" && link.Kind != "bridge" {
		what, err := done(r.Kernel.DeleteLink(templates.PodBridge), "delete %s, which is a %s", templates.PodBridge, link.Kind)
		if err != nil {
			return nil, err
		}
		repaired, link = append(repaired, what), Link{}
	}
	if link.Kind == "" {
		if len(pods) == 0 {
			return repaired, podsErr
		}
		mac := pods[0].mac(templates.PodBridge) // the pods' neighbour tables have this address
		what, err := done(r.Kernel.CreateBridge(templates.PodBridge, mac, conf.PodMTU()), "create the bridge %s", templates.PodBridge)
		if err != nil {
			return repaired, err
		}
		repaired, link = append(repaired, what), Link{Kind: "bridge", Up: true}
	}
	configured, err := r.configure(link, conf.Subnets)
	ports, portsErr := each(pods, r.port)
	return slices.Concat(repaired, configured, ports), errors.Join(err, portsErr, podsErr)
}

// countStray returns how many pods have an address in the network of pods, and outside the subnets.
func (r *Reconciler) countStray(pods []attachment, subnets []netip.Prefix) (count int) {
	stray := func(a netip.Addr) bool {
		has := func(p netip.Prefix) bool { return p.Contains(a) }
		return slices.ContainsFunc(r.Config.Networks, has) && !slices.ContainsFunc(subnets, has)
	}
	for _, pod := range pods {
		if !slices.ContainsFunc(pod.addresses, stray) {
			continue
		}
		if link, _ := r.Kernel.Link(pod.hostLink()); link.Kind != "" { // its file survives a reboot; port reports errors
			count++
		}
	}
	return count
}

// configure sets the bridge's addresses: the first of each subnet, and no other.
func (r *Reconciler) configure(bridge Link, subnets []netip.Prefix) ([]string, error) {
	var want []netip.Prefix
	for _, s := range subnets {
		want = append(want, netip.PrefixFrom(s.Addr().Next(), s.Bits()))
	}
	removed, err := each(bridge.Addresses, func(a netip.Prefix) (string, error) {
		if slices.Contains(want, a) {
			return "", nil
		}
		return done(r.Kernel.DeleteAddress(templates.PodBridge, a), "remove the address %s from %s", a, templates.PodBridge)
	})
	added, addErr := each(want, func(a netip.Prefix) (string, error) {
		if slices.Contains(bridge.Addresses, a) {
			return "", nil
		}
		return done(r.Kernel.AddAddress(templates.PodBridge, a), "add the address %s to %s", a, templates.PodBridge)
	})
	if !bridge.Up {
		up, upErr := done(r.Kernel.SetUp(templates.PodBridge), "set %s up", templates.PodBridge)
		if upErr == nil {
			added = append(added, up)
		}
		addErr = errors.Join(addErr, upErr)
	}
	routes, routesErr := r.linkRoutes(want)
	return slices.Concat(removed, added, routes), errors.Join(err, addErr, routesErr)
}

// linkRoutes repairs the route to this host's own pods, which the kernel creates
// together with the address and does not restore.
func (r *Reconciler) linkRoutes(addresses []netip.Prefix) ([]string, error) {
	have, err := r.Kernel.Routes(r.Config.Networks)
	if err != nil {
		return nil, err
	}
	return each(addresses, func(a netip.Prefix) (string, error) {
		route := Route{To: a.Masked(), Link: templates.PodBridge}
		if slices.ContainsFunc(have, route.same) {
			return "", nil
		}
		return done(r.Kernel.SetRoute(route), "route %s to %s", route.To, templates.PodBridge)
	})
}

// port connects a pod's link to the bridge: deleting the bridge disconnects all
// links.
func (r *Reconciler) port(pod attachment) (string, error) {
	name := pod.hostLink()
	if name == "" {
		return "", nil
	}
	link, err := r.Kernel.Link(name)
	if err != nil || link.Kind == "" || link.Master == templates.PodBridge && link.Up {
		return "", err
	}
	if link.Master != templates.PodBridge {
		err = r.Kernel.Join(name, templates.PodBridge)
	}
	if !link.Up {
		err = errors.Join(err, r.Kernel.SetUp(name))
	}
	return done(err, "connect %s to %s", name, templates.PodBridge)
}
