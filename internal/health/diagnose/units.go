// SPDX-License-Identifier: Apache-2.0

package diagnose

import (
	"context"
	"fmt"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/net/http/httpproxy"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/health/fault"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/templates"
)

// Unit returns why a unit of a host does not run, or nil if it does or does not exist.
func Unit(ctx context.Context, on *host.Host, name string) *Finding {
	return newProber(on).unit(name)(ctx)
}

// unit checks whether a unit runs. A unit that does not exist on this host is no
// fault.
func (h prober) unit(name string) link {
	return func(ctx context.Context) *Finding {
		if _, err := os.Stat(h.Path(templates.UnitDir + "/" + name)); err != nil {
			return nil
		}
		state, err := h.Units.State(ctx, name)
		if err != nil {
			return About(name, fault.UnitDown, fmt.Sprintf("systemd does not report the state of %s: %v", name, err))
		}
		if state.Active {
			return nil
		}
		if state.Sub == "dead" && h.stopped(ctx, name) {
			return About(name, fault.UnitDown, name+" does not run (dead): it was stopped, and has not failed")
		}
		log := h.log(ctx, name)
		if full := mentions(log, noSpace); full != "" {
			return found(fault.DiskFull, fmt.Sprintf("%s does not run (%s): %s", name, state.Sub, noSpace), log...)
		}
		return About(name, fault.UnitDown, fmt.Sprintf("%s does not run (%s)", name, state.Sub), log...)
	}
}

// stopped reports whether a unit was stopped on request, so that its log does not have the reason.
func (h prober) stopped(ctx context.Context, name string) bool {
	out, _ := h.Exec.Run(ctx, nil, "journalctl", "-u", name, "-n", "3", "-o", "cat", "--no-pager") // otherwise log reports the error
	return strings.Contains("\n"+string(out), "\nStopped ") && !strings.Contains(string(out), "Failed with result")
}

// proxy returns the unit of the service proxy that the host has.
func (h prober) proxy() string {
	if _, err := os.Stat(h.Path(templates.UnitDir + "/" + templates.KubeProxyService)); err == nil {
		return templates.KubeProxyService
	}
	return templates.ProxierService
}

// shim checks muster's shim service. One that is disabled is no fault: each pod then has a shim
// of its own.
func (h prober) shim(ctx context.Context) *Finding {
	if state, err := h.Units.State(ctx, templates.ShimService); err == nil && !state.Enabled {
		return nil
	}
	return h.unit(templates.ShimService)(ctx)
}

const noSpace = "no space left on device"

func mentions(lines []string, text string) string {
	i := slices.IndexFunc(lines, func(l string) bool { return strings.Contains(l, text) })
	if i < 0 {
		return ""
	}
	return lines[i]
}

// bad matches lines with errors, in the formats of Kubernetes' programs,
// containerd and CoreDNS.
var bad = regexp.MustCompile(`^[EF]\d{4} |level=(error|fatal)| load plugin" error=|\[(ERROR|FATAL)\]|"level":"(error|fatal)"|(?i:panic:)`)

// head matches the prefix of klog's messages: lines that differ only in it are
// duplicates.
var head = regexp.MustCompile(`^[IWEF]\d{4} [\d:.]+ +\d+ |^time="[^"]*" `)

// started matches systemd's messages about an attempt to start a unit. If systemd cannot even run the program, it logs only that result.
var started = regexp.MustCompile(`(?m)^Start(ing|ed) |^\S+: Failed with result 'resources'`)

// shown is the maximum number of log lines in a finding.
const shown = 5

// log returns the last errors in a unit's log, or its last lines if there are
// none.
func (h prober) log(ctx context.Context, name string) []string {
	// Earlier checks may have used all of ctx's time.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), linkTimeout)
	defer cancel()
	out, err := h.Exec.Run(ctx, nil, "journalctl", "-u", name, "-n", "200", "-o", "cat", "--no-pager")
	if err != nil {
		return []string{fmt.Sprintf("the log of %s cannot be read: %v", name, err)}
	}
	// The last attempt that has ended begins with one of the last three of systemd's messages. Older errors have other causes.
	if starts := started.FindAllIndex(out, -1); len(starts) >= 3 {
		out = out[starts[len(starts)-3][0]:]
	}
	return last(string(out), strings.TrimSuffix(name, ".service"))
}

// last returns the most informative lines of a log, without duplicates, after
// their source.
func last(text, source string) []string {
	var all, faults []string
	for line := range strings.Lines(text) {
		line = strings.TrimSpace(line)
		if line == "" {
			continue
		}
		said := source + ": " + head.ReplaceAllString(line, "")
		if bad.MatchString(line) {
			faults = append(slices.DeleteFunc(faults, func(l string) bool { return l == said }), said)
		}
		all = append(slices.DeleteFunc(all, func(l string) bool { return l == said }), said)
	}
	if len(faults) > 0 {
		all = faults
	}
	return all[max(len(all)-shown, 0):]
}

// environment finds a proxy through which the kubelet would connect to the API
// server. It reads the environment of the running process.
func (h prober) environment(as kube.Credentials) link {
	return func(context.Context) *Finding {
		pids, err := os.ReadFile(h.Path("/sys/fs/cgroup/system.slice/" + templates.KubeletService + "/cgroup.procs"))
		if err != nil {
			return nil // unit reports a kubelet that does not run
		}
		pid, _, _ := strings.Cut(string(pids), "\n")
		env, err := os.ReadFile(h.Path("/proc/" + pid + "/environ"))
		if err != nil {
			return nil
		}
		if proxy := proxyFor(string(env), as.Server); proxy != "" {
			return found(fault.KubeletProxy, fmt.Sprintf("the kubelet uses the proxy %s to reach the API server %s", proxy, as.Server))
		}
		return nil
	}
}

// proxyFor returns the proxy that a Go program with this environment uses for a
// URL, and "" if it uses none.
func proxyFor(environ, server string) string {
	env := map[string]string{}
	for pair := range strings.SplitSeq(environ, "\x00") {
		name, value, _ := strings.Cut(pair, "=")
		if env[strings.ToUpper(name)] == "" || name == strings.ToUpper(name) {
			env[strings.ToUpper(name)] = value
		}
	}
	config := httpproxy.Config{HTTPProxy: env["HTTP_PROXY"], HTTPSProxy: env["HTTPS_PROXY"], NoProxy: env["NO_PROXY"]}
	target, err := url.Parse(server)
	if err != nil {
		return ""
	}
	proxy, err := config.ProxyFunc()(target)
	if err != nil || proxy == nil {
		return ""
	}
	return proxy.Redacted()
}
