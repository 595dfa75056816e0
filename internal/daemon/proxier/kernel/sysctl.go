// SPDX-License-Identifier: Apache-2.0

package kernel

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"golang.org/x/sys/unix"

	"github.com/muster-project/muster/internal/system/atomicfile"
)

// sysctl is one setting.
type sysctl struct {
	name     string // with slashes, as below /proc/sys; or one of ipvsTimeouts
	value    string
	optional bool // some kernels do not have it
	atLeast  bool // a greater value is right too
	ports    bool // a list of ports that must include these
}

// right reports whether the value now needs no change.
func (c sysctl) right(now string) bool {
	if now == c.value {
		return true
	}
	if c.ports {
		return withPorts(now, c.value) == withPorts(now, "")
	}
	have, err := strconv.ParseUint(now, 10, 64)
	want, err2 := strconv.ParseUint(c.value, 10, 64)
	return c.atLeast && err == nil && err2 == nil && have >= want
}

// needed returns the sysctls that the data plane requires.
func (s sysctls) needed() []sysctl {
	return []sysctl{
		// Masquerading needs conntrack entries, which IPVS does not create by
		// default.
		{name: "net/ipv4/vs/conntrack", value: "1"},
		// A UDP client never closes its flow: with this setting it moves to
		// another real server when its own is deleted, instead of being dropped
		// until it times out.
		{name: "net/ipv4/vs/expire_nodest_conn", value: "1"},
		// Affinity must not keep clients on a real server of weight 0.
		{name: "net/ipv4/vs/expire_quiescent_template", value: "1"},
		// Since 5.9 it is right to reschedule when a client reuses a port; 0
		// would keep sending to deleted pods.
		{name: "net/ipv4/vs/conn_reuse_mode", value: "1"},
		{name: "net/ipv4/vs/run_estimation", value: s.estimation(), optional: true},
		{name: "net/ipv4/ip_forward", value: "1"},
		// The kernel must not use a NodePort for a connection of the host.
		{name: "net/ipv4/ip_local_reserved_ports", value: nodePortRange, ports: true},
	}
}

// nodePortRange is the API server's default.
const nodePortRange = "30000-32767"

// forwarding6 enables IPv6 forwarding for pods. It is not set unless IPv6 is
// used: a host that forwards ignores router advertisements, from which many get
// their default route.
func forwarding6() []sysctl {
	return []sysctl{{name: "net/ipv6/conf/all/forwarding", value: "1"}}
}

// estimation returns whether IPVS should update its counters. Before Linux 6.2 it
// updates those of all virtual servers at once with soft interrupts disabled,
// which delays packets by milliseconds if there are many. Since then kernel
// threads do so in small parts, and the sysctl est_nice exists. Without
// estimation the counters do not change.
func (s sysctls) estimation() string {
	if _, err := s.read("net/ipv4/vs/est_nice"); err != nil {
		return "0"
	}
	return "1"
}

// sysctls sets and restores sysctls.
type sysctls struct {
	root     string // /proc/sys
	file     string // stores previous values
	timeouts timeouts
}

// timeouts reads and writes the settings of IPVS that /proc does not have.
type timeouts interface {
	read(name string) (string, error)
	write(name, value string) error
}

func newSysctls(stateDir string) sysctls {
	return sysctls{root: procSys(), file: filepath.Join(stateDir, "sysctls.json"), timeouts: netlinkTimeouts{}}
}

// procSys returns the directory of sysctls. An unprivileged container has a
// read-only /proc/sys, on parts of which nothing can be mounted; its manifest
// mounts the host's /proc/sys/net at /host/proc/sys instead.
func procSys() string {
	const usual, mounted = "/proc/sys", "/host/proc/sys"
	var fs unix.Statfs_t
	if err := unix.Statfs(usual, &fs); err != nil || fs.Flags&unix.ST_RDONLY == 0 {
		return usual
	}
	if _, err := os.Stat(mounted + "/net"); err != nil {
		return usual
	}
	return mounted
}

// change is one changed setting.
type change struct {
	Was string `json:"was"`
	Set string `json:"set"`
}

// set changes as many settings as possible. It stores the previous values first,
// in case the process is killed in between.
func (s sysctls) set(list []sysctl) error {
	changed, err := s.load()
	if err != nil {
		return err
	}
	todo, faults := s.wrong(list)
	if len(todo) == 0 {
		return faults
	}
	for c, now := range todo {
		c.value = c.next(now)
		if old, ok := changed[c.name]; ok {
			now = old.Was
		}
		changed[c.name] = change{Was: now, Set: c.value}
	}
	if err := s.save(changed); err != nil {
		return err
	}
	for _, c := range list {
		if _, wrong := todo[c]; wrong {
			faults = errors.Join(faults, s.write(c.name, changed[c.name].Set))
		}
	}
	return faults
}

// wrong returns the settings with a wrong value, and that value.
func (s sysctls) wrong(list []sysctl) (map[sysctl]string, error) {
	wrong := map[sysctl]string{}
	var faults []error
	for _, c := range list {
		now, err := s.read(c.name)
		switch {
		case c.optional && errors.Is(err, fs.ErrNotExist):
		case errors.Is(err, fs.ErrNotExist):
			faults = append(faults, fmt.Errorf("read sysctl %s: %w: is the kernel built with CONFIG_IP_VS_NFCT?", c.name, err))
		case err != nil:
			faults = append(faults, fmt.Errorf("read sysctl %s: %w", c.name, err))
		case !c.right(now):
			wrong[c] = now
		}
	}
	return wrong, errors.Join(faults...)
}

// restore sets the previous values, except for settings that another program has
// changed since.
func (s sysctls) restore() error {
	changed, err := s.load()
	if err != nil {
		return err
	}
	for _, name := range slices.Sorted(maps.Keys(changed)) {
		now, err := s.read(name)
		if errors.Is(err, fs.ErrNotExist) {
			continue // its module was unloaded, and the setting with it
		}
		if err != nil {
			return fmt.Errorf("read sysctl %s: %w", name, err)
		}
		if now != changed[name].Set {
			continue
		}
		if err := s.write(name, changed[name].Was); err != nil {
			return err
		}
	}
	if err := os.Remove(s.file); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("delete the previous settings: %w", err)
	}
	os.Remove(filepath.Dir(s.file)) // fails if the directory is not empty
	return nil
}

func (s sysctls) read(name string) (string, error) {
	if slices.Contains(ipvsTimeouts[:], name) {
		return s.timeouts.read(name)
	}
	data, err := os.ReadFile(filepath.Join(s.root, name))
	return strings.TrimSpace(string(data)), err
}

func (s sysctls) write(name, value string) error {
	if slices.Contains(ipvsTimeouts[:], name) {
		return wrap(fmt.Sprintf("set %s to %ss", name, value), s.timeouts.write(name, value))
	}
	if err := os.WriteFile(filepath.Join(s.root, name), []byte(value+"\n"), 0o644); err != nil {
		return fmt.Errorf("set sysctl %s to %s: %w", name, value, err)
	}
	return nil
}

func (s sysctls) load() (map[string]change, error) {
	changed := map[string]change{}
	data, err := os.ReadFile(s.file)
	if errors.Is(err, fs.ErrNotExist) {
		return changed, nil
	}
	if err == nil {
		err = json.Unmarshal(data, &changed)
	}
	if err != nil {
		return nil, fmt.Errorf("read the previous settings in %s: %w; delete the file if they need not be restored", s.file, err)
	}
	return changed, nil
}

// save replaces the file atomically.
func (s sysctls) save(changed map[string]change) error {
	data, err := json.MarshalIndent(changed, "", "  ")
	if err != nil {
		return err
	}
	if err := os.MkdirAll(filepath.Dir(s.file), 0o755); err != nil {
		return fmt.Errorf("store the previous settings: %w", err)
	}
	return wrap("store the previous settings", atomicfile.Write(s.file, 0o600, append(data, '\n')))
}
