// SPDX-License-Identifier: Apache-2.0

package importer

import (
	"fmt"
	"net/netip"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/muster-project/muster/internal/inventoryfile/draft"
	"github.com/muster-project/muster/internal/inventoryfile/importer/internal/ansible"
	"github.com/muster-project/muster/inventory"
)

var (
	// vagrantStart matches the first two lines of a machine. Vagrant and its plugins may print warnings before them.
	vagrantStart = regexp.MustCompile(`(?im)^[ \t]*Host[ \t]+\S.*\n\s*HostName[ \t]`)
	// vagrantOption matches a line of ssh_config(5).
	vagrantOption = regexp.MustCompile(`^([A-Za-z][A-Za-z0-9]*)(?:\s*=\s*|\s+)(.+)$`)
	// trailingComment matches a value with a word outside of quotes that begins with #.
	trailingComment = regexp.MustCompile(`^((?:[^"]|"[^"]*")*?)\s+#.*`)
	// planeName matches the names of machines that get the control plane.
	planeName = regexp.MustCompile(`control|master|(^|[-.])cp([-.\d]|$)`)
)

// vagrantIgnored are options that Vagrant writes and that muster does not need.
var vagrantIgnored = []string{
	"userknownhostsfile", "passwordauthentication", "identitiesonly", "preferredauthentications", "loglevel",
	"forwardagent", "forwardx11", "pubkeyacceptedkeytypes", "pubkeyacceptedalgorithms", "hostkeyalgorithms",
}

// vagrant reads the output of `vagrant ssh-config`, whose first machine begins at start.
func (r *reading) vagrant(text string, start int) error {
	var names []string // the last is that of the machine being read
	seen := make(map[string]bool)
	number := strings.Count(text[:start], "\n")
	for line := range strings.Lines(text[start:]) {
		number++
		if line = strings.TrimSpace(line); line == "" || line[0] == '#' {
			continue
		}
		option := vagrantOption.FindStringSubmatch(line)
		if option == nil || len(names) == 0 && !strings.EqualFold(option[1], "Host") {
			r.Leave(fmt.Sprintf("line %d", number), "it is not an SSH option; is it a message from Vagrant?")
			continue
		}
		key, value := option[1], strings.Trim(trailingComment.ReplaceAllString(option[2], "$1"), `"`)
		if !strings.EqualFold(key, "Host") {
			if err := r.vagrantOption(r.host(names[len(names)-1]), key, value); err != nil {
				return fmt.Errorf("line %d: %w", number, err)
			}
			continue
		}
		if seen[nodeName(value)] || strings.ContainsAny(value, "*?! \t") {
			return fmt.Errorf("line %d: Host %s does not name one more machine: import what `vagrant ssh-config` prints without --host", number, value)
		}
		h := r.host(nodeName(value))
		r.from(h, fmt.Sprintf("line %d", number))
		if names, seen[h.Name] = append(names, h.Name), true; len(names) > ansible.MaxHosts {
			return ansible.ErrTooManyHosts
		}
	}
	r.vagrantRoles(seen)
	if unknown := slices.DeleteFunc(names, func(name string) bool { return len(r.host(name).Address) > 0 }); len(unknown) > 0 {
		r.Leave("the addresses of "+strings.Join(unknown, ", "),
			"Vagrant prints only how this computer reaches them; give each a private_network in the Vagrantfile, and write that address as its `address`")
	}
	return nil
}

func (r *reading) vagrantOption(h *draft.Host, key, value string) error {
	switch lower := strings.ToLower(key); lower {
	case "hostname":
		h.SSH.Host = value
		if a, err := netip.ParseAddr(value); err == nil && !a.IsLoopback() && len(h.Address) == 0 {
			h.Address = draft.Addresses{value}
		}
	case "user":
		h.SSH.User = value
	case "port":
		port, err := strconv.ParseUint(value, 10, 16)
		if err != nil || port == 0 {
			return fmt.Errorf("%s %s: write a number from 1 to 65535", key, value)
		}
		h.SSH.Port = int(port)
	case "identityfile":
		if h.SSH.Key != "" && h.SSH.Key != value {
			r.Leave(key+" "+value, "if a host refuses its first key, write this one as ssh.key")
			break
		}
		h.SSH.Key = value
		// `vagrant destroy` empties this directory, and the next machine has another host key.
		if strings.Contains(value, "/machines/") && path.Base(value) == "private_key" {
			h.SSH.KnownHosts = path.Join(path.Dir(value), "known_hosts")
		}
	case "stricthostkeychecking":
		if value == "no" {
			r.Set(string(inventory.AcceptNew), "ssh", "firstContact")
		}
	case "proxycommand":
		r.Leave(key, "write the machine that it connects to as ssh.bastion")
	default:
		if !slices.Contains(vagrantIgnored, lower) {
			r.Leave(key, "")
		}
	}
	return nil
}

// vagrantRoles assigns roles by the names of the machines, as Vagrant has none.
func (r *reading) vagrantRoles(names map[string]bool) {
	var hosts []*draft.Host
	for i := range r.Hosts {
		if h := &r.Hosts[i]; len(h.Roles) == 0 && names[h.Name] {
			hosts = append(hosts, h)
		}
	}
	if len(hosts) == 0 {
		return
	}
	r.Note("The roles are guessed from the names of the machines.")
	for _, h := range hosts {
		switch {
		case slices.ContainsFunc(words(h.Name), notNode.MatchString):
			r.Note(h.Name + " has no role, as its name is not that of a node: delete it, or give it one.")
		case planeName.MatchString(h.Name):
			h.Roles = []inventory.Role{inventory.ControlPlane}
		case strings.Contains(h.Name, "etcd"):
			r.etcd[h.Name] = true
		default:
			h.Roles = []inventory.Role{inventory.Worker}
		}
	}
	for _, role := range []inventory.Role{inventory.ControlPlane, inventory.Worker} {
		if slices.ContainsFunc(r.Hosts, func(h draft.Host) bool { return slices.Contains(h.Roles, role) }) {
			continue
		}
		for _, h := range hosts {
			if len(h.Roles) > 0 { // not only a member of etcd
				h.Roles = append(h.Roles, role)
				if role == inventory.ControlPlane {
					break
				}
			}
		}
	}
}
