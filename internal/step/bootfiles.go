// SPDX-License-Identifier: Apache-2.0

package step

import (
	"context"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/templates"
)

// validation is a command that changes nothing, and fails if a program would refuse a file at the next boot or login.
type validation struct {
	file string
	argv []string
	// alone is set if the command reads only this file, and so cannot pass before that exists.
	alone bool
	// private is set if the output may quote a private file.
	private bool
}

// unitFile matches a unit or a drop-in, with the name of the unit as the first group.
var unitFile = regexp.MustCompile(`^/(?:etc|usr/lib|lib)/systemd/system/([^/]+\.(?:service|socket|mount|automount|swap|timer|path|target|slice))(\.d/[^/]+\.conf)?$`)

// validationOf returns the validation for a path; its argv is nil if there is none.
func validationOf(h *host.Host, name string) validation {
	v := validation{file: name}
	switch dir, unit := path.Dir(name), unitFile.FindStringSubmatch(name); {
	case name == "/etc/ssh/sshd_config", dir == "/etc/ssh/sshd_config.d":
		v.argv = []string{"sshd", "-t"}
	case name == "/etc/sudoers", dir == "/etc/sudoers.d":
		// Without -f it also demands the mode 0440, which sudo does not.
		v.argv, v.alone = []string{"visudo", "-c", "-f", name}, true
	case name == "/etc/fstab":
		// An entry with nofail does not stop a boot.
		v.argv, v.alone = []string{"findmnt", "--verify", "--options", "nonofail"}, true
	case name == "/etc/nftables.conf", name == "/etc/sysconfig/nftables.conf":
		v.argv, v.alone = []string{"nft", "--check", "--file", name}, true
	case dir == "/etc/netplan":
		v.argv = []string{"netplan", "get"}
	case unit != nil && hasServices(h): // on a new host it may run a program that is installed later
		v.argv, v.alone = []string{"systemd-analyze", "verify", "--man=no", "--", unit[1]}, unit[2] == ""
	}
	return v
}

func hasServices(h *host.Host) bool {
	return MayExist(h, UnitDir+templates.KubeletService) || MayExist(h, UnitDir+templates.EtcdService)
}

// validationsOf returns those for files that are about to change. One that fails already is left out: its fault has
// another cause, and the change may be a part of the repair.
func validationsOf(ctx context.Context, h *host.Host, changed []Change) []validation {
	var all []validation
	private := slices.ContainsFunc(changed, func(c Change) bool { return isPrivate(c.forth) && validationOf(h, c.Name).argv != nil })
	for _, c := range changed {
		v := validationOf(h, c.Name)
		_, creates := c.back.(Absent)
		_, deletes := c.forth.(Absent)
		if v.argv == nil || v.alone && deletes {
			continue
		}
		if installed, _ := LookPath(h, v.argv[0]); installed && (v.alone && creates || v.run(ctx, h) == nil) {
			v.private = private
			all = append(all, v)
		}
	}
	return all
}

func (v validation) run(ctx context.Context, h *host.Host) error {
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	out, err := h.Exec.Run(ctx, nil, v.argv...)
	switch {
	case err == nil:
		return nil
	case v.private:
		return fmt.Errorf("`%s` fails, and its output is not shown because it may quote a private file", strings.Join(v.argv, " "))
	}
	return fmt.Errorf("%.800s", strings.Join(strings.Fields(err.Error()+" "+string(out)), " "))
}

func validate(ctx context.Context, h *host.Host, all []validation) error {
	for _, v := range all {
		if err := v.run(ctx, h); err != nil {
			return fmt.Errorf("%s would fail at the next boot or login: %w; the host keeps its previous files: correct the entry in the inventory's `files`", v.file, err)
		}
	}
	return nil
}
