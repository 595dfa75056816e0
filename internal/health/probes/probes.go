// SPDX-License-Identifier: Apache-2.0

// Package probes tests on a host that each installed service does its job, and that the host has what they need.
package probes

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/health/diagnose"
	"github.com/muster-project/muster/internal/health/fault"
	"github.com/muster-project/muster/internal/poll"
	"github.com/muster-project/muster/internal/step/hoststep"
	"github.com/muster-project/muster/internal/units"
	"github.com/muster-project/muster/templates"
)

// timeout is how long a service on the same host may take to pass, unless the caller has less time.
const timeout = 15 * time.Second

// dialTime is how long the kernel may take to accept or refuse a connection on the same host.
const dialTime = 2 * time.Second

// Run runs all probes at the same time. With a deadline, it ends them early enough to explain a failure.
func Run(ctx context.Context, h *host.Host) diagnose.Probes {
	probing := ctx
	if deadline, ok := ctx.Deadline(); ok {
		var cancel context.CancelFunc
		probing, cancel = context.WithDeadline(ctx, deadline.Add(-dialTime-time.Second/2))
		defer cancel()
	}
	present := installed(h)
	findings := make([]*diagnose.Finding, len(present))
	var all sync.WaitGroup
	for i, s := range present {
		all.Go(func() { findings[i] = probeUnit(probing, h, s.Unit) })
	}
	results := diagnose.Probes{"disks": disks(h, present), "conntrack": conntrack(h), "upstream": upstream(h)}
	if stray, err := hoststep.StrayPods(h); err == nil {
		results["addresses"] = diagnose.Stray(stray)
	}
	if node, err := readNode(probing, h); err == nil {
		node.Spec.Unschedulable = false // which is a decision
		results["node"] = node.Finding()
	} else if f := refusedNode(h, err); f != nil {
		results["node"] = f
	}
	all.Wait()
	if slices.ContainsFunc(findings, func(f *diagnose.Finding) bool { return f != nil && f.Fault != fault.UnitDown }) {
		for i, s := range present {
			all.Go(func() { findings[i] = explain(ctx, h, s, findings[i]) })
		}
		all.Wait()
	}
	for i, s := range present {
		results[s.Unit] = findings[i]
	}
	if results.Passed("node") && results.Passed(templates.KubeletService) {
		results["heartbeat"] = heartbeat(ctx, h)
	}
	return results
}

func installed(h *host.Host) []units.Service {
	return slices.DeleteFunc(units.All(), func(s units.Service) bool { return !exists(h, templates.UnitDir+"/"+s.Unit) })
}

func exists(h *host.Host, path string) bool {
	_, err := os.Stat(h.Target(path))
	return err == nil
}

// StartAtBoot reports whether all installed services are enabled and have their programs.
func StartAtBoot(ctx context.Context, h *host.Host) bool {
	missing := func(input string) bool { return strings.HasPrefix(input, templates.BinDir) && !exists(h, input) }
	for _, s := range installed(h) {
		if state, err := h.Units.State(ctx, s.Unit); err != nil || !state.Enabled || slices.ContainsFunc(s.Inputs, missing) {
			return false
		}
	}
	return true
}

func probeUnit(ctx context.Context, h *host.Host, unit string) *diagnose.Finding {
	limited, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if f := cmp.Or(diagnose.Unit(limited, h, unit), frozen(h, unit)); f != nil {
		return f
	}
	j := jobs[unit]
	err := repeat(limited, h, j.try, retryPeriod(h, unit))
	if err == nil {
		return nil
	}
	if j.fault != "" {
		return diagnose.About(unit, j.fault, j.failure+": "+diagnose.Reason(err))
	}
	return diagnose.About(unit, fault.ServiceFails, fmt.Sprintf("%s is active, but %s: %s", unit, j.failure, diagnose.Reason(err)))
}

// explain returns a blocked port of a service, or else its finding, which may be nil, with the errors in its log. The time
// after a probe's timeout is enough for only one of them, so it looks for both at once.
func explain(ctx context.Context, h *host.Host, s units.Service, f *diagnose.Finding) *diagnose.Finding {
	if f != nil && f.Fault == fault.UnitFrozen { // whose queue of connections may be full
		return f
	}
	var reading sync.WaitGroup
	if f != nil && f.Fault == fault.ServiceFails {
		reading.Go(func() { f.Evidence = diagnose.LoggedErrors(ctx, h, s.Unit) })
	}
	port := blocked(ctx, h, s)
	reading.Wait()
	return cmp.Or(port, f)
}

// retryPeriod returns how long a probe that fails at once is repeated. A service that has just started needs time to listen.
// systemd creates the link at each start of a service (unit_export_invocation_id in src/core/unit.c).
func retryPeriod(h *host.Host, unit string) time.Duration {
	link, err := os.Lstat(h.Path("/run/systemd/units/invocation:" + unit))
	if err != nil || h.Now().Sub(link.ModTime()) > timeout {
		return 3 * time.Second
	}
	return timeout
}

// repeat returns the last error that the end of ctx has not caused.
func repeat(ctx context.Context, h *host.Host, try attempt, period time.Duration) error {
	begun := time.Now()
	deadline, _ := ctx.Deadline() // all callers set one
	last := fmt.Errorf("no answer within %s", deadline.Sub(begun).Round(time.Second))
	for {
		err := try(ctx, h)
		if err == nil {
			return nil
		}
		if ctx.Err() == nil {
			last = err
		}
		if time.Since(begun) > period || !poll.Sleep(ctx, time.Second/2) {
			return last
		}
	}
}

// blocked finds a port to which the host's own firewall drops packets. Otherwise the kernel accepts or refuses a
// connection at once, whatever the program does. It runs only after a failure, as servers log a client that sends nothing.
func blocked(ctx context.Context, h *host.Host, s units.Service) *diagnose.Finding {
	for _, p := range s.Ports {
		if p.Network == "tcp" && p.Wanted == nil && unanswered(ctx, h, p.Number) {
			return diagnose.About(s.Unit, fault.PortBlocked, fmt.Sprintf("this host drops connections to TCP port %d of %s", p.Number, s.Unit))
		}
	}
	return nil
}

// unanswered reports whether a connection to a local port is neither accepted nor refused within dialTime. It waits in
// several pauses: on an overloaded host, one timeout can expire before this process has had the CPU time to connect.
func unanswered(ctx context.Context, h *host.Host, port int) bool {
	var dialing sync.WaitGroup
	defer dialing.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	dialing.Go(func() {
		defer cancel()
		if conn, err := h.Net().Dial(ctx, "tcp", fmt.Sprint("127.0.0.1:", port)); err == nil {
			_ = conn.Close() // nothing was sent
		}
	})
	const pauses = 5
	for range pauses {
		if !poll.Sleep(ctx, dialTime/pauses) {
			return false
		}
	}
	return true
}

// frozen finds a service whose processes the kernel does not run.
func frozen(h *host.Host, unit string) *diagnose.Finding {
	group := "/sys/fs/cgroup/system.slice/" + unit
	if read(h, group+"/cgroup.freeze") == "1" {
		f := diagnose.About(unit, fault.UnitFrozen, unit+" is frozen")
		f.Remedy = "`systemctl thaw " + unit + "` on HOST lets it continue"
		return f
	}
	for pid := range strings.FieldsSeq(read(h, group+"/cgroup.procs")) {
		if strings.Contains(read(h, "/proc/"+pid+"/status"), "\nState:\tT") {
			return diagnose.About(unit, fault.UnitFrozen, fmt.Sprintf("%s is frozen: a signal has stopped its process %s", unit, pid))
		}
	}
	return nil
}

// read returns the content of a small file, or "" if it cannot be read.
func read(h *host.Host, path string) string {
	text, _ := os.ReadFile(h.Path(path))
	return strings.TrimSpace(string(text))
}

// field returns the value of a top-level key in a file with lines of "key: value".
func field(h *host.Host, path, key string) string {
	_, rest, _ := strings.Cut(read(h, path), "\n"+key+": ")
	value, _, _ := strings.Cut(rest, "\n")
	return strings.Trim(value, `"`)
}
