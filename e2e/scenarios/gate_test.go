// SPDX-License-Identifier: Apache-2.0

//go:build vm

package scenarios

import (
	"fmt"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/muster-project/muster/internal/lab"
)

const denyAll = `apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: deny, namespace: kube-system}
spec: {podSelector: {}, policyTypes: [Ingress, Egress]}
`

const allowDNS = `apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {name: dns, namespace: kube-system}
spec:
  podSelector: {matchLabels: {k8s-app: kube-dns}}
  ingress: [{ports: [{port: 53, protocol: UDP}, {port: 53, protocol: TCP}]}]
  egress: [{}]
`

func (c *campaign) restricted(t *testing.T) {
	c.kubectl(t, "cordon", "w-1")
	defer c.kubectl(t, "uncordon", "w-1")
	c.kubectl(t, "taint", "node", "w-2", "only=some:NoSchedule")
	defer c.kubectl(t, "taint", "node", "w-2", "only-")
	c.kubectl(t, "cordon", "cp-1") // the last worker that accepts pods
	c.exits(t, 0, "new pods stay Pending", "status")
	c.kubectl(t, "uncordon", "cp-1")
	c.kubectl(t, "create", "-f", c.fileWith(t, denyAll))
	defer c.kubectl(t, "-n", "kube-system", "delete", "networkpolicy", "deny")
	c.exits(t, 1, "NetworkPolicies that select it: deny", "status")
	c.kubectl(t, "create", "-f", c.fileWith(t, allowDNS))
	defer c.kubectl(t, "-n", "kube-system", "delete", "networkpolicy", "dns")
	c.exits(t, 0, "NetworkPolicy", "status")
	c.kubectl(t, "-n", "kube-system", "create", "quota", "none", "--hard=pods=0,services=0")
	defer c.kubectl(t, "-n", "kube-system", "delete", "quota", "none")
	c.exits(t, 0, "quota", "status")
}

// harmUnderQuota applies a harmful change where no test pod can be created.
func (c *campaign) harmUnderQuota(t *testing.T) {
	c.kubectl(t, "-n", "kube-system", "create", "quota", "none", "--hard=pods=0")
	defer c.kubectl(t, "-n", "kube-system", "delete", "quota", "none")
	c.harm(t, harmfulChange{yaml: "sysctl: {user.max_net_namespaces: 0}"})
}

// viewsAgree freezes a service, which no check and no comparison of files can see.
func (c *campaign) viewsAgree(t *testing.T) {
	c.on(t, "w-1", "systemctl freeze muster-reconciler")
	defer c.on(t, "w-1", "systemctl thaw muster-reconciler")
	for command, code := range map[string]int{"status": 1, "check": 0, "drift": 0} {
		c.exits(t, code, "`systemctl thaw muster-reconciler.service`", command)
	}
}

// busy has a process use all the CPU time that it gets on each node, with the weight of a pod, while the judge starts and deletes pods.
func (c *campaign) busy(t *testing.T) {
	for _, node := range c.nodes {
		c.on(t, node, "systemd-run --collect --unit=busy --slice=kubepods-besteffort --property=CPUWeight=1 --property=RuntimeMaxSec=10min sh -c 'while :; do :; done'")
		defer c.on(t, node, "systemctl stop busy")
	}
	for range 2 {
		if found, _ := c.judged(t, 0); !found.green || len(found.causes) > 0 {
			t.Error(found.text)
		}
	}
}

// starved has a node on which no pod without a request starts in time.
func (c *campaign) starved(t *testing.T) {
	c.on(t, "w-1", "systemd-run --collect --unit=starving --slice=kubepods-besteffort --property=CPUWeight=1000 --property=RuntimeMaxSec=10min sh -c 'while :; do :; done'")
	defer c.on(t, "w-1", "systemctl stop starving")
	c.exits(t, 0, "other pods leave", "status")
}

func (c *campaign) newNameServers(t *testing.T) {
	for _, node := range c.nodes {
		c.on(t, node, "echo nameserver 10.77.0.2 >>/etc/resolv.conf")
	}
	c.exits(t, 0, "previous name servers", "status")
	c.muster(t, "apply")
	if found := c.becomesGreen(t, time.Minute); len(found.causes) > 0 {
		t.Error(found.text)
	}
}

// killedAtTheGate kills muster when it has broken w-1. The inventory keeps the change until restore is called.
func (c *campaign) killedAtTheGate(t *testing.T) (restore func()) {
	restore = c.keepInventory(t)
	dropIn := c.fileWith(t, "version = 3\n[plugins.\"io.containerd.cri.v1.runtime\"]\ndrain_exec_sync_io_timeout = \"never\"\n")
	c.edit(t, "- name: w-1\n", fmt.Sprintf("- name: w-1\n    containerd: {dropIns: [%q]}\n", dropIn))
	r := c.runUntil(t, atFailure, func(p *os.Process) { _ = p.Kill() }, "muster", "apply")
	if r.code != -1 {
		restore()
		t.Fatalf("muster has ended by itself: %s", r)
	}
	return restore
}

// repeatedAtOnce applies the harmful change again, before the host has undone it. All its steps are done.
func (c *campaign) repeatedAtOnce(t *testing.T) {
	restore := c.killedAtTheGate(t)
	r := c.exits(t, 5, "w-1: rolled back, and works again", "apply")
	contains(t, r.stderr, "rolled back the change of an interrupted run")
	restore()
	must(t, c.judge(t.Context(), t))
	c.muster(t, "apply", "--yes")
}

func (c *campaign) undoneWithoutOperator(t *testing.T) {
	c.killedAtTheGate(t)()
	eventually(t, 30*time.Second, "the automatic undo", func() error {
		_, err := c.hosts.Run(t.Context(), "w-1", "sleep 3; journalctl -u 'muster-trial-*' | grep restored")
		return err
	})
	must(t, c.judge(t.Context(), t))
	c.exits(t, 0, "automatic undo", "history")
	c.muster(t, "apply", "--yes")
}

// harmfulCorefile breaks names that no step waits for.
func (c *campaign) harmfulCorefile(t *testing.T) {
	c.kubectl(t, "-n", "kube-system", "create", "configmap", "harmful", "--from-literal=a.override=template IN ANY kube-system.svc.cluster.local {\nrcode NXDOMAIN\n}")
	restore := c.keepInventory(t)
	c.edit(t, "\nhosts:\n", "\ndns: {configMap: harmful}\nhosts:\n")
	c.applyInterrupted(t, interruption{after: "after the change", signal: syscall.SIGINT})
	c.exits(t, 5, "rolled back, and works again", "apply")
	restore()
	c.muster(t, "apply", "--yes")
}

// repeatedAfterCtrlC has a change that only a pod of the API notices.
func (c *campaign) repeatedAfterCtrlC(t *testing.T) {
	c.harm(t, harmfulChange{yaml: "kubelet: {clusterDNS: [10.96.0.99]}", first: &interruption{after: atFailure, signal: syscall.SIGINT}})
}

// fullWitness leaves no room on w-2, while the nodes without the change never had any.
func (c *campaign) fullWitness(t *testing.T) {
	defer c.muster(t, "apply", "--yes")
	defer c.keepInventory(t)()
	c.kubectl(t, "create", "deployment", "filler", "--image="+c.image, "--replicas=0")
	defer c.kubectl(t, "delete", "deployment", "filler")
	c.kubectl(t, "patch", "deployment", "filler", "-p", `{"spec": {"replicas": 1, "template": {"spec": {"nodeName": "w-2"}}}}`)
	c.kubectl(t, "rollout", "status", "deployment/filler")
	// With this priority the nodes stay full: a CoreDNS pod that w-2 rejects cannot take the place of these.
	run := func(name, node string) {
		c.kubectl(t, "run", name, "--image="+c.image, `--overrides={"spec": {"priorityClassName": "system-node-critical", "nodeName": "`+node+`"}}`)
	}
	for _, node := range []string{"cp-1", "w-1"} {
		run("filler-"+node, node)
		defer c.kubectl(t, "delete", "pod", "filler-"+node, "--now")
	}
	for _, node := range []string{"cp-1", "w-1"} {
		pods := strings.Fields(c.kubectl(t, "get", "pods", "-A", "-o", "name", "--field-selector", "spec.nodeName="+node+",status.phase!=Failed"))
		c.edit(t, "- name: "+node+"\n", fmt.Sprintf("- name: %s\n    kubelet: {maxPods: %d}\n", node, len(pods)+1))
	}
	c.muster(t, "apply")
	for _, node := range []string{"cp-1", "w-1"} {
		run("last-"+node, node)
		defer c.kubectl(t, "delete", "pod", "last-"+node, "--now")
		c.kubectl(t, "wait", "--for=condition=Ready", "--timeout=2m", "pod/last-"+node)
	}
	c.edit(t, "- name: w-2\n", "- name: w-2\n    kubelet: {maxPods: 1}\n")
	c.exits(t, 2, "error: pod-room", "apply")
	c.exits(t, 5, "w-2: rolled back, and works again", "apply", "--ignore", "pod-room")
}

// invalidAtBoot has files that no running service reads.
func (c *campaign) invalidAtBoot(t *testing.T) {
	for path, content := range map[string]string{
		"/etc/ssh/sshd_config.d/typo.conf":   "PasswordAuthentification no\n",
		"/etc/fstab":                         "UUID=0000 /mnt ext4 defaults 0 2\n",
		"/etc/systemd/system/broken.service": "[Service]\nExecStrat=/bin/true\n",
	} {
		state := "cat " + path + " 2>&1; true"
		before := c.on(t, "w-1", state)
		restore := c.keepInventory(t)
		c.edit(t, "\nhosts:\n", fmt.Sprintf("\nfiles: [{path: %s, content: %q}]\nhosts:\n", path, content))
		c.exits(t, 5, "next boot", "apply")
		restore()
		if now := c.on(t, "w-1", state); now != before {
			t.Errorf("%s has %q instead of %q", path, now, before)
		}
	}
	c.muster(t, "apply", "--yes")
}

func (c *campaign) moreMemory(t *testing.T) {
	c.kubectl(t, "-n", "kube-system", "set", "resources", "deployment/coredns", "--limits=memory=300Mi")
	c.exits(t, 0, "`resources`", "plan")
	c.edit(t, "\nhosts:\n", "\nresources: {coredns: {memory: 300Mi}}\nhosts:\n")
	c.muster(t, "apply")
	if got := c.kubectl(t, "-n", "kube-system", "get", "deployment/coredns", "-o", "jsonpath={..limits.memory}"); got != "300Mi" {
		t.Errorf("the limit is %s", got)
	}
}

func (c *campaign) refusedPlan(t *testing.T) {
	defer c.keepInventory(t)()
	invalid := c.fileWith(t, "{apiVersion: v1, kind: Service, metadata: {name: a, namespace: default}, spec: {ports: [{port: 70000}]}}")
	c.edit(t, "\nhosts:\n", fmt.Sprintf("\nmanifests: [%q]\nhosts:\n", invalid))
	c.exits(t, 5, "70000", "plan")
	c.exits(t, 5, "70000", "apply")
}

// TestLostDisks gates a change of three control planes, of which two then lose their disks.
func TestLostDisks(t *testing.T) {
	u := newUser(t, lab.Spec{Name: "e2e-disks", Machines: lab.Standard(3, 0, 0, 1536)})
	u.edit(t, "api:\n", "api:\n  vip: "+vip+"\n")
	u.muster(t, "init")
	u.edit(t, "\nhosts:\n", "\narguments: {kube-apiserver: {event-ttl: 2h}}\nhosts:\n")
	u.exits(t, 0, "cp-3 passes the probes", "apply")
	u.exits(t, 0, "is healthy", "status")
	u.kubectl(t, "create", "configmap", "after-the-backup")
	for _, name := range []string{"cp-2", "cp-3"} {
		u.newDisk(t, name)
	}
	first := u.remedy(t, "next:", "status")
	u.refused(t, "`muster etcd recover cp-1`", "replace", "cp-2")
	if strings.Join(first, " ") != "muster etcd recover cp-1" {
		t.Fatalf("the first remedy is %q", first)
	}
	u.muster(t, append(first[1:], "--yes")...)
	u.on(t, "cp-1", kubectlOnHost("get configmap after-the-backup"))
}

// noHeartbeats is harmful only after the control plane has stopped waiting for the nodes, so the judge would pass.
func (c *campaign) noHeartbeats(t *testing.T) {
	restore := c.keepInventory(t)
	c.edit(t, "\nhosts:\n", "\narguments: {kube-apiserver: {runtime-config: coordination.k8s.io/v1=false}}\nhosts:\n")
	c.exits(t, 5, "rolled back, and works again", "apply")
	restore()
	c.muster(t, "apply", "--yes")
}
