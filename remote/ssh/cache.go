// SPDX-License-Identifier: Apache-2.0

package ssh

import (
	"net/netip"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/muster-project/muster/inventory"
)

// Cache keeps what dials have learned. The zero value is empty; it is safe for concurrent use by dials with the same Options.
type Cache struct {
	// entries are what the program ssh has read from the configuration, which costs more than a login. Hosts to
	// which the same lines apply share an entry.
	entries sync.Map
	// silentAgents has the sockets of SSH agents that have not answered as keys. Later logins do not wait for them.
	silentAgents sync.Map
	hinted       atomic.Bool
}

// firstHint reports whether no other login has logged that it waits for an agent.
func (c *Cache) firstHint() bool { return c == nil || !c.hinted.Swap(true) }

func (c *Cache) noteSilent(agent string) {
	if c != nil {
		c.silentAgents.Store(agent, true)
	}
}

func (c *Cache) isSilent(agent string) (silent bool) {
	if c != nil {
		_, silent = c.silentAgents.Load(agent)
	}
	return silent
}

// cacheKey has all that the settings of a destination depend on.
type cacheKey struct {
	user string
	port int
	// Either the lines of the configuration that apply, or the host.
	lines, host string
}

type cacheEntry struct {
	mu       sync.Mutex
	settings settings // nil until ssh has answered
}

// get returns the settings of a destination, and calls ask unless they are known. Errors are not kept.
func (c *Cache) get(config []byte, s inventory.SSH, ask func() (settings, error)) (settings, error) {
	if c == nil {
		return ask()
	}
	key := cacheKey{user: s.User, port: s.Port, host: s.Host}
	lines, shared := applying(config, s.Host, 0)
	if shared = shared && isCanonical(s.Host); shared {
		key.lines, key.host, key.port = lines, "", min(s.Port, 1) // a port of the inventory overrides that of the settings
	}
	found, _ := c.entries.LoadOrStore(key, &cacheEntry{})
	e := found.(*cacheEntry)
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.settings != nil {
		return e.settings, nil
	}
	var err error
	if e.settings, err = ask(); shared {
		delete(e.settings, "hostname") // it is the name of each host
	}
	return e.settings, err
}

var plainName = regexp.MustCompile(`^[a-z][a-z0-9._-]*$`)

// isCanonical reports whether ssh leaves a host as it is written: it changes names to lower case, and
// addresses to their usual form.
func isCanonical(host string) bool {
	address, err := netip.ParseAddr(host)
	return err == nil && address.String() == host && address.Zone() == "" || plainName.MatchString(host)
}

var (
	configLine = regexp.MustCompile(`^(\w+)[ \t=]+(.*)$`)
	everyHost  = regexp.MustCompile(`(?i)^((final|canonical)\s+)?all$`)
	plainPath  = regexp.MustCompile(`^/[\w/.*?+@-]*$`)
	plainHosts = regexp.MustCompile(`^[\w./:*?!, \t-]*$`)
)

// applying returns the lines of a configuration, and of the files that it includes, that apply to a host
// (ssh_config(5)). shared is false if they may mean something else for another host, as with tokens, or
// if only ssh can select them.
func applying(text []byte, host string, depth int) (lines string, shared bool) {
	var all strings.Builder
	active := true
	for line := range strings.Lines(string(text)) {
		if line = strings.Trim(line, " \t\r\n"); line == "" || line[0] == '#' {
			continue
		}
		parts := configLine.FindStringSubmatch(line)
		if parts == nil {
			return "", false
		}
		switch keyword, value := strings.ToLower(parts[1]), parts[2]; {
		case keyword == "host":
			active, shared = selects(value, host), plainHosts.MatchString(value)
			line = keyword
		case keyword == "match":
			active, shared = true, everyHost.MatchString(value)
		case !active:
			continue
		case keyword == "include":
			line, shared = applyingIn(value, host, depth+1)
		default:
			shared = keyword != "hostname" && keyword != "canonicalizehostname" && !strings.Contains(value, "%")
		}
		if !shared {
			return "", false
		}
		if active {
			all.WriteString(line + "\n")
		}
	}
	return all.String(), true
}

// applyingIn is applying for the patterns of an Include.
func applyingIn(patterns, host string, depth int) (lines string, shared bool) {
	for pattern := range strings.FieldsSeq(patterns) {
		if !plainPath.MatchString(pattern) || depth > maxDepth {
			return "", false
		}
		files, _ := filepath.Glob(pattern) // plainPath has no characters that could be an error
		for _, file := range files {
			text, err := os.ReadFile(file)
			more, shared := applying(text, host, depth)
			if err != nil || !shared {
				return "", false
			}
			lines += "include\n" + more + "end\n"
		}
	}
	return lines, true
}

// selects reports whether the patterns of a Host line select a host.
func selects(patterns, host string) (selected bool) {
	for pattern := range strings.FieldsSeq(patterns) {
		pattern, negated := strings.CutPrefix(pattern, "!")
		is, _ := path.Match(pattern, host) // plainHosts has no characters that could be an error
		if is && negated {
			return false
		}
		selected = selected || is
	}
	return selected
}
