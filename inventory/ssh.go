// SPDX-License-Identifier: Apache-2.0

package inventory

import (
	"encoding/base64"
	"encoding/binary"
	"fmt"
	"net"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"
	"k8s.io/apimachinery/pkg/api/validate/content"

	"github.com/muster-project/muster/internal/inventoryfile/shape"
	"github.com/muster-project/muster/internal/text/nearest"
)

// maxHops bounds a chain of bastions. It also ends the walk through an anchored
// mapping that contains itself.
const maxHops = 4

// sshText is an ssh section as written: fields that it leaves out are nil or
// zero.
type sshText struct {
	SSH     // without Agent, Bastion
	agent   *bool
	bastion *sshText
	direct  bool // "bastion: none"
	hops    int  // how many bastions lie between this section and its host
}

func (s *sshText) keys() []key {
	keyFiles := field(&s.Keys, func(r *reader, v value) []string { return append(s.Keys, r.paths(v)...) }).shaped(textOrList)
	return []key{
		{"host", field(&s.Host, (*reader).sshHost), "", "name or address to connect to, if it differs from the host's address; only in a host's entry"},
		{"port", field(&s.Port, (*reader).port), "22", "port of the SSH server"},
		{"user", field(&s.User, (*reader).user), "root", "user to log in as; a user other than root needs sudo"},
		{"key", keyFiles.unwritten(), "", "private key files; default: the keys from ~/.ssh/config, the SSH agent and the usual files in ~/.ssh"},
		{"keys", keyFiles.inOneLine(), "", "another name for key"},
		{"agent", optionalFlag(&s.agent), "true", "use the keys of the SSH agent"},
		{"knownHosts", field(&s.KnownHosts, (*reader).paths).shaped(textOrList).inOneLine(), "~/.ssh/known_hosts",
			"known_hosts files against which host keys are verified"},
		{"hostKey", field(&s.HostKey, (*reader).hostKey), "", "the host's public SSH key, which is used instead of knownHosts; only in a host's entry"},
		{"firstContact", field(&s.FirstContact, (*reader).firstContact).shaped(shape.OneOf(Refuse, AcceptNew)), Refuse,
			"whether to refuse or accept an unknown host key"},
		{"bastion", s.bastionBinding(), "", "jump host: user@host:port, or a mapping with the keys of ssh; none connects directly"},
		{"local", flag(&s.Local), "false", "skip SSH when muster runs on this host itself; only in a host's entry"},
		{"machineID", field(&s.MachineID, (*reader).machineID), "", "content of the host's /etc/machine-id, by which local recognizes it; only in a host's entry"},
	}
}

func (s *sshText) bastionBinding() binding {
	return binding{
		shape: shape.EitherOf(shape.One(shape.Text), sectionShape[sshText]("ssh")),
		read:  func(r *reader, v value) { s.bastion, s.direct = r.bastion(v, s.hops+1) },
		normal: func() any {
			switch {
			case s.bastion != nil:
				return normalOf(s.bastion.keys())
			case s.direct:
				return "none"
			}
			return nil
		},
	}
}

// text is the inverse of sshText.value.
func (s SSH) text() sshText {
	written := sshText{SSH: s, agent: &s.Agent, direct: s.Direct}
	if s.Bastion != nil {
		written.bastion = new(s.Bastion.text())
	}
	return written
}

func (r *reader) hostSSH(v value) sshText { return r.ssh(v, 0) }

// commonSSH reads a section for several hosts.
func (r *reader) commonSSH(v value) sshText {
	return r.ssh(v, 0, "host", "hostKey", "machineID", "local")
}

// ssh reads a section. refused are the keys that belong to one host, and not here.
func (r *reader) ssh(v value, hops int, refused ...string) sshText {
	s := sshText{hops: hops}
	keys := s.keys()
	for i, k := range keys {
		if slices.Contains(refused, k.name) {
			keys[i].read = func(r *reader, v value) {
				r.fault(v.path, "move it to the ssh section of the host", "belongs to one host")
				k.read(r, v)
			}
		}
	}
	r.section(v, keys)
	return s
}

// bastion reads the hops before a host: a mapping like ssh, or the short form of
// OpenSSH's ProxyJump (user@host:port, several joined by commas, or none). hops
// counts the bastions so far.
func (r *reader) bastion(v value, hops int) (b *sshText, direct bool) {
	if hops > maxHops {
		r.fault(v.path, "", "more than %d bastions in a row", maxHops)
		return nil, false
	}
	if follow(v.node).Kind == yaml.MappingNode {
		s := r.ssh(v, hops, "local")
		if !r.given(v.path + ".host") {
			r.fault(v.path, "", "host is missing")
		}
		return &s, false
	}
	s := r.text(v)
	if s == "none" || s == "" {
		return nil, s == "none"
	}
	jumps := strings.Split(s, ",")
	if hops+len(jumps)-1 > maxHops {
		r.fault(v.path, "", "more than %d bastions in a row", maxHops)
		return nil, false
	}
	for _, jump := range jumps {
		j, ok := ParseJump(strings.TrimSpace(jump))
		if !ok {
			r.fault(v.path, "write it as ops@jump.example.org:22", "%q is not a bastion", jump)
			return nil, false
		}
		b = &sshText{SSH: j, bastion: b}
	}
	return b, false
}

// ParseJump reads one hop of OpenSSH's ProxyJump: [user@]host[:port], with an
// IPv6 address in brackets when a port follows.
func ParseJump(s string) (SSH, bool) {
	var out SSH
	if i := strings.LastIndex(s, "@"); i >= 0 {
		out.User, s = s[:i], s[i+1:]
		if !validUser(out.User) {
			return SSH{}, false
		}
	}
	out.Host = strings.TrimSuffix(strings.TrimPrefix(s, "["), "]")
	if host, port, err := net.SplitHostPort(s); err == nil {
		n, err := strconv.Atoi(port)
		if err != nil || n < 1 || n > 65535 {
			return SSH{}, false
		}
		out.Host, out.Port = host, n
	}
	return out, validSSHHost(out.Host)
}

func (r *reader) sshHost(v value) string {
	s := r.text(v)
	if s == "" || validSSHHost(s) {
		return s
	}
	hint := ""
	if j, ok := ParseJump(s); ok {
		hint = "user and port have keys of their own; write host: " + j.Host
	}
	r.fault(v.path, hint, "%q is neither a host name nor an IP address", s)
	return ""
}

// validSSHHost also accepts aliases of ~/.ssh/config, which need not be DNS
// names.
func validSSHHost(s string) bool {
	if a, err := netip.ParseAddr(s); err == nil {
		return a.IsValid()
	}
	return len(s) <= 253 && len(content.IsDNS1123Subdomain(strings.ToLower(strings.ReplaceAll(s, "_", "-")))) == 0
}

// machineID reads the content of /etc/machine-id; see machine-id(5).
func (r *reader) machineID(v value) string {
	s := r.text(v)
	if s != "" && (len(s) != 32 || strings.Trim(s, "0123456789abcdef") != "") {
		r.fault(v.path, "copy the line of /etc/machine-id on that host", "%q is not a machine ID", s)
		return ""
	}
	return s
}

func (r *reader) user(v value) string {
	s := r.text(v)
	if s != "" && !validUser(s) {
		r.fault(v.path, "", "%q is not a user name", s)
		return ""
	}
	return s
}

func validUser(s string) bool {
	return s != "" && s[0] != '-' && !strings.ContainsFunc(s, func(c rune) bool { return !isWord(c) && c != '.' && c != '@' && c != '\\' && c != '$' })
}

// paths reads one path or a list of them.
func (r *reader) paths(v value) (to []string) {
	add := func(v value) {
		switch s := r.text(v); {
		case s == "":
		case strings.ContainsAny(s, "\x00\n"):
			r.fault(v.path, "", "%q is not a path", s)
		case strings.HasPrefix(s, "~") && !strings.HasPrefix(s, "~/"):
			r.fault(v.path, "only ~/ is replaced, by your home directory", "%q is not a path this program can read", s)
		default:
			to = append(to, r.beside(v, s))
		}
	}
	r.oneOrList(v, add)
	return to
}

func (r *reader) firstContact(v value) string {
	switch s := r.text(v); s {
	case "", Refuse, AcceptNew:
		return s
	case "no", "off", "yes", "true", "false":
		r.fault(v.path, fmt.Sprintf("write %s or %s; a changed key is always refused", Refuse, AcceptNew), "%q is not a first-contact policy", s)
	default:
		hint := fmt.Sprintf("policies: %s, %s", Refuse, AcceptNew)
		if near := nearest.One(s, []string{Refuse, AcceptNew}); near != "" {
			hint = fmt.Sprintf("did you mean %q?", near)
		}
		r.fault(v.path, hint, "%q is not a first-contact policy", s)
	}
	return ""
}

// hostKey reads a public key as written in known_hosts and *.pub files, and drops
// the comment after it.
func (r *reader) hostKey(v value) string {
	s := r.text(v)
	if s == "" {
		return ""
	}
	parts := strings.Fields(s)
	if len(parts) >= 2 && embeddedKeyType(parts[1]) == parts[0] {
		return parts[0] + " " + parts[1]
	}
	hint := "copy the line of /etc/ssh/ssh_host_ed25519_key.pub on that host"
	switch {
	case strings.HasPrefix(v.path, "bundleKeys"):
		hint = "copy the line of ~/.ssh/id_ed25519.pub of whoever signs bundles"
	case strings.HasPrefix(v.path, "backup.recipients"):
		hint = "copy the line of ~/.ssh/id_ed25519.pub of the person who may decrypt backups"
	}
	r.fault(v.path, hint, "not a public key (type and base64)")
	return ""
}

// embeddedKeyType returns the type stated in the key's own bytes (RFC 4253,
// section 6.6).
func embeddedKeyType(b64 string) string {
	data, err := base64.StdEncoding.DecodeString(b64)
	if err != nil || len(data) < 4 {
		return ""
	}
	size := binary.BigEndian.Uint32(data)
	if uint64(size) > uint64(len(data)-4) {
		return ""
	}
	return string(data[4 : 4+size])
}
