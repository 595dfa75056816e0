// SPDX-License-Identifier: Apache-2.0

package inventory

import (
	"cmp"
	"fmt"
	"net"
	"net/netip"
	"net/url"
	"os"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
	"k8s.io/apimachinery/pkg/api/validate/content"

	"github.com/muster-project/muster/internal/credentials/secret"
	"github.com/muster-project/muster/internal/text/textfile"
)

// ClusterRegistry is the name that the registry of the add-on "registry" has in images.
const ClusterRegistry = "registry.muster.local"

// AnyRegistry is the key of Registries.Mirrors for the registries without mirrors of their own.
const AnyRegistry = "*"

// Registries configures where containerd pulls images from.
type Registries struct {
	// Only are the registries to which hosts may connect, sorted; nil: all. ClusterRegistry is
	// always allowed.
	Only []string
	// Mirrors are the URLs that are tried before a registry, in this order, by its name.
	Mirrors map[string][]string
	Servers []RegistryServer // sorted by name
}

// RegistryServer is how hosts connect to a registry or a mirror.
type RegistryServer struct {
	Name     string   // host or host:port
	CA       TextFile // PEM; none: the CAs of the hosts
	User     string   // empty: without a login
	Password Password
}

// Password is in a file or in an environment variable of the operator's computer.
type Password struct {
	File, Variable string
	// Text is empty if the inventory was read by Parse, or if this computer does not have the password.
	Text secret.Text
}

// Source returns where the password is.
func (p Password) Source() string {
	if p.Variable != "" {
		return "the environment variable " + p.Variable
	}
	return "the file " + p.File
}

// Server returns the settings for a registry or a mirror by its host. Without an entry only Name is set.
func (r Registries) Server(name string) RegistryServer {
	for _, s := range r.Servers {
		if s.Name == name {
			return s
		}
	}
	return RegistryServer{Name: name}
}

// Allows reports whether hosts may connect to a registry.
func (r Registries) Allows(name string) bool {
	return r.Only == nil || name == ClusterRegistry || slices.Contains(r.Only, name)
}

// in returns the entry of a file in dir, to which its relative paths refer.
func (r Registries) in(dir string) Registries {
	r.Servers = slices.Clone(r.Servers)
	for n, s := range r.Servers {
		if s.CA.Path != "" {
			r.Servers[n].CA.Path = inDir(dir, s.CA.Path)
		}
		if s.Password.File != "" {
			r.Servers[n].Password.File = inDir(dir, s.Password.File)
		}
	}
	return r
}

func (r *Registries) keys() []key {
	servers := map[string]RegistryServer{}
	for _, s := range r.Servers {
		servers[s.Name] = s
	}
	byName := namedSections("registries.servers", &servers, nil)
	return []key{
		{"only", field(&r.Only, (*reader).allowedRegistries).inOneLine(), "", "registries that hosts may connect to; default: all"},
		{"mirrors", field(&r.Mirrors, (*reader).mirrors), "", "mirror URLs to try before a registry, by the registry's name; * matches the other registries"},
		{"servers", field(&r.Servers, (*reader).registryServers).shaped(byName.shape).written(byName.normal), "",
			"CA and credentials for a registry or a mirror, by its name"},
	}
}

func (r *reader) registries(v value) Registries {
	var all Registries
	r.section(v, all.keys())
	slices.Sort(all.Only)
	all.Only = slices.Compact(all.Only)
	slices.SortFunc(all.Servers, func(a, b RegistryServer) int { return cmp.Compare(a.Name, b.Name) })
	return all
}

func (r *reader) allowedRegistries(v value) (all []string) {
	r.list(v, func(v value) {
		if name := r.registry(v, r.text(v)); name != "" {
			all = append(all, name)
		}
	})
	if len(all) == 0 && r.clean(v.path) {
		r.fault(v.path, "write ["+ClusterRegistry+"] for the add-on registry alone, or remove the key to allow all", "no registry is allowed")
	}
	return all
}

func (r *reader) mirrors(v value) map[string][]string {
	all := map[string][]string{}
	r.byRegistry(v, "docker.io: [https://mirror.example.org]", func(name string, v value) { all[name] = each((*reader).mirror)(r, v) })
	return orNil(all)
}

func (r *reader) registryServers(v value) (all []RegistryServer) {
	r.byRegistry(v, "registry.example.org: {ca: ca.pem}", func(name string, v value) { all = append(all, r.registryServer(name, v)) })
	return all
}

// byRegistry reads a mapping whose keys are registries.
func (r *reader) byRegistry(v value, example string, read func(name string, v value)) {
	r.entries(v, "registries", example, func(key string, item value) {
		if key != AnyRegistry || !strings.HasSuffix(v.path, ".mirrors") {
			key = r.registry(item, key)
		}
		read(key, item) // also with a wrong name: its value may have faults, too
	})
}

// registry checks the name of a registry as it is in images.
func (r *reader) registry(v value, name string) string {
	bare := strings.TrimPrefix(strings.TrimPrefix(name, "https://"), "http://")
	bare, _, below := strings.Cut(bare, "/")
	host := bare
	if h, port, err := net.SplitHostPort(bare); err == nil && port != "" {
		host = h
	}
	_, errAddress := netip.ParseAddr(strings.Trim(host, "[]"))
	switch {
	case name == "":
	case slices.Contains([]string{"index.docker.io", "registry-1.docker.io", "hub.docker.com"}, host):
		r.fault(v.path, "write docker.io", "images of Docker Hub do not have the name %q", name)
	case errAddress != nil && len(content.IsDNS1123Subdomain(host)) > 0:
		r.fault(v.path, "write it as docker.io or registry.example.org:5000", "%q is not the name of a registry", name)
	case below || bare != name:
		r.fault(v.path, "write "+bare, "%q must be only the name of a registry", name)
	default:
		return name
	}
	return ""
}

// mirror reads the URL of a mirror.
func (r *reader) mirror(v value) string {
	s := r.text(v)
	if s == "" {
		return ""
	}
	u, err := url.Parse(s)
	switch {
	case err != nil || u.Scheme != "https" && u.Scheme != "http" || u.Hostname() == "" || u.RawQuery+u.Fragment != "":
		r.fault(v.path, "write it as https://mirror.example.org, followed by the mirror's path prefix, if it has one", "not the URL of a mirror")
	case u.User != nil:
		r.fault(v.path, "write its user and password into registries.servers", "a user name or password in this file would appear in every plan")
	default:
		return s
	}
	return ""
}

func (s *RegistryServer) keys() []key {
	return []key{
		{"ca", field(&s.CA, (*reader).caFile), "", "file with the server's CA; default: the system CAs of the hosts"},
		{"user", field(&s.User, (*reader).registryUser), "", "user name for the registry"},
		{"password", section("registries.servers.password", &s.Password, (*reader).password), "", "where muster reads the password: a file or an environment variable"},
	}
}

func (r *reader) registryUser(v value) string {
	user := r.text(v)
	if strings.Contains(user, ":") { // RFC 7617, section 2
		r.fault(v.path, "", "%q contains a colon, which a user name cannot contain", user)
	}
	return user
}

func (r *reader) registryServer(name string, v value) RegistryServer {
	s := RegistryServer{Name: name}
	r.section(v, s.keys())
	if password := s.Password.File + s.Password.Variable; r.clean(v.path) && (s.User == "") != (password == "") {
		r.fault(v.path, "write both, or none", "a login needs user and password")
	}
	return s
}

func (p *Password) keys() []key {
	return []key{
		{"file", field(&p.File, (*reader).localPath), "", "file on your computer that contains the password"},
		{"variable", field(&p.Variable, (*reader).text), "", "environment variable on your computer that contains the password"},
	}
}

// password reads where a password is. Without it other commands than apply work, so that it is no
// fault if this computer does not have it.
func (r *reader) password(v value) Password {
	const hint = "write {file: registry.password} or {variable: REGISTRY_PASSWORD}, of this computer"
	var p Password
	if follow(v.node).Kind == yaml.ScalarNode {
		r.fault(v.path, hint, "a password in this file would be stored in every backup")
		return p
	}
	r.section(v, p.keys())
	if r.clean(v.path) && (p.File == "") == (p.Variable == "") {
		r.fault(v.path, hint, "a password is in one place")
	}
	switch {
	case r.dir == "":
	case p.Variable != "":
		p.Text = secret.Text(os.Getenv(p.Variable))
	case p.File != "":
		text, _ := os.ReadFile(inDir(r.dir, p.File)) // the step that needs it reports that it is missing
		p.Text = secret.Text(strings.TrimRight(textfile.Decode(string(text)), "\r\n"))
	}
	return p
}

// checkRegistries compares the mirrors with the rest of the entry.
func checkRegistries(r *reader, f file) {
	all := f.inv.Registries
	for name, urls := range all.Mirrors {
		for i, one := range urls {
			u, err := url.Parse(one)
			if err != nil || one == "" {
				continue
			}
			path := child("registries.mirrors", name) + fmt.Sprintf("[%d]", i)
			switch {
			case slices.Index(urls, one) < i:
				r.fault(path, "remove it", "%s is given twice", one)
			case !all.Allows(u.Host) && r.clean("registries.only"):
				r.fault(path, "add it there", "registries.only does not have %s", u.Host)
			case u.Scheme == "http" && all.Server(u.Host).User != "":
				r.fault(path, "write https", "the password for %s would be sent without encryption", u.Host)
			}
		}
	}
}
