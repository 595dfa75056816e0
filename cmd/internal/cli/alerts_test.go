// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"cmp"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/muster-project/muster/cmd/internal/cli/console"
)

// Alerts of the add-on monitoring name the command to run next.
func TestAlertsNameCommands(t *testing.T) {
	rules, err := os.ReadFile(filepath.Join("..", "..", "..", "addons", "rules", "monitoring.yaml"))
	if err != nil {
		t.Fatal(err)
	}
	named := regexp.MustCompile(`next: "?muster ([^"{\n]+)`).FindAllStringSubmatch(string(rules), -1)
	for _, n := range named {
		c, rest, err := newRootCommand(console.Streams{Out: io.Discard, Err: io.Discard}).Find(strings.Fields(n[1]))
		if err != nil || len(rest) > 0 || c.HasSubCommands() {
			t.Errorf("muster %s: not a command: %v", n[1], err)
		}
	}
	if len(named) < 15 {
		t.Errorf("%d alerts with a command of muster", len(named))
	}
}

// Each alert names a runbook that `muster help` can show, and its row in docs/monitoring.md links to the same text.
func TestAlertsHaveRunbooks(t *testing.T) {
	rules, errRules := os.ReadFile("../../../addons/rules/monitoring.yaml")
	table, errTable := os.ReadFile("../../../docs/monitoring.md")
	alerts := strings.Split(string(rules), "- alert: ")[1:]
	if err := cmp.Or(errRules, errTable); err != nil || len(alerts) == 0 {
		t.Fatalf("%d alerts: %v", len(alerts), err)
	}
	manual, annotation := manualOf(Commands()), regexp.MustCompile(`(?m)^ +runbook: muster help (\S+) ?(\S*)$`)
	for _, alert := range alerts {
		name, _, _ := strings.Cut(alert, "\n")
		runbook := annotation.FindStringSubmatch(alert)
		link := regexp.MustCompile(`(?m)^\| ` + name + ` \|.*\]\(([^#)]*)#?([^)]*)\) \|$`).FindStringSubmatch(string(table))
		if runbook == nil || link == nil {
			t.Errorf("%s: want a runbook in its annotations and in docs/monitoring.md, got %q and %q", name, runbook, link)
			continue
		}
		shown, errShown := manual.Text(runbook[1], runbook[2])
		linked, errLinked := manual.Text("docs/"+cmp.Or(link[1], "monitoring.md"), link[2])
		if err := cmp.Or(errShown, errLinked); err != nil {
			t.Errorf("%s: %v", name, err)
		} else if shown != linked {
			t.Errorf("%s has the runbook %q, but docs/monitoring.md links to %q", name, runbook[1:], link[1:])
		}
	}
}
