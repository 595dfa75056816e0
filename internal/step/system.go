// SPDX-License-Identifier: Apache-2.0

package step

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/system/sysctl"
)

// Sysctl changes a kernel parameter until the next reboot. A separate File step writes
// the file that sets it at boot.
type Sysctl struct {
	Key      string `json:"Key"`
	Value    string `json:"Value"`
	Optional bool   `json:"Optional"` // the kernel may lack the key
}

var _ = Declare[Sysctl]("sysctl", Inverted)

func (s Sysctl) Changes(ctx context.Context, h *host.Host) ([]Change, error) {
	s.Value = strings.Join(strings.Fields(s.Value), " ")
	if done, err := s.Done(ctx, h); done || err != nil {
		return nil, err
	}
	back, err := CurrentSysctl(h, s.Key)
	return []Change{{Target{TargetSysctl, s.Key}, back, s, back.Key + " = " + back.Value + "\n", s.Key + " = " + s.Value + "\n"}}, err
}

// CurrentSysctl returns the step that restores the present state of a parameter, which may be one for its counterpart.
func CurrentSysctl(h *host.Host, key string) (Sysctl, error) {
	read := func(key string) (Sysctl, error) {
		text, err := os.ReadFile(h.Path(SysctlPath(key)))
		return Sysctl{Key: key, Value: strings.Join(strings.Fields(string(text)), " "), Optional: true}, err
	}
	current, err := read(key)
	if sysctl.Unused(key, current.Value) {
		return read(sysctl.Counterpart(key))
	}
	return current, err
}

func (s Sysctl) String() string { return fmt.Sprintf("sysctl %s=%s", s.Key, s.Value) }

// Touches returns the key, and the one that the kernel changes with it.
func (s Sysctl) Touches() []Touch {
	all := []Touch{{Kind: TouchSysctl, Name: s.Key}}
	if other := sysctl.Counterpart(s.Key); other != "" {
		all = append(all, Touch{Kind: TouchSysctl, Name: other})
	}
	return all
}

// SysctlPath returns the file below /proc/sys of a dotted key.
func SysctlPath(key string) string { return "/proc/sys/" + strings.ReplaceAll(key, ".", "/") }

// Done compares the value. It ignores differences in white space.
func (s Sysctl) Done(_ context.Context, h *host.Host) (bool, error) {
	got, err := os.ReadFile(h.Path(SysctlPath(s.Key)))
	if errors.Is(err, fs.ErrNotExist) {
		return s.Optional, nil // or its module is not loaded yet
	}
	return err == nil && strings.Join(strings.Fields(string(got)), " ") == s.Value, err
}

// Do writes the value.
func (s Sysctl) Do(_ context.Context, h *host.Host) error {
	return os.WriteFile(h.Path(SysctlPath(s.Key)), []byte(s.Value), 0o644)
}

// Module loads a kernel feature, which may be a module or built in. Probe is a file
// that exists if the kernel has the feature. It may end with ":word": then the file
// must contain that word. Without a Probe, modprobe is asked.
type Module struct{ Name, Probe string }

var _ = Declare[Module]("module", Stays)

func (m Module) key() string { return m.Name }

func (m Module) String() string { return "kernel module " + m.Name }

// Touches returns nil: a reset unloads no module but br_netfilter, as other programs may use them.
func (m Module) Touches() []Touch { return nil }

// Done checks the probe, which works for built-in features too.
func (m Module) Done(ctx context.Context, h *host.Host) (bool, error) {
	if m.Probe == "" {
		if loaded, err := Exists(h, "/sys/module/"+strings.ReplaceAll(m.Name, "-", "_")); loaded || err != nil {
			return loaded, err
		}
		commands, missing := h.Exec.Run(ctx, nil, "modprobe", "--dry-run", "--verbose", m.Name) // Do reports why it fails
		return missing == nil && len(commands) == 0, ctx.Err()
	}
	path, word, _ := strings.Cut(m.Probe, ":")
	got, err := os.ReadFile(h.Path(path))
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil && strings.Contains(string(got), word), err
}

// Do loads the module.
func (m Module) Do(ctx context.Context, h *host.Host) error {
	if _, err := h.Exec.Run(ctx, nil, "modprobe", m.Name); err != nil {
		return fmt.Errorf("%w: the kernel has neither a module %s nor the feature built in; install a kernel that has it", err, m.Name)
	}
	if loaded, _ := m.Done(ctx, h); m.Probe == "" && !loaded {
		return fmt.Errorf("modprobe has not loaded it: remove the rule `install %s` from /etc/modprobe.d", m.Name)
	}
	return nil
}

// bootTime returns the time when the kernel started (btime of /proc/stat, in seconds).
func bootTime(h *host.Host) (time.Time, error) {
	stat, err := os.ReadFile(h.Path("/proc/stat"))
	if err != nil {
		return time.Time{}, err
	}
	for line := range strings.Lines(string(stat)) {
		if seconds, ok := strings.CutPrefix(line, "btime "); ok {
			n, err := strconv.ParseInt(strings.TrimSpace(seconds), 10, 64)
			return time.Unix(n, 0), err
		}
	}
	return time.Time{}, errors.New("/proc/stat: no btime")
}

// BootID returns the ID that the kernel has chosen for this boot.
func BootID(h *host.Host) (string, error) {
	id, err := os.ReadFile(h.Path("/proc/sys/kernel/random/boot_id"))
	return strings.TrimSpace(string(id)), err
}
