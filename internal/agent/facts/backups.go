// SPDX-License-Identifier: Apache-2.0

package facts

import (
	"os"

	"github.com/muster-project/muster/backup"
	"github.com/muster-project/muster/templates"
)

// backups finds the tokens and the replicas of backups.
func (g gatherer) backups() {
	g.facts.Replicates = g.exists(templates.ReplicaConfigPath)
	tokens, _ := os.ReadDir(g.host.Path(backup.TokenDir)) // a plan writes those that are not listed
	for _, t := range tokens {
		if info, err := t.Info(); err == nil && info.Size() > 0 {
			g.facts.BackupTokens = append(g.facts.BackupTokens, backup.TokenDir+"/"+t.Name())
		}
	}
}
