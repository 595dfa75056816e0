// SPDX-License-Identifier: Apache-2.0

package volumes

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/kube/workload"
)

// frozen is a catalog that the first release with this format has signed with the key "key".
const frozen = `{"catalog":{"schema":"muster/volumes/v1","claim":"shop/data","volume":"pvc-1","updated":"2027-01-05T12:00:00Z","backups":[{"snapshot":"bad","time":"2027-01-05T12:00:00Z","bytes":1,"pauseSeconds":0,"inconsistent":"torn"},{"snapshot":"good","time":"2027-01-05T06:00:00Z","manual":true,"bytes":1,"pauseSeconds":0.2}],"parent":"live"},
"signature":"2f6d1907616c99e3af5c52bcf5f640b396b516dda1e57a8474fa369d9dc53116"}`

func TestCatalogsOfThisFormatStayValid(t *testing.T) {
	key := Key("key")
	const repository = "shop_data_3d77cda06c5c"
	c, err := key.Verify([]byte(frozen), repository)
	if b, _ := c.Newest(Choice{}); err != nil || b.Snapshot != "good" || key.Password(repository) != "512182aa57b62e229131cd6d09ff393305d9df30396412181cb448751d581caf" {
		t.Errorf("%+v, %v, and the password %s", c, err, key.Password(repository))
	}
	if _, err := key.Verify([]byte(strings.Replace(frozen, "torn", "", 1)), repository); err == nil {
		t.Error("a changed catalog is accepted")
	}
	if _, err := key.Verify([]byte(frozen), "other"); err == nil {
		t.Error("the catalog of another repository is accepted")
	}
}

// These have each field of the format.
const (
	frozenRecord = `{"schema":"muster/volumes/v1","claim":"shop/data","volume":"pvc-1","updated":"2027-01-05T12:00:00Z","backups":[],"parent":"live","keeper":"cp-1","writer":"nhkgsqcm","recipients":["age1"],` +
		`"attempted":"2027-01-05T12:00:01Z","problem":"a","copies":{"copy-1":{"updated":"2027-01-05T06:00:00Z","attempted":"2027-01-05T12:00:02Z","problem":"b"}},` +
		`"pruned":"2027-01-05T00:00:00Z","verified":"2027-01-01T00:00:00Z","damage":"c","orphaned":"2027-01-05T11:00:00Z","final":true,"hooked":["db-0"]}`
	frozenTask = `{"schema":"muster/volumes/v1","name":"x7tar2ec","kind":"restore","created":"2027-01-05T12:00:00Z","node":"w-2","leaving":["w-1"],"lost":true,"stopped":true,"timeout":60000000000,` +
		`"items":[{"object":{"apiVersion":"v1","kind":"PersistentVolume","metadata":{"name":"pvc-1"},"spec":{"accessModes":["ReadWriteOnce"],"capacity":{"storage":"1Gi"},"local":{"path":"/old"}}},` +
		`"from":{"claim":"shop/data","volume":"pvc-1"},"choice":{"at":"2027-01-05T07:00:00Z","inconsistent":true},"notBefore":"2027-01-05T05:00:00Z","restored":"2027-01-05T06:00:00Z",` +
		`"directory":"/new","inPlace":true,"replaces":true}],"stage":"switching","detached":true,"progress":"a","problem":"b","failures":1}`
)

func TestRecordsAndTasksOfThisFormatStayWhole(t *testing.T) {
	staysWhole[Record](t, recordKey, frozenRecord)
	staysWhole[Task](t, taskKey, frozenTask)
}

func staysWhole[T Record | Task](t *testing.T, key, stored string) {
	value, err := decode[T](kube.ConfigMap{Metadata: kube.Meta{Labels: map[string]string{label: key}}, Data: map[string]string{key: stored}})
	if again, invalid := json.Marshal(value); err != nil || string(again) != stored {
		t.Errorf("%v, %v: the %s is now\n%s", err, invalid, key, again)
	}
}

func TestInconsistentBackupsDisplaceNoGoodOne(t *testing.T) {
	var c Catalog
	for i, problem := range []string{"", "", "", "torn", "torn", "torn"} {
		b := Backup{Snapshot: strconv.Itoa(i), Time: time.Date(2027, 1, 5, i, 0, 0, 0, time.UTC), Inconsistent: problem}
		c.Backups = slices.Insert(c.Backups, 0, b)
		c.Retain(3, false)
	}
	var kept []string
	for _, b := range c.Backups {
		kept = append(kept, b.Snapshot)
	}
	if want := []string{"5", "2", "1"}; !slices.Equal(kept, want) {
		t.Errorf("kept %q, want %q", kept, want)
	}
	if b, _ := c.Newest(Choice{}); b.Snapshot != "2" {
		t.Errorf("the newest good backup is %+v", b)
	}
}

func local(t *testing.T, claim, source string) (o Object) {
	text := fmt.Sprintf(`{"spec": {"claimRef": {"namespace": "shop", "name": %q}, %s}}`, claim, source)
	if err := json.Unmarshal([]byte(text), &o); err != nil {
		t.Fatal(err)
	}
	return o.At("w-1", o.Spec.Local.Path)
}

func TestWhatIsProtected(t *testing.T) {
	const directory = `"local": {"path": "/data/a"}`
	for _, c := range []struct{ source, every, want string }{
		{directory, "15m", "15m0s"},
		{directory, "48h", "6h0m0s"},
		{directory, "never", "opted out"},
		{directory, "false", `invalid annotation muster/backup-every: "false"`},
		{directory, "1s", "at least 5m"},
		{`"local": {"path": "/dev/sdb"}`, "1h", "block device"},
		{`"csi": {"driver": "driver.longhorn.io"}`, "1h", "CSI driver driver.longhorn.io"},
	} {
		v := describe(local(t, "data", c.source), kube.Meta{Annotations: map[string]string{Every: c.every}}, Record{})
		got := cmp.Or(v.Foreign, v.Invalid, v.Interval(6*time.Hour).String())
		if v.OptedOut {
			got = "opted out"
		}
		if !strings.Contains(got, c.want) || v.Protected() != (c.source == directory && c.every != "never") {
			t.Errorf("%v: %s", c, got)
		}
	}
}

// A volume is Pending until Kubernetes has looked for its claim. What a move or a restore keeps names one that does not exist.
func TestPendingVolumeOfAnotherClaimIsReleased(t *testing.T) {
	for uid, released := range map[string]bool{"present": false, "": false, "other": true} {
		o := local(t, "data", `"local": {"path": "/data/a"}`)
		o.Spec.ClaimRef.UID, o.Status.Phase = uid, "Pending"
		if v := describe(o, kube.Meta{UID: "present"}, Record{}); v.Released() != released || v.Protected() == released {
			t.Errorf("with the UID %q: released %t, protected %t", uid, v.Released(), v.Protected())
		}
	}
}

func TestVolumesOfOnePodAreOneGroup(t *testing.T) {
	var all []Volume
	for _, claim := range []string{"a", "b", "c", "alone"} {
		all = append(all, Volume{Object: local(t, claim, `"local": {"path": "/data"}`)})
	}
	var pods []workload.Pod
	const pod = `{"metadata": {"namespace": "shop"}, "spec": {"volumes": [{"persistentVolumeClaim": {"claimName": %q}}, {"persistentVolumeClaim": {"claimName": %q}}]}}`
	if err := json.Unmarshal(fmt.Appendf(nil, "["+pod+","+pod+"]", "a", "c", "b", "c"), &pods); err != nil {
		t.Fatal(err)
	}
	var got []string
	for _, group := range Groups(all, pods) {
		got = append(got, strings.Join(MoveOf(group, 0).Claims(), " "))
	}
	if want := []string{"shop/a shop/b shop/c", "shop/alone"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
