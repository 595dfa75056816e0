// SPDX-License-Identifier: Apache-2.0

package hoststep

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"strings"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/step"
)

// Reboot reboots the host, once in each run. It has to be the only step of its task: the agent ends
// with the machine, so package pool repeats the step until the host has another boot ID.
type Reboot struct {
	// Run identifies the operator's command, as that of Command.
	Run string
	// IfRequired leaves out hosts whose updates need no reboot. Where that is not known, the host is
	// rebooted.
	IfRequired bool
}

var _ = step.Declare[Reboot]("reboot", step.ReasonOther, step.Reboots)

const (
	// rebootMark has Reboot.Run and the boot ID from before.
	rebootMark = rollingDir + "/reboot"
)

func (r Reboot) String() string {
	if r.IfRequired {
		return "the host is rebooted if its updates require it"
	}
	return "the host is rebooted"
}

// Touches returns nil: a reset deletes the directory with the mark.
func (r Reboot) Touches() []step.Touch { return nil }

// Done reports whether the host was started after Do, or needs no reboot.
func (r Reboot) Done(ctx context.Context, h *host.Host) (bool, error) {
	boot, err := step.BootID(h)
	if err != nil {
		return false, err
	}
	mark, err := os.ReadFile(h.Path(rebootMark))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return false, err
	}
	if before, begun := strings.CutPrefix(string(mark), r.Run+" "); begun {
		return before != boot, nil
	}
	return r.IfRequired && !rebootRequired(ctx, h), nil
}

// Do begins the reboot, and does not wait for the shutdown.
func (r Reboot) Do(ctx context.Context, h *host.Host) error {
	boot, err := step.BootID(h)
	if err != nil {
		return err
	}
	if err := h.WriteFile(rebootMark, 0o600, "", strings.NewReader(r.Run+" "+boot)); err != nil {
		return err
	}
	_, err = h.Exec.Run(ctx, nil, "systemctl", "reboot")
	return err
}

// needsRestarting is a program of dnf-utils. With -r its exit code is 0 if no reboot is required.
const needsRestarting = "/usr/bin/needs-restarting"

// rebootNotifiers create /run/reboot-required on Debian and Ubuntu. They are files of the packages
// unattended-upgrades, and update-notifier-common or reboot-notifier. Without one of them, the file is
// missing after each upgrade.
var rebootNotifiers = []string{"/etc/kernel/postinst.d/unattended-upgrades", "/usr/share/update-notifier/notify-reboot-required"}

// rebootRequired reports whether updates need a reboot, or that is not known.
func rebootRequired(ctx context.Context, h *host.Host) bool {
	exists := func(path string) bool {
		_, err := os.Stat(h.Path(path))
		return err == nil
	}
	if exists("/run/reboot-required") {
		return true
	}
	if exists(needsRestarting) {
		_, err := h.Exec.Run(ctx, nil, needsRestarting, "-r")
		return err != nil
	}
	for _, notifier := range rebootNotifiers {
		if exists(notifier) {
			return false
		}
	}
	return true
}
