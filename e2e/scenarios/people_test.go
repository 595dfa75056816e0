// SPDX-License-Identifier: Apache-2.0

//go:build vm

package scenarios

import (
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/muster-project/muster/internal/lab"
	"github.com/muster-project/muster/phases/preflight"
)

// spoil leaves on a machine what its earlier lives and its owner's habits do.
// Each line is a state that lets an install succeed, or hang, without a cluster
// that works.
var spoil = map[string]string{
	"cp-1": `
mkdir -p -m 711 /var/lib/etcd && mkdir -p /var/lib/etcd/member/snap && echo another > /var/lib/etcd/member/snap/db
mkdir -p /etc/systemd/system/kubelet.service.d
printf '[Service]\nExecStart=\nExecStart=/usr/bin/kubelet\n' > /etc/systemd/system/kubelet.service.d/10-kubeadm.conf
ip link add cni0 type bridge && ip addr add 10.244.77.1/24 dev cni0
cp -P /etc/resolv.conf /root/resolv.conf && rm /etc/resolv.conf && echo nameserver 127.0.0.1 > /etc/resolv.conf
`,
	"w-1": `
mkdir -p /etc/cni/net.d /etc/kubernetes/pki /data/kubelet /etc/systemd/system.conf.d
echo '{}' > /etc/cni/net.d/00-old.conflist
echo another > /etc/kubernetes/pki/ca.crt
ln -s /data/kubelet /var/lib/kubelet
printf '[Manager]\nDefaultEnvironment=HTTPS_PROXY=http://192.0.2.1:3128\n' > /etc/systemd/system.conf.d/proxy.conf
systemctl daemon-reexec
echo 'net.ipv4.ip_forward = 0' > /etc/sysctl.d/99-cis.conf
ip route add 10.96.5.0/24 via 10.77.0.1
iptables -I INPUT -s 10.77.0.11 -p tcp ! --dport 22 -j DROP
`,
}

// mend does by hand what muster leaves to the machines' owner.
var mend = map[string]string{
	"cp-1": `
rm /etc/resolv.conf && mv /root/resolv.conf /etc/resolv.conf
`,
	"w-1": `
rm /var/lib/kubelet
ip route del 10.96.5.0/24
iptables -D INPUT -s 10.77.0.11 -p tcp ! --dport 22 -j DROP
`,
}

// TestHostsAsPeopleHaveThem puts many states on two machines at once: one check
// names them all, an install refuses before it writes, what can be put aside is,
// the cluster works, and a reset gives everything back.
func TestHostsAsPeopleHaveThem(t *testing.T) {
	u := newUser(t, lab.Spec{Name: "e2e-people", Machines: lab.Standard(1, 1, 0, 1536)})
	for machine, commands := range spoil {
		u.on(t, machine, "set -e\n"+commands)
	}
	spoilt := u.states(t, "cp-1", "w-1")
	r := u.run(t, "muster", "", "check", "-o", "json")
	t.Log(r)
	var found struct{ Findings []preflight.Finding }
	if err := json.Unmarshal([]byte(r.stdout), &found); err != nil {
		t.Error(err)
	}
	for _, want := range []string{
		"cp-1 data error", "cp-1 unit-overrides error", "cp-1 pod-links error", "cp-1 name-servers error",
		"w-1 data error", "w-1 links error", "w-1 proxies warning", "w-1 sysctl warning",
		"w-1 cni-config error", "w-1 networks error", "w-1 ports-between-hosts error",
	} {
		if !slices.ContainsFunc(found.Findings, func(f preflight.Finding) bool { return fmt.Sprint(f.Host, " ", f.Check, " ", f.Severity) == want }) {
			t.Errorf("check does not say %q", want)
		}
	}
	if r := u.run(t, "muster", "", "init"); r.code != 2 {
		t.Errorf("init does not refuse: %s", r)
	}
	u.same(t, spoilt)

	for machine, commands := range mend {
		u.on(t, machine, "set -e\n"+commands)
	}
	mended := u.states(t, "cp-1", "w-1")
	t.Log(u.muster(t, "check", "--fix"))
	t.Log(u.muster(t, "init"))
	if r := u.muster(t, "status"); !strings.Contains(r.stdout, "is healthy") {
		t.Errorf("status: %s", r)
	}
	t.Log(u.muster(t, "reset", "--yes"))
	u.same(t, mended)
	if data := u.on(t, "cp-1", "cat /var/lib/etcd/member/snap/db"); data != "another" {
		t.Errorf("the other cluster's data has become %q", data)
	}
}

// passing are muster's own agent, which comes with the first question, and the
// device that a fix deletes and a reboot would have.
var passing = regexp.MustCompile(`/opt/muster|/run/muster|cni0|10\.244\.77\.`)

// same compares machines with what they were.
func (u *user) same(t *testing.T, before map[string]string) {
	t.Helper()
	for machine, was := range before {
		for line := range strings.Lines(difference(was, u.on(t, machine, state))) {
			if !passing.MatchString(line) {
				t.Errorf("%s is not as it was: %s", machine, line)
			}
		}
	}
}
