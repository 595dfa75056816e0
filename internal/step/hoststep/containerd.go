// SPDX-License-Identifier: Apache-2.0

package hoststep

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/pelletier/go-toml/v2"

	"github.com/muster-project/muster/internal/agent/host"
	hidden "github.com/muster-project/muster/internal/credentials/secret"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/templates"
)

// ContainerdAccepted has containerd read a configuration with all drop-ins, before the service is started with them.
// It is repeated when one of its fields changes, or another program adds a drop-in with which containerd would not work.
type ContainerdAccepted struct {
	Program string // path of its version
	Config  string
	DropIn  hidden.Text `json:",omitempty"` // of the inventory; empty if that has no settings
	// Runtimes are the paths or names of the programs that DropIn needs.
	Runtimes []string `json:",omitempty"`
}

var _ = step.Declare[ContainerdAccepted]("containerd-accepted", step.Inverted, step.Checks)

func (c ContainerdAccepted) note() Accepted {
	return Accepted{Name: "containerd", Argv: []string{c.Program}, Settings: []string{c.Config, string(c.DropIn)}}
}

func (ContainerdAccepted) String() string { return "check the configuration of containerd" }

// Touches returns nil: a reset deletes the directories of muster.
func (ContainerdAccepted) Touches() []step.Touch { return nil }

func (c ContainerdAccepted) Reviewed() step.Step {
	c.DropIn = ""
	return c
}

func (c ContainerdAccepted) Changes(ctx context.Context, h *host.Host) ([]step.Change, error) {
	return c.note().Changes(ctx, h)
}

// Done reports whether this version has accepted the same configuration before, and accepts it with the present
// drop-ins of others. The note does not cover these, as a valid one is no drift.
func (c ContainerdAccepted) Done(ctx context.Context, h *host.Host) (bool, error) {
	done, err := c.note().Done(ctx, h)
	others := otherDropIns(h)
	if !done || len(others) == 0 {
		return done, err
	}
	return c.checkAll(ctx, h, append(others, h.Path(templates.InventoryDropInPath))) == nil, ctx.Err()
}

// otherDropIns returns the paths of the drop-ins that are not from the inventory.
func otherDropIns(h *host.Host) []string {
	all, _ := filepath.Glob(h.Path(templates.ContainerdDropInDir) + "/*.toml") // the pattern is valid
	return slices.DeleteFunc(all, func(name string) bool { return name == h.Path(templates.InventoryDropInPath) })
}

// Do returns an error if containerd would not work, or would ignore a setting of the inventory.
func (c ContainerdAccepted) Do(ctx context.Context, h *host.Host) error {
	for _, program := range c.Runtimes {
		if found, _ := step.LookPath(h, program); !found && !step.MayExist(h, program) {
			return fmt.Errorf("the host does not have %s: install it, or list its runtime only for the hosts that have it", program)
		}
	}
	others := otherDropIns(h)
	if c.DropIn == "" && len(others) == 0 {
		return c.note().record(h)
	}
	const own = CheckDir + "/inventory.toml"
	if err := h.WriteFile(own, 0o600, "", strings.NewReader(cmp.Or(string(c.DropIn), "version = 3"))); err != nil {
		return err
	}
	if c.DropIn != "" {
		if err := c.checkOwn(ctx, h, h.Path(own)); err != nil {
			return fmt.Errorf("containerd does not accept the inventory's containerd.dropIns: %w", err)
		}
	}
	if err := c.checkAll(ctx, h, append(others, h.Path(own))); err != nil {
		return fmt.Errorf("containerd would not work after a restart: %w; correct the files in %s, or the inventory's containerd.dropIns", err, templates.ContainerdDropInDir)
	}
	return c.note().record(h)
}

// These match the log of containerd (cmd/containerd/server/config/config.go).
var (
	containerdLog = regexp.MustCompile(`(?m)^time=.*\n`)
	unknownKey    = regexp.MustCompile(`Ignoring unknown key in TOML.* key=("[^"]*"|\S+)`)
	invalidFile   = regexp.MustCompile(`Failure unmarshaling TOML.* file=("[^"]*"|\S+)`)
)

// checkOwn finds misspelt keys and plugins, which containerd ignores.
func (c ContainerdAccepted) checkOwn(ctx context.Context, h *host.Host, path string) error {
	dump, err := c.dump(ctx, h, []string{path})
	if err != nil {
		return err
	}
	if m := unknownKey.FindStringSubmatch(dump); m != nil {
		return fmt.Errorf("unknown key %s", m[1])
	}
	var own, known struct{ Plugins map[string]struct{} }
	defaults, err := h.Exec.Run(ctx, nil, c.Program, "config", "default")
	if err = cmp.Or(err, toml.Unmarshal(defaults, &known), toml.Unmarshal([]byte(c.DropIn), &own)); err != nil {
		return err
	}
	for name := range own.Plugins {
		if _, is := known.Plugins[name]; !is {
			return fmt.Errorf("unknown plugin %q", name)
		}
	}
	return nil
}

// checkAll finds settings with which containerd ends, or runs without CRI.
func (c ContainerdAccepted) checkAll(ctx context.Context, h *host.Host, dropIns []string) error {
	var all struct {
		Plugins map[string]struct {
			Snapshotter string
			Registry    struct {
				ConfigPath string `toml:"config_path"`
				Mirrors    map[string]struct{}
			}
			Containerd struct {
				Default  string `toml:"default_runtime_name"`
				Runtimes map[string]struct{}
			}
		}
		Proxies map[string]struct{} `toml:"proxy_plugins"`
	}
	dump, err := c.dump(ctx, h, dropIns)
	if err = cmp.Or(err, toml.Unmarshal([]byte(containerdLog.ReplaceAllString(dump, "")), &all)); err != nil {
		return err
	}
	cri, snapshotter := all.Plugins["io.containerd.cri.v1.runtime"].Containerd, all.Plugins["io.containerd.cri.v1.images"].Snapshotter
	if _, is := cri.Runtimes[cri.Default]; !is {
		return fmt.Errorf("the default runtime %q is not defined", cri.Default)
	}
	if r := all.Plugins["io.containerd.cri.v1.images"].Registry; r.ConfigPath != "" && len(r.Mirrors) > 0 {
		return errors.New("with registry.mirrors it runs without CRI: list mirrors under the inventory's key `registries` instead")
	}
	_, builtIn := all.Plugins["io.containerd.snapshotter.v1."+snapshotter]
	if _, proxied := all.Proxies[snapshotter]; !builtIn && !proxied {
		return fmt.Errorf("unknown snapshotter %q", snapshotter)
	}
	return nil
}

// dump returns the log and the configuration of containerd with some drop-ins. It writes no file.
func (c ContainerdAccepted) dump(ctx context.Context, h *host.Host, dropIns []string) (string, error) {
	imports, err := json.Marshal(dropIns) // an array of strings is the same in TOML
	if err != nil {
		return "", err
	}
	config := strings.Replace(c.Config, `["`+templates.ContainerdDropInDir+`/*.toml"]`, string(imports), 1)
	out, err := step.CombinedOutput(ctx, h, strings.NewReader(config), c.Program, "--config", "/dev/stdin", "config", "dump")
	cause := strings.TrimPrefix(strings.TrimSpace(containerdLog.ReplaceAllString(out, "")), "containerd: ")
	if err == nil || cause == "" {
		return out, err
	}
	if m := invalidFile.FindStringSubmatch(out); m != nil && !strings.Contains(m[1], CheckDir) {
		cause = m[1] + ": " + cause
	}
	return out, errors.New(cause)
}
