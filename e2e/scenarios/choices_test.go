// SPDX-License-Identifier: Apache-2.0

//go:build vm

package scenarios

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/muster-project/muster/e2e/outage"
	"github.com/muster-project/muster/internal/lab"
)

// TestChoices changes the lines that select the network between hosts, the service proxy and the
// shim in a running cluster, while clients use a Service.
func TestChoices(t *testing.T) {
	u := newUser(t, lab.Spec{Name: "e2e-choices", Machines: lab.Standard(1, 2, 0, 1536)})
	u.muster(t, "init")
	u.muster(t, "sample")
	u.hello(t)
	t.Run("a host port opens no way to the loopback address", u.loopbackIsClosed)
	line, link := "\n", "vec0"
	for _, c := range []struct {
		name, line string
		link       string // by which packets for pods leave a host
		mtu        int
		programs   string // the proxy and the shim that run after a reboot
	}{
		{"to kube-proxy and runc", "\nnetwork: {proxy: kube-proxy}\nshim: runc\n", "vec0", 1450, "containerd-shim-runc-v2 kube-proxy"},
		{"back to muster", "\n", "vec0", 1450, "containerd-shim-muster-v2 muster-proxier"},
		{"to wireguard", "\nnetwork: {backend: wireguard}\n", "flannel-wg", 1420, "containerd-shim-muster-v2 muster-proxier"},
		{"to tunnels", "\nnetwork: {encapsulation: always}\n", "flannel.1", 1450, "containerd-shim-muster-v2 muster-proxier"},
		{"to host-gw", "\nnetwork: {backend: host-gw}\n", "vec0", 1500, "containerd-shim-muster-v2 muster-proxier"},
	} {
		ok := t.Run(c.name, func(t *testing.T) {
			u.edit(t, line+"hosts:\n", c.line+"hosts:\n")
			u.changeUnderLoad(t, link, c.link)
			line, link = c.line, c.link
			u.services(t)
			u.routesReturn(t, c.link)
			if left := u.on(t, "w-1", "nft list tables"); !strings.Contains(c.line, "kube-proxy") && strings.Contains(left, "kube-proxy") {
				t.Errorf("rules of kube-proxy are left: %s", left)
			}
			u.rebootWorkers(t)
			u.allConnect(t, c.mtu, "w-1", "w-2")
			const programs = `ps -eo args | grep -oE '^/[^ ]*/(containerd-shim-[a-z]+-v2|kube-proxy|muster-proxier)\b' | sed 's,.*/,,' | sort -u | xargs`
			if got := u.on(t, "w-1", programs); got != c.programs {
				t.Errorf("%s run, want %s", got, c.programs)
			}
		})
		if !ok {
			t.FailNow()
		}
	}
}

// changeUnderLoad applies the inventory, while one client makes new connections and another one keeps its own.
// The kernel ends a masqueraded connection whose link changes (net/netfilter/nf_nat_core.c, nf_nat_oif_changed),
// and a host refuses packets that it would have to send without WireGuard's tunnel.
func (u *user) changeUnderLoad(t *testing.T, formerLink, link string) {
	const address = "10.77.0.21:30080"
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	visited, kept := make(chan outage.Outage, 1), make(chan outage.Outage, 1)
	var connections atomic.Int32
	client := &http.Client{Timeout: slowest * 5 * time.Second, Transport: &http.Transport{
		MaxConnsPerHost: 1,
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			connections.Add(1)
			return u.lab.Dial(ctx, address)
		},
	}}
	defer client.CloseIdleConnections()
	go func() { visited <- u.load(ctx, address, 20) }()
	go func() { kept <- outage.Load(ctx, client, "http://"+address+"/hostname", 2) }()
	r := u.muster(t, "apply", "--yes") // the way back is an inventory that was applied before
	stop()
	t.Log(r)
	if strings.Contains(r.stdout, "nothing written") {
		t.Error("nothing has changed")
	}
	for what, o := range map[string]outage.Outage{"new connections": <-visited, "one connection": <-kept} {
		t.Logf("%s: %s", what, o)
		for _, failure := range o.Failed {
			if link != "flannel-wg" || !strings.Contains(failure, "no route to host") {
				t.Fail()
			}
		}
	}
	if n := connections.Load(); n != 1 && link == formerLink {
		t.Errorf("the client has lost its connection %d times", n-1)
	}
	client.CloseIdleConnections()
	u.applyNothing(t, "cp-1", "w-1", "w-2")
}

// routesReturn deletes the routes to pods on w-1.
func (u *user) routesReturn(t *testing.T, link string) {
	pods := u.hello(t)
	other := pods[0]
	if other.node == "w-1" {
		other = pods[1]
	}
	u.on(t, "w-1", "ip route flush root 10.244.0.0/16")
	eventually(t, 30*time.Second, "the route to the pod on w-2 returns", func() error {
		if got := u.on(t, "w-1", "ip route get "+other.ip); !strings.Contains(got, "dev "+link+" ") || strings.Contains(got, "via 10.77.0.1 ") {
			return fmt.Errorf("%s, want one by %s", got, link)
		}
		return nil
	})
	u.podsReachPods(t)
}

func (u *user) rebootWorkers(t *testing.T) {
	onEach(t, []string{"w-1", "w-2"}, u.lab.Reboot)
	u.runsAgain(t, 3*time.Minute)
	// The pods that replace those from before may both be on the host that was back first.
	u.kubectl(t, "wait", "--for=condition=Ready", "nodes", "--all", "--timeout=5m")
	// After several reboots in a row, Kubernetes alone would take many minutes to replace the pods of a DaemonSet.
	u.kubectl(t, "-n", "kube-system", "rollout", "status", "daemonset/kube-network-policies", "--timeout=1m")
	u.kubectl(t, "delete", "pods", "-l", "app=hello")
	u.hello(t)
}
