// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/muster-project/muster/cmd/internal/cli/console"
	"github.com/muster-project/muster/cmd/internal/cli/exit"
)

// helpCall matches the mention of a topic, which may be folded, and the runbook of an alert.
var helpCall = regexp.MustCompile("(?m)`muster\\s+help\\s+([a-z][a-z0-9_\\s-]*)`|runbook: muster help ([a-z -]+)$")

func TestMentionedTopicsExist(t *testing.T) {
	manual, mentions := manualOf(Commands()), map[string]string{}
	note := func(where, text string) {
		for _, m := range helpCall.FindAllStringSubmatch(text, -1) {
			mentions[m[1]+m[2]] = where
		}
	}
	for _, name := range manual.Names() {
		text, err := manual.Text(name, "")
		if err != nil || text == "" {
			t.Errorf("topic %s is empty: %v", name, err)
		}
		note(name, text)
	}
	err := filepath.WalkDir("../../..", func(path string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(path, ".go") && !strings.HasSuffix(path, "rules/monitoring.yaml") {
			return err
		}
		text, err := os.ReadFile(path)
		note(path, string(text))
		return err
	})
	if err != nil || len(mentions) < len(manual) {
		t.Fatalf("found %d mentions: %v", len(mentions), err)
	}
	for mention, where := range mentions {
		words := append(strings.Fields(mention), "")
		if _, err := manual.Text(words[0], words[1]); err != nil {
			t.Errorf("%s: %v", where, err)
		}
	}
}

func TestHelpShowsTheManual(t *testing.T) {
	for _, c := range []struct {
		command, has, lacks string
		code                int
	}{
		{"help emergencies quorum", "muster etcd recover", "A disk is full", exit.OK},
		{"help upgrade", "`muster help upgrade-guide`", "=====", exit.OK},
		{"help join", "Usage:", "unknown", exit.OK},
		{"help restore", "`muster help restore-guide`", "=====", exit.OK},
		{"help images remove", "Usage:", "remove-guide", exit.OK},
		{"help uninstall", "`muster reset` uninstalls", "Undo the last run", exit.OK},
		{"help High Availability", "Three servers", "unknown", exit.OK},
		{"help high-availability", "control planes with etcd: 3 how many can fail", "unknown", exit.OK},
		{"help node pool", "Create a pool", "unknown", exit.OK},
		{"help selinux", "SELinux stays enforcing", "AppArmor", exit.OK},
		{"help longhorn", "match best: muster help ", "unknown", exit.OK},
		{"help logs filling up", "muster help node-settings disk-space", "did you mean", exit.OK},
		{"help traefik ports", "muster help addons-guide ingress", "Usage:", exit.Error},
		{"help xyzzy", `unknown command or topic "xyzzy"`, "match best", exit.Error},
		{"help restore new vm", "muster help backup-and-restore restore-on-new-machines", "unknown", exit.OK},
		{"help etcd members", "Usage:", "match best", exit.OK},
		{"help second-site", "muster standby failover", "Two of three", exit.OK},
		{"help slips local-volumes", "--delete-local-data", "Uninstall", exit.OK},
		{"help emergencis", "did you mean emergencies?", "Usage:", exit.Error},
		{"help emergencies fire", "quorum-is-lost", "Usage:", exit.Error},
		{"__complete jo", "join", "cluster join", exit.OK},
		{"__complete help emer", "emergencies", "etcd", exit.OK},
	} {
		var out strings.Builder
		code := run(t.Context(), strings.Fields(c.command), console.Streams{Out: &out, Err: &out})
		if text := strings.Join(strings.Fields(out.String()), " "); code != c.code || !strings.Contains(text, c.has) || strings.Contains(text, c.lacks) {
			t.Errorf("muster %s: exit code %d:\n%s", c.command, code, &out)
		}
	}
}
