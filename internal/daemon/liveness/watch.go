// SPDX-License-Identifier: Apache-2.0

package liveness

import (
	"context"
	"encoding/json"
	"fmt"
	"log"
	"net/netip"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/muster-project/muster/internal/poll"
	"github.com/muster-project/muster/internal/system/pressure"
	"github.com/muster-project/muster/templates"
)

// Run watches all services until ctx ends. kill ends the main process of an active unit, which systemd then starts again.
func Run(ctx context.Context, kill func(ctx context.Context, unit string) error, logger *log.Logger) {
	var all sync.WaitGroup
	for unit, try := range probes() {
		all.Go(func() {
			var r record
			for next := time.Now(); poll.Sleep(ctx, time.Until(next)); {
				next = time.Now().Add(period)
				s, failure := take(ctx, unit, try)
				if s.invocation == "" || !r.hangs(s) {
					continue
				}
				logger.Printf("restarting %s, which hangs: %v", unit, failure)
				if err := kill(ctx, unit); err != nil {
					logger.Printf("restart %s: %v", unit, err)
				}
			}
		})
	}
	all.Wait()
}

// take probes a unit. The sample has no invocation if the unit does not run, or if an operator has used `systemctl freeze`.
func take(ctx context.Context, unit string, try probe) (sample, error) {
	invocation, _ := os.Readlink("/run/systemd/units/invocation:" + unit) // unit_export_invocation_id in src/core/unit.c
	if invocation == "" {
		return sample{}, nil
	}
	ctx, cancel := context.WithTimeout(ctx, period)
	defer cancel()
	group := pressure.Services + "/" + unit
	before := cpuTime(group)
	err := try(ctx)
	if err == nil {
		return sample{invocation: invocation, passed: true}, nil
	}
	<-ctx.Done() // the CPU time is that of a whole period
	if frozen, _ := os.ReadFile(group + "/cgroup.freeze"); string(frozen) == "1\n" {
		return sample{}, nil
	}
	busy := cpuTime(group)-before > period/10 || pressure.Of(group).High()
	return sample{invocation: invocation, busy: busy, position: position()}, err
}

// cpuTime returns 0 for a group that has ended.
func cpuTime(group string) time.Duration {
	var microseconds int64
	text, _ := os.ReadFile(group + "/cpu.stat")
	_, _ = fmt.Sscanf(string(text), "usage_usec %d", &microseconds)
	return time.Duration(microseconds) * time.Microsecond
}

// position returns the index of this host among the control planes, or 0 if it is none or that is unknown.
func position() int {
	var config templates.Balancer
	text, _ := os.ReadFile(templates.BalancerConfigPath)
	_ = json.Unmarshal(text, &config)
	return max(0, slices.IndexFunc(config.Servers, func(server netip.AddrPort) bool {
		return slices.Contains(config.Listen, netip.AddrPortFrom(server.Addr(), templates.LocalAPIPort))
	}))
}
