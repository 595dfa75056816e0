// SPDX-License-Identifier: Apache-2.0

package inventory

import (
	"cmp"
	"net"
	"net/netip"
	"path"
	"slices"
	"strings"
	"time"
)

// fillDefaults sets what the file leaves out. What ~/.ssh/config may set stays
// empty: see SSH.
func fillDefaults(f *file, disabled []Addon) {
	n := &f.inv.Network
	if n.Pods == nil {
		n.choosePods(f.planned())
	}
	if n.Services == nil {
		n.Services = []netip.Prefix{netip.MustParsePrefix("10.96.0.0/16")}
	}
	n.Domain = cmp.Or(n.Domain, "cluster.local")
	n.CNI = cmp.Or(n.CNI, Flannel)
	switch n.CNI {
	case Flannel:
		n.Backend = cmp.Or(n.Backend, VXLAN)
	case UnderlayCNI:
		n.Backend = cmp.Or(n.Backend, HostGateway)
		if n.Underlay.Namespaces == nil {
			n.Underlay.Namespaces = []string{AnyNamespace}
		}
	}
	if n.Backend == VXLAN && n.CNI == Flannel {
		if cmp.Or(n.Encapsulation, Auto) == Auto {
			n.Encapsulation, n.AutoEncapsulation = CrossSubnet, true
		}
	}
	if n.Proxy = cmp.Or(n.Proxy, MusterProxy); n.Proxy == KubeProxy {
		n.KubeProxyMode = cmp.Or(n.KubeProxyMode, NFTables)
	}
	f.inv.Shim = cmp.Or(f.inv.Shim, MusterShim)

	b := &f.inv.Backup
	b.Every, b.Keep = cmp.Or(b.Every, backupInterval), cmp.Or(b.Keep, backupsKept)
	if s := &f.inv.Standby; s.Primary != "" {
		s.MaxAge = cmp.Or(s.MaxAge, 2*b.Every+time.Hour) // as muster status allows
	}
	f.inv.API.Audit.Path = cmp.Or(f.inv.API.Audit.Path, AuditMetadata)

	// As Kubernetes does: most machines that restart are back by then.
	f.inv.PodEvictionTimeout = cmp.Or(f.inv.PodEvictionTimeout, 5*time.Minute)

	withMetalLB(f)
	f.addDefaultAddons(disabled)

	f.inv.Certificates.Validity = cmp.Or(f.inv.Certificates.Validity, maxValidity)

	yes := true
	f.ssh = f.ssh.over(sshText{agent: &yes, SSH: SSH{FirstContact: Refuse}})
	for i := range f.hosts {
		f.hosts[i].ssh = f.hosts[i].ssh.over(f.ssh)
	}
	for i := range f.pools {
		f.pools[i].template.ssh = f.pools[i].template.ssh.over(f.ssh)
	}
	reached := f.firstControlPlane()
	if len(f.vip) > 0 {
		reached = f.vip[0].Addr
	}
	if f.inv.API.Endpoint == "" && reached.IsValid() {
		f.inv.API.Endpoint = net.JoinHostPort(reached.String(), "6443")
	}
}

func (f file) firstControlPlane() netip.Addr {
	var first hostText
	for _, h := range f.hosts {
		if h.Has(ControlPlane) && (!first.Address.IsValid() || h.Name < first.Name) {
			first = h
		}
	}
	return first.Address
}

// over returns s with its empty fields taken from d. A bastion inherits from the
// section that it is written in, but not the host key.
func (s sshText) over(d sshText) sshText {
	s.Port = cmp.Or(s.Port, d.Port)
	s.User = cmp.Or(s.User, d.User)
	s = s.inherit(d)
	if s.bastion == nil && !s.direct {
		s.bastion, s.direct = d.bastion, d.direct
	} else if s.bastion != nil {
		b := s.bastion.through(s)
		s.bastion = &b
	}
	return s
}

// through returns the hop s with what it inherits from its section.
func (s sshText) through(section sshText) sshText {
	s = s.inherit(section)
	if s.bastion != nil {
		b := s.bastion.through(s)
		s.bastion = &b
	}
	return s
}

func (s sshText) inherit(d sshText) sshText {
	if s.Keys == nil {
		s.Keys = d.Keys
	}
	if s.KnownHosts == nil {
		s.KnownHosts = d.KnownHosts
	}
	if s.agent == nil {
		s.agent = d.agent
	}
	s.FirstContact = cmp.Or(s.FirstContact, d.FirstContact)
	return s
}

// value converts the section once its defaults are filled in.
func (s sshText) value() SSH {
	out := s.SSH
	out.Keys, out.KnownHosts = slices.Clone(s.Keys), slices.Clone(s.KnownHosts)
	out.Agent, out.Direct = s.agent != nil && *s.agent, s.direct
	if s.bastion != nil {
		b := s.bastion.value()
		out.Bastion = &b
	}
	return out
}

// inventory converts a file without faults; the order of its parts is normalised.
func (f file) inventory() Inventory {
	inv := f.inv
	for _, t := range f.hosts {
		inv.Hosts = append(inv.Hosts, t.value())
	}
	slices.SortFunc(inv.Hosts, func(a, b Host) int { return cmp.Compare(a.Name, b.Name) })
	inv.Pools = f.sortedPools()
	return inv
}

// value converts the host once its defaults are filled in.
func (t hostText) value() Host {
	h := t.Host
	h.SSH = t.ssh.value()
	slices.Sort(h.Roles)
	slices.SortFunc(h.Taints, func(a, b Taint) int {
		return cmp.Or(cmp.Compare(a.Key, b.Key), cmp.Compare(a.Value, b.Value), cmp.Compare(a.Effect, b.Effect))
	})
	if len(h.Labels) == 0 {
		h.Labels = nil
	}
	return h
}

// ExpandHome replaces a leading "~/" by the home directory.
func ExpandHome(p, home string) string {
	if rest, ok := strings.CutPrefix(p, "~/"); ok {
		return path.Join(home, rest)
	}
	return p
}

// in returns the inventory of a file in dir, to which its relative paths refer. It changes attachments and the CA in place.
func (i Inventory) in(dir string) Inventory {
	for _, a := range i.Attachments() {
		a.Path = inDir(dir, a.Path)
	}
	if ca := i.Certificates.CA; ca != nil {
		ca.KeyFile = inDir(dir, ca.KeyFile)
	}
	if i.API.OIDC.CA.Path != "" {
		i.API.OIDC.CA.Path = inDir(dir, i.API.OIDC.CA.Path)
	}
	if i.API.Audit.isFile() {
		i.API.Audit.Path = inDir(dir, i.API.Audit.Path)
	}
	if i.Standby.Primary != "" {
		i.Standby.Primary = inDir(dir, i.Standby.Primary)
	}
	i.Registries = i.Registries.in(dir)
	i.Settings.Images = slices.Clone(i.Settings.Images)
	for n, name := range i.Settings.Images {
		i.Settings.Images[n] = inDir(dir, name)
	}
	i.Network.Manifests = slices.Clone(i.Network.Manifests)
	for n, f := range i.Network.Manifests {
		i.Network.Manifests[n].Path = inDir(dir, f.Path)
	}
	i.Hosts = slices.Clone(i.Hosts)
	for n := range i.Hosts {
		i.Hosts[n].SSH = i.Hosts[n].SSH.in(dir)
	}
	i.Pools = slices.Clone(i.Pools)
	for n := range i.Pools {
		i.Pools[n].Template.SSH = i.Pools[n].Template.SSH.in(dir)
	}
	return i
}

func (s SSH) in(dir string) SSH {
	s.Keys, s.KnownHosts = slices.Clone(s.Keys), slices.Clone(s.KnownHosts)
	for _, paths := range [][]string{s.Keys, s.KnownHosts} {
		for n, p := range paths {
			if !path.IsAbs(p) && !strings.HasPrefix(p, "~/") {
				paths[n] = path.Join(dir, p)
			}
		}
	}
	if s.Bastion != nil {
		hop := s.Bastion.in(dir)
		s.Bastion = &hop
	}
	return s
}
