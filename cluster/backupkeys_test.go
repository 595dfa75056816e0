// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/muster-project/muster/backup"
	"github.com/muster-project/muster/internal/agent/facts"
	"github.com/muster-project/muster/internal/testutil/sshtest"
	"github.com/muster-project/muster/inventory"
)

func TestSSHKeysAsRecipients(t *testing.T) {
	home := t.TempDir()
	t.Setenv("HOME", home)
	t.Setenv("XDG_CONFIG_HOME", home)
	own, _, err := backup.OperatorKey(filepath.Join(home, "elsewhere.key"), true)
	if err != nil {
		t.Fatal(err)
	}
	plain, locked, public := filepath.Join(home, "plain"), filepath.Join(home, "locked"), filepath.Join(home, "hardware.pub")
	sshtest.NewKey(t, plain, "")
	sshtest.NewKey(t, locked, "a passphrase")
	of := func(path string) string {
		recipient, ok := backup.SSHRecipient(path)
		if !ok {
			t.Fatalf("%s is no recipient", path)
		}
		return recipient
	}
	if err := os.WriteFile(public, []byte(of(plain)), 0o600); err != nil {
		t.Fatal(err)
	}
	for name, test := range map[string]struct {
		login, pool       string
		has, listed, want []string
		tokens            int
	}{
		"an existing cluster gets it":   {login: plain, has: []string{own}, want: []string{own, of(plain)}, tokens: 1},
		"with a passphrase":             {login: locked, has: []string{own}, want: []string{own, of(locked)}},
		"only the agent has it":         {login: public, has: []string{own}, want: []string{own}},
		"the control planes have it":    {login: plain, pool: plain, has: []string{own}, want: []string{own}},
		"a second operator adds no key": {login: plain, has: []string{own, of(locked)}, want: []string{own, of(locked)}},
		"the inventory decides":         {login: plain, listed: []string{own}, want: []string{own}},
	} {
		var c Cluster
		c.Inventory.Backup.Recipients = test.listed
		c.Inventory.Hosts = []inventory.Host{{Name: "cp-1", Roles: []inventory.Role{inventory.ControlPlane}, SSH: inventory.SSH{Keys: []string{test.login}}}}
		c.Inventory.Pools = []inventory.Pool{{Template: inventory.Host{SSH: inventory.SSH{Keys: []string{test.pool}}}}}
		s := State{Facts: map[string]facts.Facts{"cp-1": {BackupRecipients: test.has}}}
		if err := c.chooseBackupKey(s, false); err != nil {
			t.Fatal(err)
		}
		if got := c.recipients(s); !slices.Equal(got, test.want) || len(c.operator.tokens) != test.tokens {
			t.Errorf("%s: %q and %d tokens, want %q and %d", name, got, len(c.operator.tokens), test.want, test.tokens)
		}
	}
}
