// SPDX-License-Identifier: Apache-2.0

//go:build vm

package scenarios

import (
	"errors"
	"fmt"
	"net"
	"strings"
	"testing"
	"time"

	"github.com/muster-project/muster/internal/lab"
)

const friendsPolicy = `{podSelector: {matchLabels: {app: server}}, ingress: [{from: [{podSelector: {matchLabels: {friend: "yes"}}}], ports: [{port: 8080}]}]}`

// TestNetworkPolicies has a server on w-1, and clients on both nodes.
//
//verify:uses internal/bundle/modules/kube-network-policies
func TestNetworkPolicies(t *testing.T) {
	// Pods of the sample, and so its image, are on both.
	both := []string{"control-plane", "etcd", "worker"}
	u := newUser(t, lab.Spec{Name: "e2e-policies", Machines: []lab.Machine{{Name: "cp-1", Roles: both, MemoryMiB: 1536}, {Name: "w-1", MemoryMiB: 1536}}})
	machines := []string{"cp-1", "w-1"}
	bare := u.states(t, machines...)
	u.muster(t, "init")
	u.muster(t, "sample") // which has the image of the test
	u.applyNothing(t, machines...)
	u.kubectl(t, "apply", "-f", "testdata/policies.yaml")
	u.kubectl(t, "wait", "--for=condition=Ready", "pods", "--all", "-n", "guarded", "--timeout=5m")
	for _, part := range []struct {
		name string
		run  func(t *testing.T)
	}{
		{"without policies every way is open", func(t *testing.T) { u.open(t, "near far friend", "") }},
		{"nothing may connect", func(t *testing.T) {
			u.policy(t, "guarded", "deny-ingress", `{podSelector: {matchLabels: {app: server}}, policyTypes: [Ingress]}`)
			u.open(t, "", "near far friend")
		}},
		{"a label lets one in", func(t *testing.T) {
			u.policy(t, "guarded", "friends", friendsPolicy)
			u.open(t, "friend", "near far")
		}},
		{"only names resolve", u.onlyDNS},
		{"from a pod's first moment", u.firstMoments},
		{"nothing passes while the controller is down", u.controllerDown},
		{"rules that another program deletes return", func(t *testing.T) {
			u.on(t, "w-1", "nft delete table inet kube-network-policies")
			u.open(t, "friend", "near far")
		}},
		{"after a reboot", func(t *testing.T) {
			if err := u.lab.Reboot(t.Context(), "w-1"); err != nil {
				t.Fatal(err)
			}
			u.runsAgain(t, 3*time.Minute)
			u.kubectl(t, "delete", "pods", "server", "near", "-n", "guarded") // which the shutdown has ended
			u.kubectl(t, "apply", "-f", "testdata/policies.yaml")
			u.open(t, "friend", "near far")
			if left := u.on(t, "w-1", "nft list tables"); strings.Contains(left, "muster-hold") {
				t.Errorf("connections are held: %s", left)
			}
		}},
		{"switched off", u.policiesOff},
		{"reset leaves nothing", func(t *testing.T) { u.reset(t, bare) }},
	} {
		if !t.Run(part.name, part.run) {
			t.FailNow()
		}
	}
}

// policy creates a NetworkPolicy.
func (u *user) policy(t *testing.T, namespace, name, spec string) {
	t.Helper()
	u.kubectl(t, "apply", "-f", u.fileWith(t, "apiVersion: networking.k8s.io/v1\nkind: NetworkPolicy\nmetadata: {name: "+name+", namespace: "+namespace+"}\nspec: "+spec+"\n"))
}

// firstMoments has new pods connect at once, before the API can have their addresses.
func (u *user) firstMoments(t *testing.T) {
	server := u.kubectl(t, "get", "pod", "server", "-n", "guarded", "-o", "jsonpath={.status.podIP}")
	u.policy(t, "guarded", "no-egress", `{podSelector: {matchLabels: {egress: none}}, policyTypes: [Egress]}`)
	for name, want := range map[string]string{"any": "Succeeded", "none": "Failed"} {
		u.kubectl(t, "run", name, "-n", "guarded", "--restart=Never", "--image=muster.local/agnhost:2.66.1", "--labels=friend=yes,egress="+name,
			`--overrides={"spec": {"nodeName": "w-1"}}`, "--", "connect", "--timeout=5s", server+":8080")
		u.kubectl(t, "wait", "pod/"+name, "-n", "guarded", "--for=jsonpath={.status.phase}="+want, "--timeout=3m")
	}
}

func (u *user) controllerDown(t *testing.T) {
	u.kubectl(t, "patch", "daemonset", "kube-network-policies", kubeSystem, "-p", `{"spec": {"template": {"spec": {"nodeSelector": {"no": "node"}}}}}`)
	u.kubectl(t, "wait", "--for=delete", "pods", "-l", "k8s-app=kube-network-policies", kubeSystem, "--timeout=3m")
	u.open(t, "", "near friend")
	u.podsReachPods(t) // which no policy selects
	u.kubectl(t, "rollout", "undo", "daemonset", "kube-network-policies", kubeSystem)
	u.open(t, "friend", "near far")
}

// open checks which clients reach the server by its address and by its ClusterIP. A NodePort hides
// the label of a client from other nodes, so it is used only where all or none may connect.
func (u *user) open(t *testing.T, yes, no string) {
	t.Helper()
	eventually(t, time.Minute, "connections as the policies have them", func() error {
		server := u.kubectl(t, "get", "pod", "server", "-n", "guarded", "-o", "jsonpath={.status.podIP}") // another one after a reboot
		clusterIP := u.kubectl(t, "get", "service", "server", "-n", "guarded", "-o", "jsonpath={.spec.clusterIP}")
		ways := []string{net.JoinHostPort(server, "8080"), net.JoinHostPort(clusterIP, "80")}
		if yes == "" || no == "" {
			ways = append(ways, "10.77.0.11:30081", "10.77.0.21:30081")
		}
		var errs []error
		for _, way := range ways {
			for _, client := range strings.Fields(yes + " " + no) {
				if got, want := u.connects(t, client, way), strings.Contains(yes, client); got != want {
					errs = append(errs, fmt.Errorf("%s to %s: %t, want %t", client, way, got, want))
				}
			}
		}
		return errors.Join(errs...)
	})
}

func (u *user) connects(t *testing.T, client, address string) bool {
	t.Helper()
	return u.run(t, "kubectl", "", "exec", "-n", "guarded", client, "--", "/agnhost", "connect", "--timeout=3s", address).code == 0
}

func (u *user) onlyDNS(t *testing.T) {
	u.policy(t, "guarded", "only-dns", `{podSelector: {matchLabels: {app: client}}, policyTypes: [Egress], egress: [{`+
		`to: [{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: kube-system}}, podSelector: {matchLabels: {k8s-app: kube-dns}}}], `+
		`ports: [{port: 53, protocol: UDP}, {port: 53, protocol: TCP}]}]}`)
	u.open(t, "", "near far friend")
	for range 5 {
		for _, client := range []string{"near", "far"} {
			if r := u.run(t, "kubectl", "", "exec", "-n", "guarded", client, "--", "nslookup", "server.guarded.svc.cluster.local"); r.code != 0 {
				t.Errorf("%s: %s", client, r)
			}
		}
	}
	u.kubectl(t, "delete", "networkpolicy", "only-dns", "-n", "guarded")
	u.open(t, "friend", "near far")
}

func (u *user) policiesOff(t *testing.T) {
	u.muster(t, "addons", "disable", "network-policies")
	t.Log(u.muster(t, "apply"))
	for _, machine := range []string{"cp-1", "w-1"} {
		if left := u.on(t, machine, "nft list tables"); strings.Contains(left, "policies") || strings.Contains(left, "muster-hold") {
			t.Errorf("left on %s: %s", machine, left)
		}
	}
	u.open(t, "near far friend", "")
	u.applyNothing(t, "cp-1", "w-1")
}
