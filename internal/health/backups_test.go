// SPDX-License-Identifier: Apache-2.0

package health_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/muster-project/muster/templates"
)

func TestStatusOfBackups(t *testing.T) {
	run := func(age time.Duration, copied string) string {
		at := time.Now().Add(-age).Format(time.RFC3339)
		return fmt.Sprintf(`{"lastRun": {"time": %q, "copies": [%s]}}`, at, strings.ReplaceAll(copied, "TIME", at))
	}
	const running = `{"target": "nfs", "problem": "not finished", "begun": "TIME"}`
	for name, test := range map[string]struct{ snapshots, failed, want string }{
		"copied":                 {snapshots: run(time.Hour, `{"target": "nfs"}`)},
		"a copy that runs":       {snapshots: run(time.Minute, running)},
		"a copy that hangs":      {snapshots: run(time.Hour, running), want: "copy to nfs: not finished since "},
		"an old success":         {snapshots: run(14*time.Hour, ""), want: "it should create one every 6h"},
		"a run that was killed":  {snapshots: run(time.Hour, ""), failed: templates.BackupService, want: "before it recorded its result"},
		"no list":                {snapshots: "{", want: "its backups cannot be listed"},
		"unreadable on the host": {snapshots: `{"unreadable": ["read x.json"]}`, want: "read x.json"},
		"unreadable on a target": {snapshots: run(time.Hour, `{"target": "nfs", "unreadable": ["read x.json"]}`), want: "target nfs: read x.json"},
	} {
		h := healthy()
		h.snapshots, h.down = test.snapshots, map[string]string{"cp-1": test.failed}
		st := look(t, h)
		if got := fmt.Sprintf("%+v", st.Hosts[0].Findings); st.Healthy != (test.want == "") || !strings.Contains(got, test.want) {
			t.Errorf("%s: healthy %t, %s, want %q", name, st.Healthy, got, test.want)
		}
	}
}

func TestStatusNamesAReplicaOfAFormerControlPlane(t *testing.T) {
	h := healthy()
	h.replicas = `{"backups": [{"cluster": "demo", "restorable": true, "backup": {"name": "demo-20270108T025016Z-cp-0.backup"}}]}`
	if st := look(t, h); st.Backup == nil || st.Backup.On != "w-1" || !st.Healthy {
		t.Errorf("the newest backup is %+v; healthy: %t", st.Backup, st.Healthy)
	}
}
