// SPDX-License-Identifier: Apache-2.0

//go:build vm

package scenarios

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/muster-project/muster/e2e/outage"
	"github.com/muster-project/muster/internal/lab"
)

// balanced are addresses that no machine of a lab has.
const balanced = "10.77.0.200-10.77.0.210, 'fd77::200-fd77::210'"

// TestLoadBalancer connects to a Service from outside of the cluster while its address moves.
//
//verify:uses internal/bundle/modules/metallb
func TestLoadBalancer(t *testing.T) {
	u := newUser(t, lab.Spec{Name: "e2e-balancer", DualStack: true, Machines: lab.Standard(1, 2, 0, 1536)})
	machines := []string{"cp-1", "w-1", "w-2"}
	u.edit(t, "\nhosts:\n", "\nloadBalancer: {addresses: ["+balanced+"]}\nhosts:\n")
	t.Log(u.muster(t, "bundle", "build"))
	t.Log(u.muster(t, "init"))
	u.applyNothing(t, machines...)
	u.muster(t, "sample") // which has the image of the test
	// Its API is needed to find out who announces the address.
	u.kubectl(t, "label", "node", "cp-1", "node.kubernetes.io/exclude-from-external-load-balancers=")
	u.kubectl(t, "apply", "-f", "testdata/balanced.yaml")
	var address string
	eventually(t, 2*time.Minute, "the Service has an address", func() error {
		address = u.kubectl(t, "get", "service", "balanced", "-o", "jsonpath={.status.loadBalancer.ingress[0].ip}")
		if !strings.HasPrefix(address, "10.77.0.2") {
			return fmt.Errorf("%q", address)
		}
		return nil
	})
	eventually(t, time.Minute, "it answers", func() error { _, err := u.fromOutside(t, address, "/"); return err })
	for _, part := range []struct {
		name string
		run  func(t *testing.T, address string)
	}{
		{"behind firewalls with the rules of muster ports", u.behindFirewalls},
		{"pods see the client with the policy Local", u.clientIsSeen},
		{"the address moves when its node loses power", u.addressMoves},
		{"a router learns addresses by BGP", u.routerLearns},
		{"without the entry the Service has no address", u.balancerOff},
	} {
		if !t.Run(part.name, func(t *testing.T) { part.run(t, address) }) {
			t.FailNow()
		}
	}
}

// bothAnswer waits until the Service answers at its addresses of both families.
func (u *user) bothAnswer(t *testing.T, within time.Duration) {
	t.Helper()
	eventually(t, within, "both addresses answer", func() error {
		both := strings.Fields(u.kubectl(t, "get", "service", "balanced", "-o", "jsonpath={.status.loadBalancer.ingress[*].ip}"))
		if len(both) != 2 {
			return fmt.Errorf("it has %v", both)
		}
		_, err4 := u.fromOutside(t, both[0], "/")
		_, err6 := u.fromOutside(t, "["+both[1]+"]", "/")
		return errors.Join(err4, err6)
	})
}

// behindFirewalls has all hosts drop what `muster ports` does not list.
func (u *user) behindFirewalls(t *testing.T, _ string) {
	machines := []string{"cp-1", "w-1", "w-2"}
	for _, machine := range machines {
		input, forward, _ := strings.Cut(u.muster(t, "ports", machine, "-o", "nftables").stdout, "# in the chain with the hook forward\n")
		u.on(t, machine, "nft -f - <<'END'\ntable inet firewall {\nchain input {\ntype filter hook input priority 0; policy drop\n"+input+
			"}\nchain forward {\ntype filter hook forward priority 0; policy drop\n"+forward+"}\n}\nEND")
	}
	u.bothAnswer(t, time.Minute)
	u.allConnect(t, 1430)
	u.muster(t, "status")
	for _, machine := range machines {
		u.on(t, machine, "nft delete table inet firewall")
	}
}

// router is the configuration of BIRD on this computer, in the lab's network.
const router = `router id 10.77.0.1;
protocol device {}
protocol kernel { ipv4 { export all; }; merge paths on; }
protocol bgp { local 10.77.0.1 as 64512; neighbor range 10.77.0.0/24 as 64513; ipv4 { import all; export none; }; }
`

// routerLearns changes to addresses that only a route leads to, and back.
func (u *user) routerLearns(t *testing.T, _ string) {
	dir := t.TempDir()
	bird := exec.CommandContext(t.Context(), "ip", "netns", "exec", u.lab.Namespace(), "bird", "-f", "-c", u.fileWith(t, router), "-s", filepath.Join(dir, "socket"))
	if err := bird.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = bird.Wait() }) // it is killed
	const direct, routed = "[" + balanced + "]", "[198.51.100.7], bgp: {asn: 64513, peers: [{address: 10.77.0.1, asn: 64512}]}"
	u.kubectl(t, "patch", "service", "balanced", "-p", `{"spec": {"ipFamilyPolicy": "SingleStack"}}`)
	u.edit(t, direct, routed)
	t.Log(u.muster(t, "apply"))
	eventually(t, time.Minute, "both workers announce the address", func() error {
		out, err := exec.CommandContext(t.Context(), "ip", "-n", u.lab.Namespace(), "route", "show", "198.51.100.7").CombinedOutput()
		if err != nil || !strings.Contains(string(out), "10.77.0.21") || !strings.Contains(string(out), "10.77.0.22") {
			return fmt.Errorf("%s, %w", out, err)
		}
		_, err = u.fromOutside(t, "198.51.100.7", "/")
		return err
	})
	u.edit(t, routed, direct)
	u.muster(t, "apply", "--yes") // an earlier inventory
	u.kubectl(t, "patch", "service", "balanced", "-p", `{"spec": {"ipFamilyPolicy": "RequireDualStack"}}`)
	u.bothAnswer(t, time.Minute)
}

// fromOutside sends a request through the lab's network, over a new connection.
func (u *user) fromOutside(t *testing.T, address, path string) (string, error) {
	t.Helper()
	client := http.Client{Timeout: 2 * time.Second, Transport: &http.Transport{
		DisableKeepAlives: true,
		DialContext:       func(ctx context.Context, _, to string) (net.Conn, error) { return u.lab.Dial(ctx, to) },
	}}
	req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "http://"+address+path, nil)
	if err != nil {
		return "", err
	}
	resp, err := client.Do(req)
	if err != nil {
		return "", err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(resp.Body)
	return string(body), err
}

// announcer returns the machine that has answered for the address of the Service for some seconds.
func (u *user) announcer(t *testing.T) string {
	t.Helper()
	var name string
	eventually(t, 2*time.Minute, "one node announces the address", func() error {
		before := name
		time.Sleep(3 * time.Second)
		name = u.kubectl(t, "-n", "metallb-system", "get", "servicel2statuses", "-o", "jsonpath={.items[*].status.node}")
		if len(strings.Fields(name)) != 1 || name != before {
			return fmt.Errorf("%q, and before %q", name, before)
		}
		return nil
	})
	return name
}

// clientIsSeen moves the only pod to each worker: the address has to follow it.
func (u *user) clientIsSeen(t *testing.T, address string) {
	u.kubectl(t, "patch", "service", "balanced", "-p", `{"spec": {"externalTrafficPolicy": "Local"}}`)
	for _, worker := range []string{"w-1", "w-2"} {
		u.podOn(t, worker)
		eventually(t, time.Minute, "the pod on "+worker+" sees the client", func() error {
			got, err := u.fromOutside(t, address, "/clientip")
			if err == nil && !strings.HasPrefix(got, "10.77.0.1:") { // this computer
				err = errors.New(got)
			}
			return err
		})
		if got := u.announcer(t); got != worker {
			t.Errorf("%s announces the address, and the pod is on %s", got, worker)
		}
	}
	u.kubectl(t, "patch", "service", "balanced", "-p", `{"spec": {"externalTrafficPolicy": "Cluster"}}`)
}

func (u *user) podOn(t *testing.T, worker string) {
	t.Helper()
	u.kubectl(t, "patch", "deployment", "balanced", "-p", `{"spec": {"template": {"spec": {"nodeSelector": {"kubernetes.io/hostname": "`+worker+`"}}}}}`)
	u.kubectl(t, "rollout", "status", "deployment", "balanced", "--timeout=5m")
}

// addressMoves has the pod on the other node, so that only the address has to move. A connection
// that was open ends with an error, and does not wait.
func (u *user) addressMoves(t *testing.T, address string) {
	from := u.announcer(t)
	to := map[string]string{"w-1": "w-2", "w-2": "w-1"}[from]
	u.podOn(t, to)
	eventually(t, time.Minute, "it answers", func() error { _, err := u.fromOutside(t, address, "/"); return err })
	open, err := u.lab.Dial(t.Context(), address+":80")
	if err != nil {
		t.Fatal(err)
	}
	defer open.Close()
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	counted := make(chan outage.Outage, 1)
	go func() { counted <- u.load(ctx, address+":80", 20) }()
	time.Sleep(2 * time.Second) // so that requests from before the cut are counted, too
	if err := u.lab.Kill(t.Context(), from); err != nil {
		t.Fatal(err)
	}
	u.bothAnswer(t, 20*time.Second)
	if got := u.announcer(t); got != to {
		t.Errorf("%s announces the address, want %s", got, to)
	}
	stop()
	t.Logf("the address has moved from %s to %s: %s", from, to, <-counted)
	if err := open.SetDeadline(time.Now().Add(slowest * 5 * time.Second)); err != nil {
		t.Fatal(err)
	}
	_, err = open.Write([]byte("GET / HTTP/1.0\r\n\r\n"))
	if err == nil {
		_, err = io.ReadAll(open)
	}
	var timeout net.Error
	if err == nil || errors.As(err, &timeout) && timeout.Timeout() {
		t.Errorf("the connection that was open: %v, want a reset", err)
	}
	if err := u.lab.Start(t.Context(), from); err != nil {
		t.Fatal(err)
	}
	u.runsAgain(t, 3*time.Minute)
}

func (u *user) balancerOff(t *testing.T, address string) {
	u.edit(t, "\nloadBalancer: {addresses: ["+balanced+"]}\n", "\n")
	t.Log(u.muster(t, "apply"))
	if got := u.kubectl(t, "get", "service", "balanced", "-o", "jsonpath={.status.loadBalancer}"); got != "{}" {
		t.Errorf("the Service has %s", got)
	}
	if got, err := u.fromOutside(t, address, "/"); err == nil {
		t.Errorf("the address answers: %q", got)
	}
	if got := u.kubectl(t, "-n", "metallb-system", "get", "daemonsets,deployments", "-o", "name"); got != "" {
		t.Errorf("left: %s", got)
	}
	u.applyNothing(t, "cp-1", "w-1", "w-2")
}
