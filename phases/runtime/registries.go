// SPDX-License-Identifier: Apache-2.0

package runtime

import (
	"maps"
	"net/netip"
	"net/url"
	"slices"
	"time"

	"github.com/muster-project/muster/internal/bundle"
	"github.com/muster-project/muster/internal/catalogue"
	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/hoststep"
	"github.com/muster-project/muster/internal/units"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases"
	"github.com/muster-project/muster/templates"
)

// others is the directory for all registries without one of their own.
const others = "_default"

// mirrorTimeout limits each connection to the add-on's registry as a mirror, which delays the images of all
// registries while its address does not answer. It allows for one lost SYN, which Linux repeats after a second.
const mirrorTimeout = 2 * time.Second

// registries returns the step that configures the registries of the inventory, and the one of the add-on.
func registries(c phases.Cluster) (hoststep.Registries, error) {
	var all hoststep.Registries
	for _, name := range named(c.Registries) {
		all.Hosts = append(all.Hosts, registry(c.Registries, name))
	}
	for _, s := range c.Registries.Servers {
		if s.User != "" && s.Password.Text == "" {
			all.Missing = s.Password.Source()
		}
	}
	if _, on := c.Addon(catalogue.Registry); !on {
		return all, nil
	}
	own, err := clusterRegistry(c)
	if err != nil {
		return all, err
	}
	if units.ImageGuard().Wanted(c.Inventory) {
		all.Hosts = mirrored(c.Registries, all.Hosts, own)
	}
	all.Hosts = append(all.Hosts, hoststep.RegistryHosts{Name: inventory.ClusterRegistry, Own: true, Config: templates.RegistryHosts{Server: own}})
	return all, nil
}

// named returns the registries for which the inventory has settings, sorted, without that of the add-on.
func named(r inventory.Registries) []string {
	names := slices.Collect(maps.Keys(r.Mirrors))
	names = append(names, r.Only...)
	for _, s := range r.Servers {
		names = append(names, s.Name)
	}
	if r.Only != nil {
		names = append(names, inventory.AnyRegistry)
	}
	slices.Sort(names)
	return slices.DeleteFunc(slices.Compact(names), func(name string) bool { return name == inventory.ClusterRegistry })
}

// mirrored returns the directories with the add-on's registry as the first mirror of all registries, except for
// the bundle's: who may push images must not replace those of the cluster's own pods. The guard follows it, and
// ends the search for images that were pushed.
func mirrored(r inventory.Registries, all []hoststep.RegistryHosts, own templates.RegistryHost) []hoststep.RegistryHosts {
	for _, name := range []string{inventory.AnyRegistry, bundle.Registry} {
		if !slices.Contains(named(r), name) {
			one := registry(r, name)
			one.Optional, one.Own = true, r.Only != nil
			all = append(all, one)
		}
	}
	own.DialTimeout = mirrorTimeout
	own.CA = templates.ImageGuardCAPath
	guard := templates.RegistryHost{URL: templates.ImageGuardURL()}
	for i := range all {
		if all[i].Name == bundle.Registry {
			continue
		}
		config := &all[i].Config
		config.Mirrors = slices.Insert(config.Mirrors, 0, own, guard)
		if config.Refused != "" {
			config.Refused, config.Server = "", own
			config.Server.URL += "/refused/v2" // returns the reason (internal/bundle/modules/distribution/mirror.go)
		}
	}
	return all
}

// registry returns the directory of one registry, or of all others.
func registry(r inventory.Registries, name string) hoststep.RegistryHosts {
	one := hoststep.RegistryHosts{Name: name, CA: r.Server(name).CA.Text, Own: true}
	if name == inventory.AnyRegistry {
		one.Name, one.Own = others, r.Only != nil // in the first directory it hides all of the second
	}
	mirrors, has := r.Mirrors[name]
	if !has {
		mirrors = r.Mirrors[inventory.AnyRegistry]
	}
	for _, mirror := range mirrors {
		if u, err := url.Parse(mirror); err == nil && u.Host != name { // the inventory has checked it
			one.Config.Mirrors = append(one.Config.Mirrors, login(r, mirror, u.Host))
		}
	}
	last := len(one.Config.Mirrors) - 1
	switch {
	case r.Allows(name):
		one.Config.Server = login(r, "", name)
	case last >= 0: // containerd always has a last server
		one.Config.Server, one.Config.Mirrors = one.Config.Mirrors[last], one.Config.Mirrors[:last]
	default:
		one.Config.Refused = "refused: the inventory's registries.only does not have this registry"
	}
	return one
}

// login returns a URL with the settings of its server.
func login(r inventory.Registries, url, server string) templates.RegistryHost {
	s := r.Server(server)
	h := templates.RegistryHost{URL: url, User: s.User, Password: s.Password.Text}
	if s.CA.Text != "" {
		h.CA = hoststep.RegistryHosts{Name: server, Own: true}.CAPath()
	}
	return h
}

// clusterRegistry returns the registry of the add-on. containerd does not use the cluster's DNS, and connects
// to the address of the Service.
func clusterRegistry(c phases.Cluster) (templates.RegistryHost, error) {
	known, _ := catalogue.Find(catalogue.Registry)
	ips, err := c.ServiceIP(known.ServiceIP)
	if err != nil {
		return templates.RegistryHost{}, err
	}
	server := url.URL{Scheme: "https", Host: netip.AddrPortFrom(ips[0], 443).String()}
	return templates.RegistryHost{URL: server.String(), CA: phases.PKI(pki.Kubernetes.CertFile()), Client: step.KubeletClientCert}, nil
}
