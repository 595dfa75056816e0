// SPDX-License-Identifier: Apache-2.0

package preflight

import (
	"fmt"
	"slices"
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

// Preparable reports whether the key prepare mends a finding, on a system whose package manager muster knows.
func Preparable(f Finding) bool {
	return slices.Contains([]string{"swap", "programs", "apparmor"}, f.Check) || f.Check == "kube-proxy" && f.Measured == "missing ipset"
}

// prepared adjusts a finding that preparation mends. It reports whether the finding remains, as it does on an installed host.
func (s subject) prepared(f *Finding) (remains bool) {
	system, _ := familyOf(s.facts)
	switch {
	case !Preparable(*f) || f.Check != "swap" && system.manager() == "":
		return true
	case !s.inventory.Settings.Prepare:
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
	install := hoststep.Packages{Manager: system.manager(), Names: c.Settings.SetupOf(h).Packages}
	if install.Manager == "" && len(install.Names) > 0 && f.OS != "" {
		return nil, fmt.Errorf("%s runs %s, and the key packages needs apt, dnf or zypper: install them by hand, and set the key only for the other hosts", h.Name, f.OS)
	}
	if p := c.Proxy; p.HTTP+p.HTTPS != "" {
		install.Env = []string{"http_proxy=" + p.HTTP, "https_proxy=" + p.HTTPS, "no_proxy=" + strings.Join(p.Except, ",")}
	}
	var steps step.List
	if c.Settings.Prepare {
		install.Names = append(system.packagesOf(wantedPrograms(subject{inventory: c.Inventory, host: h, facts: f})), install.Names...)
	}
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
	if c.Settings.KubeletOf(h)["failSwapOn"] != false {
		for _, name := range hoststep.SwapServices() {
			steps = append(steps, step.Absent{Path: phases.Unit("multi-user.target.wants/" + name)})
		}
		steps = append(steps, step.Link{Path: phases.Unit("swap.target"), Target: "/dev/null"}, hoststep.NoSwap{})
	}
	return steps, nil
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
