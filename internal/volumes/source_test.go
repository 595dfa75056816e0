// SPDX-License-Identifier: Apache-2.0

package volumes

import (
	"strings"
	"testing"
	"time"
)

func TestSourceIsNotGuessedAmongClaimsWithOneName(t *testing.T) {
	at := func(minute int) time.Time { return time.Date(2027, 1, 5, 12, minute, 0, 0, time.UTC) }
	record := func(claim, volume string, backups ...Backup) Record {
		return Record{Catalog: Catalog{Claim: claim, Volume: volume, Backups: backups}}
	}
	var v Volume
	v.Metadata.Name, v.Spec.ClaimRef.Namespace, v.Spec.ClaimRef.Name = "present", "shop", "data"
	present := record("shop/data", "present", Backup{Snapshot: "cccccccc", Time: at(30)})
	deleted := record("shop/data", "deleted", Backup{Snapshot: "bbbbbbbb", Time: at(30)}, Backup{Snapshot: "aaaaaaaa", Time: at(10)})
	other := record("blog/data", "other", Backup{Snapshot: "dddddddd", Time: at(40)})
	for _, c := range []struct {
		records        []Record
		at             time.Time
		snapshot, want string
	}{
		{records: []Record{present, other}, want: "cccccccc"},
		{records: []Record{deleted, other}, want: "bbbbbbbb"},
		{records: []Record{present, deleted}, want: "--at bbbbbbbb  for deleted or replaced data"},
		{records: []Record{present, deleted}, at: at(30), want: "--at cccccccc  for the present claim"},
		{records: []Record{present, deleted}, at: at(20), want: "aaaaaaaa"},
		{records: []Record{present, deleted}, snapshot: "bbbbbbbb", want: "bbbbbbbb"},
		{records: []Record{present, other}, snapshot: "dddddddd", want: "no such backup"},
	} {
		got, err := Survey{Records: c.records}.Source(v, Choice{At: c.at}, c.snapshot)
		if wantsError := strings.Contains(c.want, " "); got.Snapshot != c.want && (!wantsError || err == nil || !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%+v: got %+v, %v", c, got, err)
		}
	}
}
