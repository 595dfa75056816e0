// SPDX-License-Identifier: Apache-2.0

package inventory

import (
	"cmp"
	"fmt"
	"net"
	"net/netip"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode"

	"go.yaml.in/yaml/v3"
	"k8s.io/apimachinery/pkg/api/validate/content"

	"github.com/muster-project/muster/internal/kube/kubernetes"
	"github.com/muster-project/muster/internal/text/nearest"
)

// label reads an RFC 1123 label.
func (r *reader) label(v value) string {
	return r.valid(v, content.IsDNS1123Label, "not a name: letters a-z, digits and -, at most 63, starting and ending with a letter or digit")
}

// nodeName reads a DNS name that is also the value of a label, as the name of a
// node is in kubernetes.io/hostname.
func (r *reader) nodeName(v value) string {
	if n := follow(v.node); n.Kind == yaml.ScalarNode && strings.ContainsAny(n.Value, "[]{}*") {
		r.fault(v.path, "write a range as w-[001-400]", "%q is neither the name of a host nor a range of names", n.Value)
		return ""
	}
	name := r.dnsName(v)
	if len(content.IsLabelValue(name)) > 0 {
		r.fault(v.path, "use a shorter one: it need not be the host's own name", "%q has %d characters, and a node's name at most 63", name, len(name))
		return ""
	}
	return name
}

// dnsName reads an RFC 1123 subdomain: labels joined by dots.
func (r *reader) dnsName(v value) string {
	return r.valid(v, content.IsDNS1123Subdomain, "not a DNS name: letters a-z, digits, - and dots, at most 253")
}

func (r *reader) labelValue(v value) string {
	return r.valid(v, content.IsLabelValue, "not a label value: letters, digits, -, _ and dots, at most 63, starting and ending with a letter or digit")
}

// valid reads a text that a rule accepts. The messages of Kubernetes' rules
// contain a regular expression; problem replaces them.
func (r *reader) valid(v value, rule func(string) []string, problem string) string {
	s := r.text(v)
	if s == "" || len(rule(s)) == 0 {
		return s
	}
	hint := ""
	if lower := strings.ToLower(s); len(rule(lower)) == 0 {
		hint = fmt.Sprintf("write %q", lower)
	}
	r.fault(v.path, hint, "%q is %s", s, problem)
	return ""
}

// kubernetes reads a version of a supported minor release. Which patch releases there are
// depends on the bundles.
func (r *reader) kubernetes(v value) string {
	s := r.text(v)
	const number = `(0|[1-9][0-9]*)`
	form := regexp.MustCompile(`^v?` + number + `\.` + number + `\.` + number + `$`)
	bare := strings.TrimPrefix(s, "v")
	near := kubernetes.Nearest(bare).Version
	switch {
	case s == "":
	case !form.MatchString(s):
		r.fault(v.path, "write it as "+near, "%q is not a version in the form MAJOR.MINOR.PATCH", s)
	case !kubernetes.Supported(bare):
		r.fault(v.path, "the nearest version is "+near, "%q cannot be installed by this muster, which has %s", s, kubernetes.Minors())
	case s != bare:
		r.fault(v.path, fmt.Sprintf("write %q", bare), "%q starts with a v", s)
	}
	return s
}

// runtime accepts containerd only, and explains what to do with other values.
func (r *reader) runtime(v value) {
	switch s := r.text(v); s {
	case "", "containerd":
	case "docker", "dockershim", "cri-dockerd":
		r.fault(v.path, "remove this line: containerd runs the same images; Docker may not run on the hosts beside it",
			"%q is no longer a runtime: Docker was removed from Kubernetes in 1.24", s)
	default:
		r.fault(v.path, "remove this line or write containerd", "%q is not a runtime this version installs", s)
	}
}

func (r *reader) cni(v value) string {
	s := r.text(v)
	if s != "" && s != Flannel && s != UnderlayCNI && s != CustomCNI {
		r.fault(v.path, "write "+Flannel+", "+UnderlayCNI+", or "+CustomCNI+" for a network that you install", "%q is not a CNI this version installs", s)
	}
	return s
}

func (r *reader) encapsulation(v value) string {
	s := r.text(v)
	if s != "" && s != Auto && s != CrossSubnet && s != Always {
		r.fault(v.path, "write "+Auto+", "+CrossSubnet+" or "+Always, "%q is not an encapsulation mode", s)
	}
	return s
}

func (r *reader) prefix(v value, to []netip.Prefix) []netip.Prefix {
	s := r.text(v)
	if s == "" {
		return to
	}
	p, err := netip.ParsePrefix(s)
	switch {
	case err != nil || p.Addr().Is4In6():
		r.fault(v.path, "write it as 10.244.0.0/16", "%q is not a CIDR", s)
	case p != p.Masked():
		r.fault(v.path, fmt.Sprintf("write %s", p.Masked()), "%q has host bits set", s)
	default:
		return append(to, p)
	}
	return to
}

// hostAddresses reads one address or a list of them. It returns none if one is
// invalid.
func (r *reader) hostAddresses(v value) []addressText {
	var all []addressText
	add := func(v value) { all = append(all, addressText{r.hostAddress(v), v.path}) }
	if follow(v.node).Kind != yaml.SequenceNode {
		add(v)
	} else if r.list(v, add); len(all) == 0 {
		r.fault(v.path, "write the address the cluster's hosts use among themselves", "no address")
	}
	if slices.ContainsFunc(all, func(a addressText) bool { return !a.IsValid() }) {
		return nil
	}
	return all
}

// hostAddress reads an address that other hosts can reach.
func (r *reader) hostAddress(v value) netip.Addr {
	s := r.text(v)
	if s == "" {
		return netip.Addr{}
	}
	a, err := netip.ParseAddr(s)
	if err != nil {
		hint := ""
		if ap, err := netip.ParseAddrPort(s); err == nil {
			hint = fmt.Sprintf("write address: %s and ssh: {port: %d}", ap.Addr(), ap.Port())
		} else if p, err := netip.ParsePrefix(s); err == nil {
			hint = fmt.Sprintf("write %s", p.Addr())
		} else if _, ok := parseRange(s); ok || numberRange.MatchString(s) {
			hint = "a range of addresses needs a range of names, such as w-[1-9]"
			if strings.HasPrefix(v.path, "pools[") {
				hint = "write one entry for each machine"
			}
		} else if login, ok := ParseJump(s); ok && login.User != "" {
			hint = fmt.Sprintf("write the IP address alone, and ssh: {user: %s}", login.User)
		} else if ok && strings.ContainsFunc(s, unicode.IsLetter) {
			hint = fmt.Sprintf("write the IP address; to log in by name, add ssh: {host: %s}", login.Host)
		}
		r.fault(v.path, hint, "%q is not an IP address", s)
		return netip.Addr{}
	}
	a = a.Unmap()
	if a.Zone() != "" || !a.IsGlobalUnicast() {
		r.fault(v.path, "write the address the cluster's hosts use among themselves; set ssh.host if SSH needs another address",
			"%s is not an address that other hosts can reach", s)
		return netip.Addr{}
	}
	return a
}

func (r *reader) role(v value, to []Role) []Role {
	s := r.text(v)
	role := Role(s)
	switch known := []string{string(ControlPlane), string(Etcd), string(Worker)}; {
	case s == "":
		return to
	case slices.Contains(to, role) && !r.clean(v.path[:strings.LastIndexByte(v.path, '[')]):
		return to // the role in the list may be a correction of a misspelt one
	case slices.Contains(to, role):
		r.fault(v.path, "remove it", "role %q is given twice", s)
	case slices.Contains(known, s):
		return append(to, role)
	default:
		hint := "roles: " + strings.Join(known, ", ")
		meant := Role(cmp.Or(nearest.One(s, known), string(otherRoleName(s))))
		if meant != "" {
			hint = fmt.Sprintf("did you mean %q?", meant)
		}
		r.fault(v.path, hint, "%q is not a role", s)
		if meant != "" && !slices.Contains(to, meant) {
			return append(to, meant) // so that checks of the roles do not report it again
		}
	}
	return to
}

// otherRoleName translates the role names of other installers.
func otherRoleName(s string) Role {
	switch s {
	case "master", "controller", "server":
		return ControlPlane
	case "node", "agent", "minion":
		return Worker
	}
	return ""
}

// namesOrAddresses reads a list, and sorts it.
func (r *reader) namesOrAddresses(v value) []string {
	var all []string
	r.list(v, func(v value) {
		if name := r.nameOrAddress(v); name != "" {
			all = append(all, name)
		}
	})
	slices.Sort(all)
	return slices.Compact(all)
}

// nameOrAddress reads a DNS name, possibly with a wildcard as certificates allow,
// or an IP address, which it normalises.
func (r *reader) nameOrAddress(v value) string {
	s := r.text(v)
	if a, err := netip.ParseAddr(s); err == nil && a.Zone() == "" {
		return a.Unmap().String()
	}
	if s != "" && len(content.IsDNS1123Subdomain(strings.TrimPrefix(s, "*."))) > 0 {
		r.fault(v.path, "", "%q is neither a DNS name nor an IP address", s)
		return ""
	}
	return s
}

func (r *reader) endpoint(v value) string {
	s := r.text(v)
	if s == "" {
		return ""
	}
	host, port, err := net.SplitHostPort(s)
	n, errPort := strconv.Atoi(port)
	_, errAddr := netip.ParseAddr(host)
	if err != nil || errPort != nil || n < 1 || n > 65535 || errAddr != nil && len(content.IsDNS1123Subdomain(host)) > 0 {
		r.fault(v.path, "write it as api.example.org:6443", "%q is not host:port", s)
		return ""
	}
	return net.JoinHostPort(host, strconv.Itoa(n))
}
