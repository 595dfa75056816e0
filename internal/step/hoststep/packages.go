// SPDX-License-Identifier: Apache-2.0

package hoststep

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/poll"
	"github.com/muster-project/muster/internal/step"
)

// Packages installs packages of the host's distribution. It upgrades only what they need, and removes nothing.
type Packages struct {
	Manager string // apt-get, dnf or zypper
	Names   []string
	Env     []string `json:",omitempty"` // of the package manager
	// Enable is a unit that the package does not start by itself, or empty.
	Enable string `json:",omitempty"`
	// Optional is set if a failure does not stop the run. A check of hosts has to report the lack then.
	Optional bool `json:",omitempty"`
}

var _ = step.Declare[Packages]("packages", step.Stays)

// PackagesPath lists the packages that muster has installed, and that a reset leaves.
const PackagesPath = "/var/lib/muster/packages"

// packageTimeout limits the wait for cloud-init, and that for another package manager together with the install.
const packageTimeout = 20 * time.Minute

func (p Packages) String() string { return "packages " + strings.Join(p.Names, ", ") }

// Touches returns nil: the packages stay.
func (Packages) Touches() []step.Touch { return nil }

// Done reports whether all packages are installed.
func (p Packages) Done(ctx context.Context, h *host.Host) (bool, error) {
	missing, err := p.missing(ctx, h)
	return err == nil && len(missing) == 0, err
}

// missing returns the names that no installed package has or provides.
func (p Packages) missing(ctx context.Context, h *host.Host) ([]string, error) {
	query := []string{"rpm", "--query", "--all", `--queryformat=installed %{NAME}-%{VERSION}-%{RELEASE}.%{ARCH} [%{PROVIDENAME} ]\n`}
	if p.Manager == "apt-get" {
		query = []string{"dpkg-query", "--show", `--showformat=${db:Status-Status} ${Package} ${Provides}\n`}
	}
	out, err := h.Exec.Run(ctx, nil, query...)
	missing := p.Names
	for line := range strings.Lines(strings.ReplaceAll(string(out), ",", " ")) {
		if names, is := strings.CutPrefix(line, "installed "); is {
			missing = slices.DeleteFunc(slices.Clone(missing), func(name string) bool { return slices.Contains(strings.Fields(names), name) })
		}
	}
	return missing, err
}

// Do installs those that are missing.
func (p Packages) Do(ctx context.Context, h *host.Host) error {
	return p.DoReporting(ctx, h, step.Silently)
}

// DoReporting implements Reporter.
func (p Packages) DoReporting(ctx context.Context, h *host.Host, report func(string)) error {
	if err := step.WhileReporting(report, "cloud-init", func() error { return awaitCloudInit(ctx, h) }); err != nil {
		return err
	}
	missing, err := p.missing(ctx, h)
	if err != nil || len(missing) == 0 {
		return err
	}
	err = step.WhileReporting(report, p.Manager, func() error {
		return poll.Within(ctx, packageTimeout, step.Silently, func(ctx context.Context) (string, error) {
			err := p.install(ctx, h, missing)
			if err != nil && packageLock.MatchString(err.Error()) {
				return err.Error(), nil
			}
			return "", err
		})
	})
	if err != nil && p.Optional {
		return context.Cause(ctx)
	}
	if err != nil {
		return fmt.Errorf("%s cannot install %s: %w; check the names, and that the host has a repository with these packages", p.Manager, strings.Join(missing, ", "), err)
	}
	earlier, err := step.ReadIfExists(h, PackagesPath)
	if err != nil {
		return err
	}
	return h.WriteFile(PackagesPath, 0o600, "", strings.NewReader(earlier+strings.Join(missing, "\n")+"\n"))
}

// packageLock matches the errors of apt, zypper and dnf 5 while another process has their lock. dnf 4 waits by itself.
var packageLock = regexp.MustCompile(`Could not get lock|System management is locked|obtain rpm transaction lock`)

func (p Packages) install(ctx context.Context, h *host.Host, names []string) error {
	var stale error
	args := []string{"install", "--assumeyes", "--setopt=install_weak_deps=False"}
	switch p.Manager {
	case "apt-get":
		stale = p.run(ctx, h, "update") // one broken repository does not matter if another has the packages
		args = []string{"install", "--yes", "--no-remove", "--no-install-recommends", "-o", "Dpkg::Options::=--force-confold", "-o", "APT::Cmd::Pattern-Only=true"}
	case "zypper":
		args = []string{"--non-interactive", "install", "--no-recommends"}
	}
	err := p.run(ctx, h, append(args, names...)...)
	if err != nil && p.Manager == "zypper" { // which exits with 106 after an install if it has skipped a repository
		if installed, _ := p.Done(ctx, h); installed {
			err = nil
		}
	}
	if err != nil {
		return errors.Join(err, stale)
	}
	if p.Enable != "" {
		_, err = h.Exec.Run(ctx, nil, "systemctl", "enable", "--now", p.Enable)
	}
	return err
}

// run starts the package manager as a unit, so that a lost connection does not leave a package half installed.
func (p Packages) run(ctx context.Context, h *host.Host, args ...string) error {
	unit := "muster-packages-" + strings.ToLower(rand.Text()[:8])
	env := append([]string{"env", "LC_ALL=C", "DEBIAN_FRONTEND=noninteractive", "NEEDRESTART_SUSPEND=1"}, p.Env...)
	start := []string{"systemd-run", "--quiet", "--wait", "--collect", "--unit=" + unit, "--description=Install packages for muster", "--property=SyslogIdentifier=" + unit}
	_, err := h.Exec.Run(ctx, nil, slices.Concat(start, env, []string{p.Manager}, args)...)
	if err == nil {
		return nil
	}
	_, _ = h.Exec.Run(ctx, nil, "journalctl", "--sync") // the error stands without the log
	log, _ := h.Exec.Run(ctx, nil, "journalctl", "--quiet", "--output=cat", "--lines=4", "--identifier="+unit)
	return errors.New(cmp.Or(strings.Join(strings.Fields(string(log)), " "), err.Error()))
}

// awaitCloudInit returns when cloud-init has set up repositories and installed its own packages, unless it has started this process.
func awaitCloudInit(ctx context.Context, h *host.Host) error {
	if own, err := step.ReadIfExists(h, "/proc/self/cgroup"); err != nil || strings.Contains(own, "/cloud-") {
		return err
	}
	return poll.Within(ctx, packageTimeout, step.Silently, func(context.Context) (string, error) {
		if step.MayExist(h, "/run/cloud-init/status.json") && !step.MayExist(h, "/run/cloud-init/result.json") {
			return "cloud-init has not finished: see `cloud-init status --long` on the host", nil
		}
		return "", nil
	})
}

// Installs implements step.Installer.
func (p Packages) Installs() string { return "the packages " + strings.Join(p.Names, ", ") }
