// SPDX-License-Identifier: Apache-2.0

package backups

import (
	"strings"
	"testing"
)

func TestNameOfABackupStaysInItsDirectory(t *testing.T) {
	for _, name := range []string{"../demo-20261222T010203Z-cp-1.backup", "demo-20261222T010203Z-/../../x.json", ".profile", ""} {
		var b Backup
		b.Backup.Name = name
		if _, err := new(Cluster).Save(t.Context(), b, t.TempDir(), nil); err == nil || !strings.Contains(err.Error(), "invalid name") {
			t.Errorf("%q: %v", name, err)
		}
	}
}
