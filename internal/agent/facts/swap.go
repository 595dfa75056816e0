// SPDX-License-Identifier: Apache-2.0

package facts

import (
	"os"
	"path"
	"slices"
	"strings"

	"github.com/coreos/go-systemd/v22/unit"

	"github.com/muster-project/muster/internal/step/hoststep"
	"github.com/muster-project/muster/templates"
)

// bootSwap returns the lines of fstab and the units that switch swap on at boot.
func (g gatherer) bootSwap() []string {
	var all []string
	for _, name := range hoststep.SwapServices() {
		if g.exists(templates.UnitDir + "/multi-user.target.wants/" + name) {
			all = append(all, name)
		}
	}
	if g.masked("swap.target") {
		return all
	}
	for line := range strings.Lines(g.head("/etc/fstab")) {
		f := append(strings.Fields(line), "defaults")
		if len(f) > 3 && f[0][0] != '#' && f[2] == "swap" && !slices.Contains(strings.Split(f[3], ","), "noauto") && !g.masked(swapUnit(f[0])) {
			all = append(all, f[0]+" in /etc/fstab")
		}
	}
	// Generators add zram and the swap partitions of a GPT.
	for _, dir := range []string{templates.UnitDir, "/run/systemd/generator", "/run/systemd/generator.late"} {
		for _, link := range slices.Concat(g.under(dir+"/swap.target.wants"), g.under(dir+"/swap.target.requires")) {
			text := g.head(link)
			if name := path.Base(link); strings.HasSuffix(name, ".swap") && text != "" && assigned(text, "SourcePath") != "/etc/fstab" && !g.masked(name) {
				all = append(all, name)
			}
		}
	}
	return all
}

// swapUnit returns the name of systemd's unit for the first field of a line of fstab.
func swapUnit(device string) string {
	if tag, value, is := strings.Cut(device, "="); is {
		device = "/dev/disk/by-" + strings.ToLower(tag) + "/" + strings.Trim(value, `"`)
	}
	return unit.UnitNamePathEscape(device) + ".swap"
}

func (g gatherer) masked(name string) bool {
	target, _ := os.Readlink(g.host.Path(templates.UnitDir + "/" + name)) // no link is no mask
	return target == os.DevNull
}
