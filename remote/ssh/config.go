// SPDX-License-Identifier: Apache-2.0

package ssh

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"syscall"

	"github.com/muster-project/muster/inventory"
)

// settings are the options that OpenSSH's client uses for a destination: the
// values of each keyword, which is in lower case.
type settings map[string][]string

func (s settings) get(key string) string {
	if len(s[key]) == 0 {
		return ""
	}
	return s[key][0]
}

// value returns the first value of a keyword, and "" for "none".
func (s settings) value(key string) string {
	if v := s.get(key); !strings.EqualFold(v, "none") {
		return v
	}
	return ""
}

// open returns the first value of a keyword, and "" if it is that of unset.
func (s settings) open(key string) string {
	if v := s.get(key); v != unset[key] {
		return v
	}
	return ""
}

// unset is the end of the configuration that is given to OpenSSH. The first value
// of a keyword applies, so these are returned only if no file has one. The
// algorithms are in an order that no file would have.
var unset = map[string]string{
	"ciphers":           "aes256-ctr,aes128-ctr,aes192-ctr",
	"identityfile":      "/not/configured",
	"kexalgorithms":     "ecdh-sha2-nistp521,curve25519-sha256,ecdh-sha2-nistp256",
	"macs":              "hmac-sha2-512,hmac-sha1,hmac-sha2-256",
	"hostkeyalgorithms": "rsa-sha2-256,ssh-ed25519,ecdsa-sha2-nistp521,rsa-sha2-512",
}

// client is the operator's OpenSSH client. Only ssh itself can read its
// configuration completely: it has conditions, which may run programs.
type client struct {
	program string // empty if not installed; then the configuration is not applied
	text    []byte // of the operator's file and that of the system
	source  string // the operator's own file, for messages
	home    string
	cache   *Cache
}

// newClient reads the configuration.
func newClient(o Options) (c client, err error) {
	if o.Home == "" && o.ConfigFile == "" {
		return c, nil
	}
	c.source = o.ConfigFile
	if c.source == "" {
		c.source = filepath.Join(o.Home, ".ssh", "config")
	}
	text, err := readConfig(c.source, o.Home)
	if err != nil {
		return c, fmt.Errorf("read the SSH configuration: %w", err)
	}
	if c.program, err = exec.LookPath("ssh"); err != nil {
		if len(bytes.TrimSpace(text)) > 0 {
			o.Logf("%s is not applied: the program ssh, which reads it, is not installed here (package openssh-client)", c.source)
		}
		return client{}, nil
	}
	if o.ConfigFile == "" { // as with `ssh -F`, a given file replaces the others
		for _, path := range []string{"/etc/ssh/ssh_config", "/usr/etc/ssh/ssh_config"} {
			system, err := os.ReadFile(path)
			if err == nil {
				text = withSystem(text, absolute(system, filepath.Dir(path)))
				break
			}
		}
	}
	c.text, c.home, c.cache = text, o.Home, o.Cache
	return c, nil
}

// withSystem appends the system's configuration to the operator's. Its first lines, such as Debian's Include, are for
// all hosts, and must not become part of the operator's last block.
func withSystem(own, system []byte) []byte {
	return slices.Concat(own, []byte("\nHost *\n"), system)
}

// write writes the configuration with muster's defaults to a temporary file, which the caller deletes.
func (c client) write() (file string, err error) {
	last := "Match all"
	if twice(c.text, c.home, 0) {
		last = "Match final all" // the first value applies, and the file is read twice
	}
	text := fmt.Appendf(nil, "%s\n%s\nUser root\n", c.text, last)
	if c.home != "" {
		dir := filepath.Join(c.home, ".ssh")
		text = fmt.Appendf(text, "UserKnownHostsFile \"%s/known_hosts\" \"%s/known_hosts2\"\n", dir, dir)
	}
	for key, value := range unset {
		text = fmt.Appendf(text, "%s %s\n", key, value)
	}
	f, err := os.CreateTemp("", "muster-ssh-config-")
	if err != nil {
		return "", err
	}
	_, err = f.Write(text)
	if err := errors.Join(err, f.Close()); err != nil {
		return "", errors.Join(err, os.Remove(f.Name()))
	}
	return f.Name(), nil
}

// readConfig returns the operator's configuration, empty if there is none. It is
// rewritten to have the same meaning in another directory and with another home
// directory than that of the password database, which ssh uses.
func readConfig(path, home string) ([]byte, error) {
	info, err := os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	if owner, ok := info.Sys().(*syscall.Stat_t); info.Mode().IsRegular() && ok &&
		(info.Mode()&0o022 != 0 || owner.Uid != 0 && int(owner.Uid) != os.Getuid()) {
		return nil, fmt.Errorf("%s can be changed by other users, and it names programs to run: `chmod go-w %s`, and `chown` it to you", path, path)
	}
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	text = absolute(text, filepath.Dir(path))
	if u, err := user.Current(); err == nil && home != "" && u.HomeDir != home {
		text = tilde.ReplaceAll(text, []byte("${1}"+strings.ReplaceAll(home, "$", "$$")+"/"))
	}
	return text, nil
}

var (
	tilde    = regexp.MustCompile(`(?m)([\s="])~/`)
	includes = regexp.MustCompile(`(?mi)^[ \t]*include[ \t=].*$`)
	relative = regexp.MustCompile(`([ \t="])([^ \t="/~][^ \t="]*)`)
)

// absolute makes the paths of included files absolute.
func absolute(text []byte, dir string) []byte {
	return includes.ReplaceAllFunc(text, func(line []byte) []byte {
		line = bytes.TrimLeft(line, " \t")
		files := relative.ReplaceAll(line[len("include"):], []byte("${1}"+strings.ReplaceAll(dir, "$", "$$")+"/${2}"))
		return append([]byte("Include"), files...)
	})
}

var final = regexp.MustCompile(`(?mi)^[ \t]*(match[ \t=].*\b(final|canonical)\b|canonicalizehostname[ \t=]+"?(yes|always))`)

// maxDepth is how deep OpenSSH lets files include each other.
const maxDepth = 16

// twice reports whether OpenSSH reads the configuration a second time, after the
// host's final name is known.
func twice(text []byte, home string, depth int) bool {
	if final.Match(text) {
		return true
	}
	for _, line := range includes.FindAll(text, -1) {
		for _, pattern := range strings.FieldsFunc(string(line), func(c rune) bool { return strings.ContainsRune(" \t=\"", c) })[1:] {
			files, _ := filepath.Glob(inventory.ExpandHome(pattern, home)) // ssh reports a bad pattern
			for _, file := range files {
				more, err := os.ReadFile(file)
				if err == nil && depth < maxDepth && twice(absolute(more, filepath.Dir(file)), home, depth+1) {
					return true
				}
			}
		}
	}
	return false
}

// ask returns the options that ssh would use for a destination. It passes what
// the inventory has, because conditions may depend on it.
func (c client) ask(ctx context.Context, s inventory.SSH) (settings, error) {
	if c.program == "" {
		return settings{}, nil
	}
	return c.cache.get(c.text, s, func() (settings, error) { return c.run(ctx, s) })
}

// run is ask without the cache.
func (c client) run(ctx context.Context, s inventory.SSH) (settings, error) {
	config, err := c.write()
	if err != nil {
		return nil, fmt.Errorf("write a temporary SSH configuration: %w", err)
	}
	defer os.Remove(config)
	args := []string{"-G", "-F", config}
	if s.User != "" {
		args = append(args, "-l", s.User)
	}
	if s.Port != 0 {
		args = append(args, "-p", strconv.Itoa(s.Port))
	}
	cmd := exec.CommandContext(ctx, c.program, append(args, "--", s.Host)...)
	var stderr tail
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if ctx.Err() != nil {
		return nil, fmt.Errorf("run ssh to read the configuration for %s: %w (a `Match exec` in %s may be waiting)", s.Host, context.Cause(ctx), c.source)
	}
	if err != nil {
		why := strings.ReplaceAll(strings.TrimSpace(string(stderr.bytes())), config, c.source)
		return nil, fmt.Errorf("read the SSH configuration %s for %s: %w: %s", c.source, s.Host, err, why)
	}
	all := settings{}
	for line := range strings.Lines(string(out)) {
		if key, value, ok := strings.Cut(strings.TrimSpace(line), " "); ok {
			all[key] = append(all[key], value)
		}
	}
	return all, nil
}
