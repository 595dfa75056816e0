// SPDX-License-Identifier: Apache-2.0

package hoststep

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"slices"
	"strings"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/system/sysctl"
)

// Sysctls sets the kernel parameters of the inventory file until the next reboot, and restores those that were removed
// from it. A file has the value of each from before.
type Sysctls struct {
	Values map[string]string `json:",omitempty"` // by dotted names
	// Modules are loaded before, and may add parameters to the kernel.
	Modules []step.Module `json:",omitempty"`
}

var _ = step.Declare[Sysctls]("sysctls", step.Inverted)

func (s Sysctls) Changes(ctx context.Context, h *host.Host) ([]step.Change, error) {
	former, err := readFormer(h)
	if err != nil {
		return nil, err
	}
	values := map[string]string{}
	for _, back := range s.removed(former) {
		values[back.Key] = back.Value
	}
	maps.Copy(values, s.Values)
	var steps step.List
	for _, key := range slices.Sorted(maps.Keys(values)) {
		steps = append(steps, step.Sysctl{Key: key, Value: values[key], Optional: true})
	}
	all, err := step.AllChanges(ctx, h, steps)
	if err != nil {
		return nil, err
	}
	note, err := step.FileChanges(ctx, h, formerSysctls, nil)
	return append(all, note...), err
}

// formerSysctls has the former value of each key, or KEY=VALUE of its counterpart if that applied.
const formerSysctls = "/var/lib/muster/sysctls.json"

// removed returns the steps that restore the parameters which are not wanted any more.
func (s Sysctls) removed(former map[string]string) []step.Sysctl {
	var all []step.Sysctl
	for _, key := range slices.Sorted(maps.Keys(former)) {
		if _, wanted := s.Values[key]; wanted {
			continue
		}
		other := sysctl.Counterpart(key)
		if value, ok := strings.CutPrefix(former[key], other+"="); ok && other != "" {
			all = append(all, step.Sysctl{Key: other, Value: value})
		} else if !sysctl.Unused(key, former[key]) { // earlier releases have not saved the counterpart, which a reboot restores
			all = append(all, step.Sysctl{Key: key, Value: former[key]})
		}
	}
	return all
}

func (s Sysctls) String() string {
	if len(s.Values) == 0 {
		return "kernel parameters of the inventory file: none"
	}
	var all []string
	for _, key := range s.keys() {
		all = append(all, key+"="+s.Values[key])
	}
	return "kernel parameters of the inventory file: " + strings.Join(all, ", ")
}

func (s Sysctls) keys() []string { return slices.Sorted(maps.Keys(s.Values)) }

// Touches returns the parameters.
func (s Sysctls) Touches() []step.Touch {
	var all []step.Touch
	for _, key := range s.keys() {
		all = append(all, step.Sysctl{Key: key}.Touches()...)
	}
	return all
}

// Done reports whether the kernel has the values, and no others of an earlier inventory file.
func (s Sysctls) Done(ctx context.Context, h *host.Host) (bool, error) {
	former, err := readFormer(h)
	if err != nil || !slices.Equal(slices.Sorted(maps.Keys(former)), s.keys()) {
		return false, err
	}
	for key, value := range s.Values {
		if done, err := (step.Sysctl{Key: key, Value: value}).Done(ctx, h); !done || err != nil {
			return false, err
		}
	}
	return true, nil
}

// Refusal implements step.Refuser. It names a parameter that the kernel lacks although it has all modules.
func (s Sysctls) Refusal(ctx context.Context, h *host.Host) string {
	for _, key := range s.keys() {
		if exists, err := step.Exists(h, step.SysctlPath(key)); exists || err != nil {
			continue
		}
		for _, m := range s.Modules {
			if loaded, _ := m.Done(ctx, h); !loaded { // the module's own step reports an error
				return ""
			}
		}
		return fmt.Sprintf("the kernel has no parameter %s: correct the inventory's key sysctl.%[1]s, or add the parameter's module to `modules`", key)
	}
	return ""
}

// Do restores what is not wanted any more, and saves a value before it changes it.
func (s Sysctls) Do(ctx context.Context, h *host.Host) error {
	former, err := readFormer(h)
	if err != nil {
		return err
	}
	for _, back := range s.removed(former) {
		if err := back.Do(ctx, h); err != nil && !errors.Is(err, fs.ErrNotExist) { // its module is not loaded any more
			return fmt.Errorf("restore kernel parameter %s: %w", back.Key, err)
		}
	}
	maps.DeleteFunc(former, func(key, _ string) bool { return !slices.Contains(s.keys(), key) })
	for key := range s.Values {
		if _, known := former[key]; known {
			continue
		}
		current, err := step.CurrentSysctl(h, key)
		if err != nil {
			return err
		}
		former[key] = current.Value
		if current.Key != key {
			former[key] = current.Key + "=" + current.Value
		}
	}
	text, err := json.Marshal(former)
	if err != nil {
		return err
	}
	if err := h.WriteFile(formerSysctls, 0o600, "", strings.NewReader(string(text))); err != nil {
		return err
	}
	for _, key := range s.keys() {
		if err := (step.Sysctl{Key: key, Value: s.Values[key]}).Do(ctx, h); err != nil {
			return fmt.Errorf("set kernel parameter %s to %q: %w", key, s.Values[key], err)
		}
	}
	return nil
}

// readFormer returns the parameters that this step has set, with their former values.
func readFormer(h *host.Host) (map[string]string, error) {
	former := make(map[string]string)
	text, err := os.ReadFile(h.Path(formerSysctls))
	if errors.Is(err, fs.ErrNotExist) {
		return former, nil
	}
	if err == nil {
		err = json.Unmarshal(text, &former)
	}
	if err != nil {
		return nil, fmt.Errorf("read the previous values of kernel parameters: %w", err)
	}
	return former, nil
}
