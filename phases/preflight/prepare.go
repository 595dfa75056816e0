// SPDX-License-Identifier: Apache-2.0

package preflight

import (
	"fmt"
	"strings"

	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/hoststep"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases"
)

// manager returns the package manager that step.Packages can use, or "".
func (f family) manager() string {
	if program, verb, _ := strings.Cut(f.install, " "); verb == "install" {
		return program
	}
	return ""
}

// Preparable reports whether the key prepare would mend a finding.
func Preparable(f Finding) bool { return f.preparable }

// canPrepare reports whether preparation mends a finding of this host.
func (s subject) canPrepare(f Finding) bool {
	system, _ := familyOf(s.facts)
	switch f.Check {
	case "swap":
		return true
	case "programs", "apparmor":
		return system.manager() != ""
	case "kube-proxy":
		return system.manager() != "" && f.Measured == "missing ipset"
	case "kernel-features", "kernel-modules", "ipvs":
		return s.modulesPackage() != "" && (f.Check != "kernel-features" || s.facts.Features["seccomp"])
	}
	return false
}

// prepared adjusts a finding that preparation mends. It reports whether the finding remains, as it does on an installed host.
func (s subject) prepared(f *Finding) (remains bool) {
	switch {
	case !s.canPrepare(*f):
		return true
	case !s.inventory.Settings.Prepare:
		f.preparable = true
		f.Remedy += "; or set `prepare: true` in the inventory, and muster does it"
		return true
	}
	f.Severity, f.Remedy = Warning, "`muster apply` mends it"
	return len(s.facts.Installed) > 0
}

func noTimeService(s subject) string {
	return unless(!s.inventory.Settings.Prepare || len(s.facts.Installed) == 0 || !s.facts.System.NoTimeService, "no time service is installed")
}

// preparation returns the steps for the keys prepare and packages.
func preparation(c phases.Cluster, h inventory.Host) (step.List, error) {
	f := c.Facts[h.Name]
	system, _ := familyOf(f)
	install := hoststep.Packages{Manager: system.manager(), Names: subject{inventory: c.Inventory, host: h, facts: f}.packages()}
	if install.Manager == "" && len(c.Settings.SetupOf(h).Packages) > 0 && f.OS != "" {
		return nil, fmt.Errorf("%s runs %s, and the key packages needs apt, dnf or zypper: install them by hand, and set the key only for the other hosts", h.Name, f.OS)
	}
	if p := c.Proxy; p.HTTP+p.HTTPS != "" {
		install.Env = []string{"http_proxy=" + p.HTTP, "https_proxy=" + p.HTTPS, "no_proxy=" + strings.Join(p.Except, ",")}
	}
	var steps step.List
	if install.Manager != "" && len(install.Names) > 0 {
		steps = append(steps, install)
	}
	if !c.Settings.Prepare {
		return steps, nil
	}
	// A host without a repository can carry a cluster without a time service.
	if install.Manager != "" && f.System.NoTimeService && len(f.Installed) == 0 {
		install.Names, install.Enable, install.Optional = []string{"chrony"}, "chronyd.service", true
		if install.Manager == "apt-get" {
			install.Names, install.Enable = []string{"systemd-timesyncd"}, ""
		}
		steps = append(steps, install)
	}
	if !KeepsSwap(c.Settings, h) {
		steps = append(steps, step.Link{Path: phases.Unit("swap.target"), Target: "/dev/null"}, hoststep.NoSwap{})
	}
	return steps, nil
}

// containerPolicy is the package with SELinux's types for containers, for dnf and zypper.
const containerPolicy = "container-selinux"

// packages returns those that the keys prepare and packages install on a host.
func (s subject) packages() []string {
	own := s.inventory.Settings.SetupOf(s.host).Packages
	if !s.inventory.Settings.Prepare {
		return own
	}
	system, _ := familyOf(s.facts)
	all := system.packagesOf(wantedPrograms(s))
	if name := s.modulesPackage(); name != "" {
		all = append(all, name)
	}
	if system.manager() != "apt-get" && s.host.IsNode() && isNew(s.facts) && s.facts.System.SELinux && !s.facts.System.ContainerTypes {
		all = append(all, containerPolicy)
	}
	return append(all, own...)
}

// modulesPackage returns the package with the modules that the running kernel lacks. It is empty if none are missing, or
// if they come only with another kernel.
func (s subject) modulesPackage() string {
	system, _ := familyOf(s.facts)
	name, ofRunning := strings.CutSuffix(system.modules, "$(uname -r)")
	return unless(!ofRunning || len(needed(s, s.facts.System.NoModules)) == 0, name+s.facts.Kernel)
}

// wantedPrograms returns those that a host needs and lacks.
func wantedPrograms(s subject) []string {
	all := missingPrograms(s)
	if kubeProxy(s) == "missing ipset" {
		all = append(all, "ipset")
	}
	if s.host.IsNode() && s.facts.System.NoParser {
		all = append(all, "apparmor_parser")
	}
	return all
}
