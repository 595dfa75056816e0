// SPDX-License-Identifier: Apache-2.0

package backup_test

import (
	"path"
	"strings"
	"testing"

	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/testutil/phasestest"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases/backup"
	"github.com/muster-project/muster/templates"
)

// The service sees each file that its configuration names, and no other key of the cluster.
func TestServiceSeesItsFiles(t *testing.T) {
	c := phasestest.Cluster(t, phasestest.OneAndTwo()...)
	c.Backup.Copies = []inventory.BackupCopy{{S3: "https://s3.example.org/bucket", Credentials: "/etc/s3"}}
	tasks, err := backup.Phase{}.Plan(c)
	if err != nil {
		t.Fatal(err)
	}
	var unit string
	for _, task := range tasks {
		for _, s := range task.Steps {
			if f, is := s.(step.File); is && path.Base(f.Path) == templates.BackupService {
				unit = f.Data
			}
		}
	}
	sees := func(file string) bool {
		return strings.Contains(unit, "\nBindReadOnlyPaths=-"+file+"\n") || strings.Contains(unit, "\nBindReadOnlyPaths=-"+path.Dir(file)+"\n")
	}
	for _, file := range append(backup.Files(), "/etc/s3", templates.PKIDir+"/apiserver-etcd-client.crt", templates.PKIDir+"/apiserver-etcd-client.key") {
		if !sees(file) {
			t.Errorf("it does not see %s", file)
		}
	}
	for _, key := range []string{"super-admin.key", "apiserver.key", "etcd/peer.key"} {
		if sees(templates.PKIDir + "/" + key) {
			t.Errorf("it sees %s", key)
		}
	}
}
