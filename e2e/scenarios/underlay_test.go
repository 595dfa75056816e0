// SPDX-License-Identifier: Apache-2.0

//go:build vm

package scenarios

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/muster-project/muster/internal/lab"
	"github.com/muster-project/muster/internal/pki"
)

// TestUnderlay has a pod with an address of the machines' network, which moves between two hosts.
//
//verify:uses internal/bundle/modules/kube-network-policies
func TestUnderlay(t *testing.T) {
	both := []string{"control-plane", "etcd", "worker"} // the image of the sample is on both
	u := newUser(t, lab.Spec{Name: "e2e-underlay", DualStack: true, Machines: []lab.Machine{{Name: "cp-1", Roles: both, MemoryMiB: 1536}, {Name: "w-1", MemoryMiB: 1536}}})
	machines := []string{"cp-1", "w-1"}
	bare := u.states(t, machines...)
	u.muster(t, "init")
	u.edit(t, "\nnetwork:\n", "\nnetwork:\n  cni: underlay\n  underlay: {addresses: [10.77.0.100-10.77.0.119, 'fd77::100-fd77::119']}\n")
	u.muster(t, "addons", "enable", "network-policies")
	u.muster(t, "bundle", "build")
	t.Log(u.muster(t, "apply"))
	u.kubectl(t, "delete", "pods", "-l", "k8s-app=kube-dns", kubeSystem) // which have the MTU of vxlan
	u.runsAgain(t, time.Minute)                                          // the pods of `muster status` are in no namespace that is exempt
	u.edit(t, "'fd77::100-fd77::119']}", "'fd77::100-fd77::119'], namespaces: [shop]}")
	u.muster(t, "apply")
	u.muster(t, "sample")
	u.applyNothing(t, machines...)
	u.kubectl(t, "apply", "-f", "testdata/underlay.yaml")
	u.kubectl(t, "wait", "--for=condition=Ready", "pod/client", "--timeout=5m")
	address := u.dbRuns(t, "")
	for _, part := range []struct {
		name string
		run  func(t *testing.T, address string)
	}{
		{"every way leads to the pod", u.dbAnswers},
		{"test pods have such addresses", u.testPodsInUnderlay},
		{"policies apply to it", u.dbIsGuarded},
		{"only muster-addresses assigns addresses, and each once", u.addressIsReserved},
		{"it is replaced on its host", u.dbIsReplaced},
		{"it moves with its address", u.dbMoves},
		{"its host loses power", u.dbHostDies},
		{"routes and rules are deleted", func(t *testing.T, address string) {
			for _, m := range machines {
				u.on(t, m, "nft flush ruleset; ip link delete cni0 || true; ip neighbour show proxy | while read address dev link rest; do ip neighbour delete proxy $address dev $link; done")
			}
			u.dbAnswers(t, address)
		}},
		{"reset leaves nothing", func(t *testing.T, _ string) {
			u.reset(t, bare)
			for _, m := range machines {
				if left := u.on(t, m, "ip neighbour show proxy; ip -6 neighbour show proxy"); left != "" {
					t.Errorf("%s still answers for %s", m, left)
				}
			}
		}},
	} {
		if !t.Run(part.name, func(t *testing.T) { part.run(t, address) }) {
			t.FailNow()
		}
	}
}

// dbRuns waits until the pod is ready on another host than the former one, and returns its address.
func (u *user) dbRuns(t *testing.T, former string) (address string) {
	t.Helper()
	eventually(t, 2*time.Minute, "the pod is ready", func() error {
		r := u.run(t, "kubectl", "", "get", "pod", "db-0", "-n", "shop", "-o", `jsonpath={.status.podIP} {.spec.nodeName} {.status.conditions[?(@.type=="Ready")].status}`)
		fields := strings.Fields(r.stdout)
		if len(fields) != 3 || fields[1] == former || fields[2] != "True" {
			return fmt.Errorf("%s\n%s", r, u.kubectl(t, "get", "events", "-n", "shop"))
		}
		address = fields[0]
		return nil
	})
	if !strings.HasPrefix(address, "10.77.0.1") {
		t.Fatalf("the pod has the address %s", address)
	}
	return address
}

// dbAnswers connects from outside of the cluster, from hosts and from a pod of the other network.
// The pod sees the addresses of all that reach it directly.
func (u *user) dbAnswers(t *testing.T, address string) {
	client := pod{node: "cp-1", ip: u.kubectl(t, "get", "pod", "client", "-o", "jsonpath={.status.podIP}")}
	db := pod{node: u.dbHost(t), ip: address}
	eventually(t, time.Minute, "every way leads to the pod", func() error {
		got, err := u.fromOutside(t, address+":8080", "/clientip")
		if err != nil || !strings.HasPrefix(got, "10.77.0.1:") { // this computer
			return fmt.Errorf("it sees %q from outside: %w", got, err)
		}
		six := u.kubectl(t, "get", "pod", "db-0", "-n", "shop", "-o", "jsonpath={.status.podIPs[1].ip}")
		if got, err := u.fromOutside(t, "["+six+"]:8080", "/clientip"); err != nil || !strings.HasPrefix(got, "[fd77::1]:") {
			return fmt.Errorf("at %s it sees %q from outside: %w", six, got, err)
		}
		for _, m := range []string{"10.77.0.11", "10.77.0.21"} {
			if got, err := u.fromOutside(t, m+":30082", "/hostname"); err != nil || got != "db-0" {
				return fmt.Errorf("node port of %s: %q, %w", m, got, err)
			}
		}
		return errors.Join(
			u.request(t, client, address+":8080", "clientip", client.ip+":"),
			u.request(t, client, "db.shop:80", "clientip", client.ip+":"),
			u.request(t, db, client.ip+":8080", "clientip", address+":"),
			u.request(t, db, "db.shop:80", "hostname", "db-0"))
	})
}

// testPodsInUnderlay has w-1 drop what comes from such addresses, which only a test from them notices.
func (u *user) testPodsInUnderlay(t *testing.T, _ string) {
	t.Logf("%s", u.muster(t, "test", "connectivity", "--underlay").stdout)
	if r := u.muster(t, "bench", "network", "--underlay", "--time", "200ms"); !strings.Contains(strings.Join(strings.Fields(r.stdout), " "), "Pod network: underlay;") {
		t.Errorf("%s", r)
	}
	u.on(t, "w-1", "nft 'add table ip t; add chain ip t c { type filter hook prerouting priority -300; }; add rule ip t c iifname vec0 ip saddr 10.77.0.100-10.77.0.119 drop'")
	if r := u.muster(t, "test", "connectivity"); !strings.Contains(r.stdout, "--underlay") {
		t.Errorf("it does not say what it has left out: %s", r)
	}
	if r := u.run(t, "muster", "", "test", "connectivity", "--underlay"); r.code != 1 {
		t.Errorf("with a firewall: %s", r)
	}
	u.on(t, "w-1", "nft delete table ip t")
	u.testsLeftNothing(t)
	if left := u.kubectl(t, "get", "ipaddresses", "-l", "ipaddress.kubernetes.io/managed-by=muster-test", "-o", "name"); left != "" {
		t.Errorf("tests have left %s", left)
	}
}

func (u *user) dbIsGuarded(t *testing.T, address string) {
	u.policy(t, "shop", "deny", `{podSelector: {}, policyTypes: [Ingress]}`)
	eventually(t, time.Minute, "the pod does not answer", func() error {
		if got, err := u.fromOutside(t, address+":8080", "/hostname"); err == nil {
			return errors.New(got)
		}
		return nil
	})
	u.kubectl(t, "delete", "networkpolicy", "deny", "-n", "shop")
	u.dbAnswers(t, address)
}

// addressIsReserved checks the rights of nodes and of muster-addresses, and what the API server does
// with another object for the same address.
func (u *user) addressIsReserved(t *testing.T, address string) {
	for _, test := range []struct{ verbs, what, as, want string }{
		{"list", "ipaddresses", "--as=x --as-group=" + pki.GroupFlannel, "yes"},
		{"create update patch delete", "ipaddresses", "--as=x --as-group=" + pki.GroupFlannel, "no"},
		{"create update patch delete", "ipaddresses", "--as=system:node:w-1 --as-group=system:nodes", "no"},
		{"get list watch create patch delete", "ipaddresses", "--as=" + pki.UserAddresses, "yes"},
		{"create patch delete", "pods", "--as=" + pki.UserAddresses, "no"},
		{"get list", "secrets", "--as=" + pki.UserAddresses, "no"},
	} {
		for _, verb := range strings.Fields(test.verbs) {
			args := append([]string{"auth", "can-i", verb, test.what}, strings.Fields(test.as)...)
			if r := u.run(t, "kubectl", "", args...); !strings.HasPrefix(r.stdout, test.want) {
				t.Errorf("%s %s %s: %s", test.as, verb, test.what, r)
			}
		}
	}
	object := "apiVersion: networking.k8s.io/v1\nkind: IPAddress\nmetadata: {name: " + address + "}\nspec: {parentRef: {resource: pods, namespace: shop, name: other}}\n"
	if r := u.run(t, "kubectl", "", "create", "-f", u.fileWith(t, object)); r.code == 0 || !strings.Contains(r.stderr, "already exists") {
		t.Errorf("a second object for %s: %s", address, r)
	}
}

// dbIsReplaced has the next pod on the same host, which knows the hardware address of the former one.
func (u *user) dbIsReplaced(t *testing.T, address string) {
	host, other := u.dbHost(t), map[string]string{"cp-1": "w-1", "w-1": "cp-1"}
	u.kubectl(t, "cordon", other[host])
	u.kubectl(t, "delete", "pod", "db-0", "-n", "shop")
	begin := time.Now()
	if got := u.dbRuns(t, other[host]); got != address {
		t.Errorf("the pod had %s, and has %s", address, got)
	}
	t.Logf("ready on the same host after %.1fs", time.Since(begin).Seconds())
	u.kubectl(t, "uncordon", other[host])
	u.dbAnswers(t, address)
}

func (u *user) dbHost(t *testing.T) string {
	t.Helper()
	return u.kubectl(t, "get", "pod", "db-0", "-n", "shop", "-o", "jsonpath={.spec.nodeName}")
}

func (u *user) dbMoves(t *testing.T, address string) {
	for range 2 {
		from := u.dbHost(t)
		u.kubectl(t, "cordon", from)
		u.kubectl(t, "delete", "pod", "db-0", "-n", "shop")
		begin := time.Now()
		if got := u.dbRuns(t, from); got != address {
			t.Errorf("the pod had %s, and has %s on its new host", address, got)
		}
		t.Logf("ready on another host after %.1fs", time.Since(begin).Seconds())
		u.kubectl(t, "uncordon", from)
		u.dbAnswers(t, address)
	}
}

// dbHostDies has the pod on w-1, as the API would end with cp-1.
func (u *user) dbHostDies(t *testing.T, address string) {
	if u.dbHost(t) != "w-1" {
		u.kubectl(t, "cordon", "cp-1")
		u.kubectl(t, "delete", "pod", "db-0", "-n", "shop")
		u.dbRuns(t, "cp-1")
		u.kubectl(t, "uncordon", "cp-1")
	}
	if err := u.lab.Kill(t.Context(), "w-1"); err != nil {
		t.Fatal(err)
	}
	u.kubectl(t, "cordon", "w-1")
	u.kubectl(t, "delete", "pod", "db-0", "-n", "shop", "--force", "--grace-period=0")
	if got := u.dbRuns(t, "w-1"); got != address {
		t.Errorf("the pod had %s, and has %s", address, got)
	}
	if err := u.lab.Start(t.Context(), "w-1"); err != nil {
		t.Fatal(err)
	}
	u.kubectl(t, "uncordon", "w-1")
	u.runsAgain(t, 3*time.Minute)
	u.dbAnswers(t, address)
}
