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

	"github.com/muster-project/muster/host"
)

// Sysctl changes a kernel parameter until the next reboot. A separate File step writes
// the file that sets it at boot.
type Sysctl struct {
	Key, Value string
	Optional   bool // the kernel may lack the key
}

var _ = declare[Sysctl]("sysctl", inverted)

func (s Sysctl) changes(ctx context.Context, h *host.Host) ([]change, error) {
	s.Value = strings.Join(strings.Fields(s.Value), " ")
	if done, err := s.Done(ctx, h); done || err != nil {
		return nil, err
	}
	text, err := os.ReadFile(h.Path(SysctlPath(s.Key)))
	back := Sysctl{Key: s.Key, Value: strings.Join(strings.Fields(string(text)), " "), Optional: true}
	return []change{{Target{TargetSysctl, s.Key}, back, s, s.Key + " = " + back.Value + "\n", s.Key + " = " + s.Value + "\n"}}, err
}

func (s Sysctl) String() string { return fmt.Sprintf("sysctl %s=%s", s.Key, s.Value) }

// Touches returns the key.
func (s Sysctl) Touches() []Touch { return []Touch{{Kind: TouchSysctl, Name: s.Key}} }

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

var _ = declare[Module]("module", stays)

func (m Module) String() string { return "kernel module " + m.Name }

// Touches returns nil: a reset unloads no module but br_netfilter, as other programs may use them.
func (m Module) Touches() []Touch { return nil }

// Done checks the probe, which works for built-in features too.
func (m Module) Done(ctx context.Context, h *host.Host) (bool, error) {
	if m.Probe == "" {
		if loaded, err := exists(h, "/sys/module/"+strings.ReplaceAll(m.Name, "-", "_")); loaded || err != nil {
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
