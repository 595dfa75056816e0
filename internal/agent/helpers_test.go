// SPDX-License-Identifier: Apache-2.0

package agent_test

import (
	"context"
	"fmt"
	"io"
	"net/netip"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/muster-project/muster/internal/agent"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/steptest"
	"github.com/muster-project/muster/phases/leave"
)

// kernel is a kernel in memory. Mounts are the lines of the host's mountinfo.
type kernel struct {
	fail   error
	world  *steptest.World
	links  []string
	routes []netip.Prefix
	// lingers is how many more lists have the device of a pod that has ended.
	lingers int
}

func (k *kernel) Network(context.Context) ([]string, error) {
	var lines []string
	if k.lingers > 0 {
		k.lingers--
		lines = append(lines, "link veth1234 veth")
	}
	for _, l := range k.links {
		lines = append(lines, "link "+l)
	}
	for _, r := range k.routes {
		lines = append(lines, "route "+r.String())
	}
	return lines, k.fail
}

func (k *kernel) DeleteLink(name string) error {
	k.links = slices.DeleteFunc(k.links, func(l string) bool { return l == name })
	return k.fail
}

func (k *kernel) DeleteRoutes(networks []netip.Prefix) error {
	k.routes = slices.DeleteFunc(k.routes, func(r netip.Prefix) bool {
		return slices.ContainsFunc(networks, func(n netip.Prefix) bool { return n.Contains(r.Addr()) })
	})
	return k.fail
}

const mountinfo = "/proc/self/mountinfo"

func (k *kernel) mount(path string) {
	escaped := strings.ReplaceAll(path, " ", `\040`)
	k.world.Write(mountinfo, 0o444, k.world.Read(mountinfo)+"99 21 0:44 / "+escaped+" rw shared:7 - tmpfs tmpfs rw\n")
}

func (k *kernel) Unmount(path string) error {
	escaped := strings.ReplaceAll(path, " ", `\040`)
	var left []string
	for line := range strings.Lines(k.world.Read(mountinfo)) {
		if strings.Fields(line)[4] != escaped {
			left = append(left, line)
		}
	}
	k.world.Write(mountinfo, 0o444, strings.Join(left, ""))
	return k.fail
}

// testHost is an agent on a host in memory.
type testHost struct {
	*steptest.World
	agent  *agent.Agent
	kernel *kernel
	tables []string // of nftables
	events []step.Event
}

func newHost(t testing.TB) *testHost {
	t.Helper()
	h := &testHost{World: steptest.New(t)}
	h.kernel = &kernel{world: h.World, links: []string{"lo", "eth0"}}
	h.Exec.Programs["nft"] = h.nft
	for _, dir := range []string{"/etc/systemd/system/multi-user.target.wants", "/opt", "/usr/local/bin", "/var/lib", "/var/log", "/run"} {
		if err := os.MkdirAll(h.Host.Path(dir), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	h.open()
	return h
}

// open is a new session of muster-node, which knows only what is on disk.
func (h *testHost) open() {
	h.T.Helper()
	journal, err := agent.OpenJournal(h.Host)
	if err != nil {
		h.T.Fatal(err)
	}
	h.agent = &agent.Agent{Host: h.Host, Journal: journal, Kernel: h.kernel, Version: "v0"}
}

// nft knows `list ruleset`, `list table` and `delete table`.
func (h *testHost) nft(_ context.Context, _ io.Reader, argv []string) (string, error) {
	if slices.Contains(argv, "ruleset") {
		var text strings.Builder
		for _, t := range h.tables {
			fmt.Fprintf(&text, "table %s {\n\tchain input {\n\t\ttype filter hook input priority 0;\n\t}\n}\n", t)
		}
		return text.String(), nil
	}
	table := strings.Join(argv[3:], " ")
	if !slices.Contains(h.tables, table) {
		return "", steptest.ExitError(1)
	}
	if argv[1] == "delete" {
		h.tables = slices.DeleteFunc(h.tables, func(t string) bool { return t == table })
	}
	return "", nil
}

// emit keeps the events; it has the shape of protocol.Writer.Event.
func (h *testHost) emit(v any) error {
	h.events = append(h.events, v.(step.Event))
	return nil
}

// apply has steps done and returns the events that tell an end.
func (h *testHost) apply(steps ...step.Step) ([]step.Event, error) {
	h.events = nil
	err := h.agent.Apply(h.T.Context(), steps, false, h.emit)
	return slices.DeleteFunc(slices.Clone(h.events), func(e step.Event) bool {
		return e.State == step.Started || e.State == step.Waiting
	}), err
}

// mustApply is apply of steps that succeed.
func (h *testHost) mustApply(steps ...step.Step) {
	h.T.Helper()
	if events, err := h.apply(steps...); err != nil {
		h.T.Fatalf("%v: %+v", err, events[len(events)-1])
	}
}

// resetLeaves resets the host and returns what differs from before the install.
func (h *testHost) resetLeaves() []string {
	h.T.Helper()
	h.events = nil
	if err := h.agent.Apply(h.T.Context(), leave.Steps(), false, h.emit); err != nil {
		h.T.Fatal(err)
	}
	var left []string
	for _, e := range h.events {
		left = append(left, e.Evidence...)
	}
	return left
}

// reset resets the host, and fails the test if anything is left.
func (h *testHost) reset() {
	h.T.Helper()
	h.events = nil
	if err := h.agent.Apply(h.T.Context(), leave.Steps(), false, h.emit); err != nil {
		h.T.Fatalf("reset: %v: %+v", err, h.events[len(h.events)-1])
	}
	for _, e := range h.events {
		if len(e.Evidence) > 0 {
			h.T.Errorf("%s: left %q", e.Text, e.Evidence)
		}
	}
}

// states is how each event ended, for comparing.
func states(events []step.Event) string {
	var all []string
	for _, e := range events {
		all = append(all, fmt.Sprintf("%d %s %s", e.Index, e.State, e.Text))
	}
	return strings.Join(all, "\n")
}
