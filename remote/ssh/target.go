// SPDX-License-Identifier: Apache-2.0

package ssh

import (
	"cmp"
	"context"
	"fmt"
	"net"
	"os"
	"os/user"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/muster-project/muster/inventory"
)

// maxHops limits a chain of bastions; a ProxyJump can refer to itself.
const maxHops = 8

// hop is one machine of a chain, with all settings of the inventory and of
// OpenSSH's configuration applied.
type hop struct {
	alias        string // name used by the operator
	host         string
	port         int
	user         string
	network      string   // tcp, tcp4 or tcp6
	proxy        string   // a command that connects to the machine with its standard streams
	keys         []string // files, absolute
	certificates []string // likewise
	named        bool     // the keys are configured, not the default ones
	agent        string   // socket of the SSH agent; empty if there is none
	password     string   // tried after the keys; only for a first login
	onlyKeys     bool     // of the agent's keys, use only those that are in keys too
	knownHosts   []string // all that are read
	ownHosts     string   // the one of them that is written; empty if there is none
	keyName      string   // name of the machine in known_hosts, if not host and port
	hashNames    bool     // write hashed names to known_hosts
	hostKey      string
	firstContact string
	algorithms   algorithms
	timeout      time.Duration // ConnectTimeout; 0 if it is not set
	bastion      bool
	local        bool // it is this computer
}

func (h hop) address() string { return net.JoinHostPort(h.host, strconv.Itoa(h.port)) }

// configWithin limits how long the conditions of a configuration may take: they
// may use a network, and this computer may be busy.
const configWithin = 2 * time.Minute

// route returns the machines of the chain, the host itself last.
func route(ctx context.Context, host inventory.Host, o Options) ([]hop, error) {
	ctx, cancel := context.WithTimeout(ctx, configWithin)
	defer cancel()
	c, err := newClient(o)
	if err != nil {
		return nil, err
	}
	s := host.SSH
	s.Host = cmp.Or(s.Host, host.Address.String())
	hops, err := router{client: c, options: o}.hops(ctx, s, nil, 0)
	if err != nil {
		return nil, err
	}
	for i := range hops {
		hops[i].bastion = i < len(hops)-1
	}
	return hops, nil
}

// router determines the chain of machines to a host.
type router struct {
	client  client
	options Options
}

// hops returns the chain that ends at s. The alias is looked up as by `ssh
// alias`, and only for what the inventory leaves out. keys are used for a machine
// without keys of its own.
func (r router) hops(ctx context.Context, s inventory.SSH, keys []string, depth int) ([]hop, error) {
	if depth > maxHops {
		return nil, fmt.Errorf("reach %s: more than %d bastions in a row; a ProxyJump of %s may refer to itself", s.Host, maxHops, r.client.source)
	}
	config, err := r.client.ask(ctx, s)
	if err != nil {
		return nil, err
	}
	if len(s.Keys) == 0 && config.open("identityfile") == "" {
		s.Keys = keys
	}
	h, err := r.hop(s, config)
	if err != nil {
		return nil, err
	}
	before, err := r.bastion(s, config, &h)
	if err != nil || before == nil {
		return []hop{h}, err
	}
	hops, err := r.hops(ctx, *before, s.Keys, depth+1)
	if err != nil {
		return nil, err
	}
	return append(hops, h), nil
}

func (r router) hop(s inventory.SSH, config settings) (hop, error) {
	h := hop{
		alias: s.Host, host: cmp.Or(config.get("hostname"), s.Host), port: s.Port, user: cmp.Or(s.User, config.get("user"), "root"),
		network: "tcp", onlyKeys: config.get("identitiesonly") == "yes", hashNames: config.get("hashknownhosts") == "yes",
		keyName: config.get("hostkeyalias"), hostKey: s.HostKey, firstContact: s.FirstContact,
	}
	var err error
	if h.algorithms, err = configured(config); err != nil {
		return hop{}, fmt.Errorf("reach %s: %s allows only %w", s.Host, r.client.source, err)
	}
	if seconds := config.value("connecttimeout"); seconds != "" {
		if h.timeout, err = time.ParseDuration(seconds + "s"); err != nil {
			return hop{}, fmt.Errorf("read the SSH configuration %s: invalid ConnectTimeout for %s: %w", r.client.source, s.Host, err)
		}
	}
	switch config.get("addressfamily") {
	case "inet":
		h.network = "tcp4"
	case "inet6":
		h.network = "tcp6"
	}
	if h.port == 0 {
		text := cmp.Or(config.get("port"), "22")
		port, err := strconv.Atoi(text)
		if err != nil || port < 1 || port > 65535 {
			return hop{}, fmt.Errorf("read the SSH configuration %s: %q is not a port (for %s)", r.client.source, text, s.Host)
		}
		h.port = port
	}
	r.keys(&h, s, config)
	r.hosts(&h, s, config)
	return h, nil
}

// hosts sets the known_hosts files. Those of the inventory replace the operator's
// own; those in /etc/ssh are always read.
func (r router) hosts(h *hop, s inventory.SSH, config settings) {
	for _, f := range s.KnownHosts {
		h.knownHosts = append(h.knownHosts, inventory.ExpandHome(f, r.options.Home))
	}
	if len(s.KnownHosts) == 0 {
		h.knownHosts = strings.Fields(config.value("userknownhostsfile"))
	}
	if len(s.KnownHosts) == 0 && len(config) == 0 && r.options.Home != "" {
		h.knownHosts = []string{filepath.Join(r.options.Home, ".ssh", "known_hosts")}
	}
	if len(h.knownHosts) > 0 {
		h.ownHosts = h.knownHosts[0]
	}
	h.knownHosts = append(h.knownHosts, strings.Fields(config.value("globalknownhostsfile"))...)
}

// keys sets the keys to try: the inventory's, or the configuration's, or
// OpenSSH's default ones; and the agent.
func (r router) keys(h *hop, s inventory.SSH, config settings) {
	home := r.options.Home
	for _, k := range s.Keys {
		h.keys = append(h.keys, inventory.ExpandHome(k, home))
	}
	if len(s.Keys) == 0 {
		for _, k := range config["identityfile"] {
			if k == unset["identityfile"] {
				continue
			}
			h.named = true
			if !strings.EqualFold(k, "none") {
				h.keys = append(h.keys, h.file(k, home))
			}
		}
		for _, f := range config["certificatefile"] {
			h.certificates = append(h.certificates, h.file(f, home))
		}
	}
	h.named = h.named || len(h.keys) > 0
	if !h.named && home != "" {
		for _, name := range []string{"id_ed25519", "id_ecdsa", "id_rsa"} {
			h.keys = append(h.keys, filepath.Join(home, ".ssh", name))
		}
	}
	if !s.Agent {
		return
	}
	switch socket := config.get("identityagent"); {
	case socket == "", socket == "SSH_AUTH_SOCK":
		h.agent = r.options.AgentSocket
	case strings.HasPrefix(socket, "$"):
		h.agent = os.ExpandEnv(socket)
	case !strings.EqualFold(socket, "none"):
		h.agent = h.file(socket, home)
	}
}

// expand replaces the tokens of ssh_config(5), TOKENS. OpenSSH prints some values
// without replacing them.
func (h hop) expand(text, home string) string {
	local, _ := os.Hostname() // empty if it has none
	short, _, _ := strings.Cut(local, ".")
	me, id := "", strconv.Itoa(os.Getuid())
	if u, err := user.Current(); err == nil {
		me = u.Username
	}
	return strings.NewReplacer("%%", "%", "%d", home, "%h", h.host, "%i", id, "%k", cmp.Or(h.keyName, h.alias), "%L", short, "%l", local,
		"%n", h.alias, "%p", strconv.Itoa(h.port), "%r", h.user, "%u", me).Replace(text)
}

var variable = regexp.MustCompile(`\$\{[^}]*\}`)

// file expands the name of a file.
func (h hop) file(name, home string) string {
	return inventory.ExpandHome(variable.ReplaceAllStringFunc(h.expand(name, home), os.ExpandEnv), home)
}

// bastion returns the hop before s: the inventory's, or the configuration's. If
// the configuration has a ProxyCommand instead, it is set in h.
func (r router) bastion(s inventory.SSH, config settings, h *hop) (*inventory.SSH, error) {
	if s.Bastion != nil || s.Direct {
		return s.Bastion, nil
	}
	jumps := config.value("proxyjump")
	if jumps == "" {
		if command := config.value("proxycommand"); command != "" {
			h.proxy = h.expand(command, r.options.Home)
		}
		return nil, nil
	}
	var before *inventory.SSH
	for _, jump := range strings.Split(jumps, ",") {
		j, ok := inventory.ParseJump(strings.TrimPrefix(strings.TrimSpace(jump), "ssh://"))
		if !ok {
			return nil, fmt.Errorf("read the SSH configuration %s: ProxyJump %q is not user@host:port", r.client.source, jump)
		}
		j.Agent, j.KnownHosts, j.FirstContact, j.Bastion = s.Agent, s.KnownHosts, s.FirstContact, before
		before = &j
	}
	return before, nil
}
