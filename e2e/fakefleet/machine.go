// SPDX-License-Identifier: Apache-2.0

package fakefleet

import (
	"errors"
	"fmt"
	"io/fs"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"

	"github.com/muster-project/muster/internal/agent/facts"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/testutil/sshtest"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases"
	"github.com/muster-project/muster/templates"
)

// Machine is one host. Its methods that cause faults return at once, and may be called at a Point.
type Machine struct {
	Name    string
	Root    string     // the directory that is its "/"
	Address netip.Addr // in the cluster; it has no socket
	SSH     string     // host:port of its server

	fleet          *Fleet
	index          int
	server         *sshtest.Server
	listener       net.Listener // nil in memory
	mounted        bool
	received, sent atomic.Int64
	skew           atomic.Int64 // time.Duration by which its clock is ahead

	// Guarded by Fleet.mu.
	off       bool
	frozen    *frozenDisk // while it is off
	isolated  bool        // from the operator
	hangs     bool        // it does not answer the operator
	boots     int
	units     map[string]*unit
	users     map[string]bool
	links     map[*wire]bool
	processes map[*process]bool
	listening map[netip.AddrPort]int // ports that agents have opened for a test
	ports     map[netip.AddrPort]*port
	node      string // the name of its node; see followMark
	reported  string // the last status of its node
	lane      laneState
}

const kernelRelease = "6.12.0-fake"

func (m *Machine) path(p string) string { return filepath.Join(m.Root, p) }

func (m *Machine) exists(p string) bool {
	_, err := os.Lstat(m.path(p))
	return err == nil
}

// read returns the content of a file, or "" if it cannot be read.
func (m *Machine) read(p string) string {
	data, _ := os.ReadFile(m.files().Target(p))
	return string(data)
}

func (m *Machine) write(p string, mode fs.FileMode, content string) error {
	return errors.Join(os.MkdirAll(filepath.Dir(m.path(p)), 0o755), os.WriteFile(m.path(p), []byte(content), mode))
}

// now reads the machine's clock.
func (m *Machine) now() time.Time { return time.Now().Add(time.Duration(m.skew.Load())) }

// diskSize is more than preflight's checks want, in bytes.
const diskSize = 4 << 30

// create installs the operating system, and boots it.
func (m *Machine) create() error {
	m.users, m.links, m.processes = map[string]bool{}, map[*wire]bool{}, map[*process]bool{}
	m.listening, m.ports = map[netip.AddrPort]int{}, map[netip.AddrPort]*port{}
	if err := os.MkdirAll(m.Root, 0o755); err != nil {
		return err
	}
	if m.fleet.options.OwnDisks {
		if err := unix.Mount("tmpfs", m.Root, "tmpfs", 0, fmt.Sprint("mode=755,size=", diskSize)); err != nil {
			return fmt.Errorf("mount the disk of %s: %w", m.Name, err)
		}
		m.mounted = true
	}
	if saved := m.fleet.options.From; saved != nil {
		return m.restore(saved.machines[m.index])
	}
	var errs []error
	for _, dir := range []string{wantsDir, "/etc/sysctl.d", "/opt", "/usr/local/bin", "/var/lib", "/var/log"} {
		errs = append(errs, os.MkdirAll(m.path(dir), 0o755))
	}
	for _, program := range facts.Programs {
		errs = append(errs, m.write("/usr/sbin/"+program, 0o755, ""))
	}
	for name, content := range map[string]string{
		"/etc/os-release": "PRETTY_NAME=\"Fake Linux\"\n", "/etc/machine-id": fmt.Sprintf("%032x\n", m.index+1), "/etc/resolv.conf": "nameserver 192.0.2.53\n",
		"/proc/sys/kernel/hostname": m.Name, "/proc/sys/kernel/osrelease": kernelRelease, "/proc/sys/kernel/seccomp/actions_avail": "",
		"/proc/cpuinfo": "cpu MHz : 3000\n", "/proc/meminfo": "MemTotal: 67108864 kB\n", "/proc/filesystems": "nodev overlay\n",
		"/proc/net/ip_vs": "", "/proc/sys/net/netfilter/nf_conntrack_max": "262144", "/sys/fs/cgroup/cgroup.controllers": "cpu memory pids\n",
		"/proc/self/mountinfo": "21 1 254:0 / / rw,relatime shared:1 - ext4 /dev/vda rw\n",
	} {
		errs = append(errs, m.write(name, 0o644, content))
	}
	return errors.Join(append(errs, m.boot())...)
}

// destroy turns the machine off for good.
func (m *Machine) destroy() error {
	m.PowerOff()
	if m.listener != nil {
		m.listener.Close()
	}
	if m.server != nil {
		m.server.Close()
	}
	if !m.mounted {
		return nil
	}
	return unix.Unmount(m.Root, unix.MNT_DETACH)
}

// frozenDisk is the files of a machine at a power cut. Its agent is a goroutine, which still cleans up afterwards.
type frozenDisk struct {
	files []savedFile
	skew  int64
	err   error
}

// PowerOff ends all programs and connections of the machine. What was written to its disk until then stays.
func (m *Machine) PowerOff() {
	m.fleet.mu.Lock()
	defer m.fleet.mu.Unlock()
	if !m.off && !m.fleet.closed {
		m.frozen = &frozenDisk{skew: m.skew.Load()}
		m.frozen.files, m.frozen.err = m.saveFiles()
	}
	m.off, m.units, m.lane = true, nil, laneState{excused: true}
	for p := range m.processes {
		p.kill()
	}
	for w := range m.links {
		w.cut()
	}
	m.fleet.settle(m)
}

// PowerOn boots a machine that is off.
func (m *Machine) PowerOn() error {
	m.fleet.mu.Lock()
	defer m.fleet.mu.Unlock()
	if !m.off || m.fleet.closed {
		return nil
	}
	if err := errors.Join(m.frozen.err, m.restoreFiles(m.frozen.files), m.age(time.Duration(m.skew.Load()-m.frozen.skew))); err != nil {
		return err
	}
	return m.boot()
}

func (m *Machine) reboot() {
	m.PowerOff()
	if err := m.PowerOn(); err != nil {
		m.fleet.mu.Lock()
		defer m.fleet.mu.Unlock()
		m.fleet.violate("boot %s: %v", m.Name, err)
	}
}

// boot empties /run, gives the kernel its parameters, and starts the units that are enabled.
func (m *Machine) boot() error {
	m.off, m.units = false, map[string]*unit{}
	m.boots++
	errs := []error{os.RemoveAll(m.path("/run")), os.MkdirAll(m.path("/run/systemd/system"), 0o755), m.bootSysctls()}
	// Files have the times of the real clock, and btime has whole seconds: all are made older than the boot.
	const before = 10 * time.Second
	errs = append(errs, m.age(before), m.write("/proc/sys/kernel/random/boot_id", 0o644, m.bootID()))
	if info, err := os.Stat(m.path("/proc/sys/kernel/random/boot_id")); err == nil {
		errs = append(errs, m.write("/proc/stat", 0o644, fmt.Sprintf("btime %d\n", info.ModTime().Add(-before/2).Unix())))
	}
	enabled, err := os.ReadDir(m.path(wantsDir))
	for _, link := range enabled {
		m.start(link.Name())
	}
	m.fleet.settle(m)
	return errors.Join(append(errs, err)...)
}

func (m *Machine) bootID() string { return fmt.Sprint(m.Name, "-boot-", m.boots) }

// bootSysctls sets the parameters that muster knows to 7, which it never wants, and then applies its file.
func (m *Machine) bootSysctls() error {
	values := map[string]string{"vm.swappiness": "60", "net.ipv4.neigh.default.gc_thresh3": "1024"}
	for _, s := range (phases.Cluster{Inventory: inventory.Inventory{}}).Sysctl().Settings() {
		values[s.Key] = "7"
	}
	for line := range strings.Lines(m.read(templates.SysctlPath)) {
		key, value, _ := strings.Cut(line, "=")
		if key = strings.Trim(key, "- "); values[key] != "" {
			values[key] = strings.TrimSpace(value)
		}
	}
	var errs []error
	for key, value := range values {
		errs = append(errs, m.write(step.SysctlPath(key), 0o644, value))
	}
	return errors.Join(errs...)
}

// age makes all files older.
func (m *Machine) age(by time.Duration) error {
	return m.walk(func(name string, info fs.FileInfo) error { return m.touch(name, info.ModTime().Add(-by)) })
}

// SetClock steps the machine's clock, so that it is ahead of the others, or behind them if that is negative.
func (m *Machine) SetClock(ahead time.Duration) error {
	// The time of the boot moves with the clock (fs/proc/stat.c, getboottime64), and those of files do not.
	// Here the former stays, and the files move the other way.
	err := m.age(ahead - time.Duration(m.skew.Swap(int64(ahead))))
	m.fleet.mu.Lock()
	defer m.fleet.mu.Unlock()
	m.fleet.settle(m) // requests that could not be signed are repeated
	return err
}

// FillDisk leaves a number of pages of the machine's disk free; see Options.OwnDisks. Nothing fills that of a machine that is off.
func (m *Machine) FillDisk(pages int) error {
	m.fleet.mu.Lock()
	defer m.fleet.mu.Unlock()
	if m.off {
		return nil
	}
	var st unix.Statfs_t
	if err := unix.Statfs(m.Root, &st); err != nil {
		return err
	}
	return m.resize((int64(st.Blocks-st.Bfree) + int64(pages)) * st.Bsize)
}

// FreeDisk undoes FillDisk.
func (m *Machine) FreeDisk() error {
	err := m.resize(diskSize)
	m.fleet.mu.Lock()
	defer m.fleet.mu.Unlock()
	m.fleet.settle(m) // services that could not write try again
	return err
}

func (m *Machine) resize(bytes int64) error {
	if !m.mounted {
		return fmt.Errorf("resize the disk of %s: the fleet was started without OwnDisks", m.Name)
	}
	return unix.Mount("", m.Root, "", unix.MS_REMOUNT, fmt.Sprint("size=", bytes))
}
