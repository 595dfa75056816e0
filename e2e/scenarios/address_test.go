// SPDX-License-Identifier: Apache-2.0

//go:build vm

package scenarios

import (
	"strings"
	"testing"
	"time"

	"github.com/muster-project/muster/internal/lab"
)

// TestNewAddresses moves all hosts: first with one member of etcd, and then with three. The new addresses
// are written through a webhook, whose pod is reached only once its node has moved.
func TestNewAddresses(t *testing.T) {
	u := newUser(t, lab.Spec{Name: "e2e-addresses", Machines: lab.Standard(1, 2, 0, 1536)})
	u.nameDemo(t)
	u.muster(t, "init")
	u.kubectl(t, "create", "configmap", "kept")
	u.muster(t, "sample") // which installs the webhook's image
	u.workingWebhook(t)

	u.follow(t, "maintenance.md", "New IP addresses", func(r *runbook) {
		r.move(r.t, "10.77.0.", "10.77.0.1")
		r.do("muster apply")
		r.shows("kubectl get nodes -o wide", "10.77.0.122")
		r.healthy("")
	})
	u.follow(t, "maintenance.md", "Change a host's roles", func(r *runbook) {
		for range 2 { // they join by the first member's new address
			r.edit(r.t, "roles: [worker]", "roles: [worker, etcd]")
		}
		r.do("muster plan")
		r.do("muster apply")
		r.healthy("")
	})
	u.muster(t, "backup", "create")

	u.move(t, "10.77.0.1", "10.77.0.2")
	u.muster(t, append(u.remedy(t, "if all have moved", "apply")[1:], "--to", u.dir)...)
	t.Log(u.muster(t, "restore", u.backupFile(t), "--yes"))
	u.runsAgain(t, time.Minute)
	u.kubectl(t, "get", "configmap", "kept")
	u.webhookAnswers(t)
}

// move gives the machines addresses with another prefix. Only this computer still reaches the former ones.
func (u *user) move(t *testing.T, from, to string) {
	for machine, end := range map[string]string{"cp-1": "11", "w-1": "21", "w-2": "22"} {
		u.on(t, machine, strings.NewReplacer("FROM", from+end, "TO", to+end).Replace(`set -e
ip address add TO/24 dev vec0
ip route replace 10.77.0.0/24 dev vec0 src TO
ip route replace table local local TO dev vec0 src TO
nft 'add table ip moved; add chain ip moved in { type filter hook input priority 0; }; add rule ip moved in ip daddr FROM ip saddr != 10.77.0.1 drop'`))
		u.edit(t, "address: "+from+end+"\n", "address: "+to+end+"\n")
	}
}
