// SPDX-License-Identifier: Apache-2.0

package step

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/templates"
)

// SELinuxEnabled reports whether the host has loaded a policy, which may be permissive.
func SELinuxEnabled(h *host.Host) bool {
	_, err := os.Stat(h.Path("/sys/fs/selinux/enforce"))
	return err == nil
}

// RuntimeType is the type that container-selinux has for the programs of container runtimes.
const RuntimeType = "container_runtime_exec_t"

// PolicyModulePath is the source of muster's module. It exists on the hosts whose pods
// SELinux confines. Not all policies let semodule map a file in /etc.
const PolicyModulePath = "/opt/muster/muster.cil"

// runtimePrograms matches containerd, the shims and runc.
const runtimePrograms = templates.ReleasesDir + "/[^/]+/[^/]+/bin/(containerd[^/]*|runc)"

// PolicyModule adds a module to the host's SELinux policy. It has no rule, only the label of the
// container runtime: the one that the policy has for the same programs in /usr/bin.
type PolicyModule struct{}

var _ = Declare[PolicyModule]("policy-module", Stays)

func (PolicyModule) String() string { return "SELinux module " + PolicyModulePath }

// Touches returns the source. A reset that finds the step in the journal calls RemovePolicyModule.
func (PolicyModule) Touches() []Touch { return TouchPaths(PolicyModulePath) }

func (PolicyModule) source() File {
	return File{Path: PolicyModulePath, Mode: 0o644, Data: fmt.Sprintf(
		"(optional muster\n  (filecon %q file (system_u object_r %s ((s0) (s0)))))\n", runtimePrograms, RuntimeType)}
}

var policyName = regexp.MustCompile(`(?m)^\s*SELINUXTYPE=(\S+)`)

// installed reports whether the file contexts of the configured policy have the module's.
func (PolicyModule) installed(h *host.Host) (bool, error) {
	config, err := ReadIfExists(h, "/etc/selinux/config")
	if err != nil {
		return false, err
	}
	name := "targeted" // libselinux's default
	if m := policyName.FindStringSubmatch(config); m != nil {
		name = m[1]
	}
	contexts, err := ReadIfExists(h, filepath.Join("/etc/selinux", name, "contexts/files/file_contexts"))
	return strings.Contains(contexts, runtimePrograms), err
}

// Done reports whether the source is there, and the policy has the module.
func (p PolicyModule) Done(ctx context.Context, h *host.Host) (bool, error) {
	if done, err := p.source().Done(ctx, h); !done || err != nil {
		return false, err
	}
	return p.installed(h)
}

// Do installs the module, for which semodule compiles the whole policy.
func (p PolicyModule) Do(ctx context.Context, h *host.Host) error {
	if err := p.source().Do(ctx, h); err != nil {
		return err
	}
	// The kernel need not load the policy again: it does not know file contexts.
	return RunToEnd(ctx, h, "semodule", "--noreload", "--install", PolicyModulePath)
}

// RemovePolicyModule undoes PolicyModule.
func RemovePolicyModule(ctx context.Context, h *host.Host) error {
	installed, err := PolicyModule{}.installed(h)
	if installed {
		err = RunToEnd(ctx, h, "semodule", "--noreload", "--remove", "muster")
	}
	return err
}

// Labels gives directories and everything in them the SELinux types that the policy has for
// them. It repairs what was there before: the agent labels what steps write; see Relabel.
type Labels struct{ Dirs []string }

var _ = Declare[Labels]("labels", Stays)

func (l Labels) String() string { return "SELinux labels in " + strings.Join(l.Dirs, ", ") }

// Touches returns nil: a reset leaves a file with the label that the policy has for it.
func (Labels) Touches() []Touch { return nil }

// Done reports whether restorecon would change nothing.
func (l Labels) Done(ctx context.Context, h *host.Host) (bool, error) {
	out, err := restorecon(ctx, h, l.Dirs, "-R", "-n", "-v")
	return err == nil && !strings.Contains(string(out), "Would relabel"), err
}

// Do runs restorecon.
func (l Labels) Do(ctx context.Context, h *host.Host) error {
	_, err := restorecon(ctx, h, l.Dirs, "-R")
	return err
}

// restorecon ignores paths that do not exist.
func restorecon(ctx context.Context, h *host.Host, names []string, flags ...string) ([]byte, error) {
	return h.Exec.Run(ctx, nil, slices.Concat([]string{"restorecon", "-i"}, flags, []string{"--"}, names)...)
}

// Relabel is called before a step is executed, and returns what labels its files and the
// directories that it has created for them. They have the label of their parent until then.
func Relabel(h *host.Host, s Step) func(context.Context) error {
	var names []string
	dir, _ := s.(Directory)
	for _, t := range s.Touches() {
		if t.Kind != TouchPath || dir.Keep || !SELinuxEnabled(h) {
			continue
		}
		for _, parent := range missingDirs(h, filepath.Dir(t.Name)) {
			names = append(names, parent.Name)
		}
		names = append(names, t.Name)
	}
	return func(ctx context.Context) error {
		if names = slices.DeleteFunc(names, func(name string) bool { return !MayExist(h, name) }); len(names) == 0 {
			return nil
		}
		_, err := restorecon(ctx, h, names)
		return err
	}
}
