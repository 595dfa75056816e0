// SPDX-License-Identifier: Apache-2.0

package renewal_test

import (
	"io"
	"strings"
	"testing"
	"time"

	"github.com/muster-project/muster/internal/backupcopy/replica"
	"github.com/muster-project/muster/internal/daemon/renewal"
	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/templates"
)

func TestBackupsAreSentOnlyToListedHosts(t *testing.T) {
	const file = "prod-20260101T000000Z-cp-1.backup"
	c := start(t)
	c.signer.Write(templates.BackupDir+"/"+file, 0o600, "encrypted")
	do(t, c.host, leaf(pki.Balancer("w-1")))
	expect := func(want string) {
		t.Helper()
		client, err := renewal.BackupClient(c.host.Host, "w-1")
		if err != nil {
			t.Fatal(err)
		}
		var got []byte
		body, err := replica.Source{Client: client, URL: "https://" + c.at.String()}.Get(t.Context(), file)
		if err == nil {
			defer body.Close()
			got, err = io.ReadAll(body)
		}
		if err != nil {
			got = []byte(err.Error())
		}
		if !strings.Contains(string(got), want) {
			t.Errorf("got %q, want %q", got, want)
		}
	}
	expect("403 Forbidden")
	c.signer.Write(templates.ReplicaHostsPath, 0o644, "w-10\n")
	expect("is not among the hosts that keep replicas")
	c.signer.Write(templates.ReplicaHostsPath, 0o644, "w-1\nw-10\n")
	expect("encrypted")
	c.revoked = []pki.Revocation{{Node: "w-1", Until: c.signer.Clock.Add(pki.LeafValidity + time.Hour)}}
	expect("has left the cluster")
}
