// SPDX-License-Identifier: Apache-2.0

//go:build vm

package scenarios

import (
	"strings"
	"testing"
	"time"

	"github.com/muster-project/muster/internal/lab"
	"github.com/muster-project/muster/inventory"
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

	u.move(t, "10.77.0.1", "10.77.0.2")
	for _, m := range []string{"cp-1", "w-1", "w-2"} {
		u.on(t, m, "systemctl restart --no-block etcd") // as after a start at the new place
	}
	t.Log(u.muster(t, "apply"))
	u.runsAgain(t, time.Minute)
	u.kubectl(t, "get", "configmap", "kept")
	u.webhookAnswers(t)
}

// move gives the machines of the inventory addresses with another prefix. Only this computer still reaches the former ones.
func (u *user) move(t *testing.T, from, to string) {
	inv, err := inventory.Parse(strings.NewReader(u.file(t)))
	must(t, err)
	for _, h := range inv.Hosts {
		former := h.Address.String()
		next := to + strings.TrimPrefix(former, from)
		u.on(t, h.Name, strings.NewReplacer("FROM", former, "TO", next).Replace(`set -e
ip address add TO/24 dev vec0
ip route replace 10.77.0.0/24 dev vec0 src TO
ip route replace table local local TO dev vec0 src TO
nft 'add table ip moved; add chain ip moved in { type filter hook input priority 0; }; add rule ip moved in ip daddr FROM ip saddr != 10.77.0.1 drop'`))
		u.edit(t, "address: "+former, "address: "+next)
	}
}
