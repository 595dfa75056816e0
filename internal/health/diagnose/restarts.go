// SPDX-License-Identifier: Apache-2.0

package diagnose

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/kube/workload"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/templates"
)

// UnitsOf returns the units whose restarts may explain why a step takes long.
func UnitsOf(s step.Step) []string {
	switch s := s.(type) {
	case step.UnitStep:
		return s.UnitNames()
	case step.Condition:
		return []string{
			templates.EtcdService, templates.APIServerService, templates.ControllerManagerService, templates.SchedulerService,
			templates.BalancerService, templates.ShimService, templates.ContainerdService, templates.KubeletService,
			templates.FlanneldService, templates.ProxierService, templates.KubeProxyService,
		}
	}
	return nil
}

// Restarts returns how often systemd has restarted each service by itself: NRestarts in
// org.freedesktop.systemd1(5). A service that the host lacks has 0.
func Restarts(ctx context.Context, on *host.Host, units []string) (map[string]int, error) {
	ctx, cancel := context.WithTimeout(ctx, linkTimeout)
	defer cancel()
	out, err := on.Exec.Run(ctx, nil, slices.Concat([]string{"systemctl", "show", "--property=Id,NRestarts"}, units)...)
	if err != nil {
		return nil, err
	}
	counts := map[string]int{}
	for block := range strings.SplitSeq(string(out), "\n\n") {
		values := map[string]string{}
		for line := range strings.Lines(block) {
			key, value, _ := strings.Cut(strings.TrimSpace(line), "=")
			values[key] = value
		}
		counts[values["Id"]], _ = strconv.Atoi(values["NRestarts"]) // only services have it
	}
	return counts, nil
}

// failedWith matches systemd's message about a unit that has failed (unit_log_failure in src/core/unit.c). The
// property Result has the same word, but only until the next start.
var failedWith = regexp.MustCompile(`Failed with result '([a-z-]+)'`)

// Restarted returns one line on a service that systemd has restarted: how often, why, and its last error.
func Restarted(ctx context.Context, on *host.Host, unit string, times int) string {
	ctx, cancel := context.WithTimeout(ctx, linkTimeout)
	defer cancel()
	text := fmt.Sprintf("systemd has restarted %s %s", unit, workload.Times(times))
	// The count is of use without a log, too.
	manager, _ := on.Exec.Run(ctx, nil, "journalctl", "_PID=1", "UNIT="+unit, "-n", "20", "-o", "cat", "--no-pager")
	if results := failedWith.FindAllSubmatch(manager, -1); len(results) > 0 {
		text += fmt.Sprintf(" (result: %s)", results[len(results)-1][1])
	}
	own, _ := on.Exec.Run(ctx, nil, "journalctl", "-u", unit, "-n", "200", "-o", "cat", "--no-pager")
	for _, line := range slices.Backward(strings.Split(string(own), "\n")) {
		if bad.MatchString(line) {
			return fmt.Sprintf("%s; its last error: %.300s", text, head.ReplaceAllString(line, ""))
		}
	}
	return text
}
