// SPDX-License-Identifier: Apache-2.0

//go:build vm

package scenarios

import (
	"fmt"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"
)

// harmfulChange is a valid part of an inventory that breaks the program to which it is passed on.
type harmfulChange struct {
	yaml   string
	dropIn string // of containerd
	// first is how a first run of the change is interrupted, after which the same command is repeated. It may be nil.
	first *interruption
	state oddState // in which the change is applied
}

// interruption is a signal to muster, some time after it has printed a text.
type interruption struct {
	after  string
	delay  time.Duration
	signal syscall.Signal
}

// Lines of muster that precede the change of the first host, its failed probes, and its undo.
const (
	beforeChange = "before the change"
	atFailure    = "does not pass its health probes"
	atUndo       = "rolling back the change"
)

// drawInterruption returns nil for one change in three.
func drawInterruption(random *rand.Rand) *interruption {
	if random.IntN(3) == 0 {
		return nil
	}
	moments := []interruption{{after: beforeChange, delay: 40 * time.Second}, {after: atFailure, delay: 20 * time.Second}, {after: atUndo, delay: 10 * time.Second}}
	i := moments[random.IntN(len(moments))]
	i.delay = time.Duration(random.Int64N(int64(i.delay)))
	i.signal = []syscall.Signal{syscall.SIGINT, syscall.SIGKILL}[random.IntN(2)]
	return &i
}

// applyInterrupted runs `muster apply`, which may end before the signal.
func (c *campaign) applyInterrupted(t *testing.T, i interruption) result {
	send := func(p *os.Process) {
		time.AfterFunc(i.delay, func() { _ = p.Signal(i.signal) })
	}
	r := c.runUntil(t, i.after, send, "muster", "apply", "--yes")
	t.Logf("%s, %s after %q: %s", i.signal, i.delay, i.after, r)
	return r
}

// noNodeAllowed has the scheduler reject all nodes for all pods.
const noNodeAllowed = "profiles: [{pluginConfig: [{name: NodeAffinity, args: {addedAffinity: {requiredDuringSchedulingIgnoredDuringExecution: " +
	"{nodeSelectorTerms: [{matchExpressions: [{key: missing, operator: Exists}]}]}}}}]}]"

func harmfulChanges() []harmfulChange {
	var all []harmfulChange
	add := func(format string, values ...string) {
		for _, v := range values {
			all = append(all, harmfulChange{yaml: fmt.Sprintf(format, v)})
		}
	}
	add("arguments: {kube-apiserver: {%s}}", "audit-webhook-config-file: /missing", "egress-selector-config-file: /missing", "tracing-config-file: /missing",
		"runtime-config: apps/v1=false", "runtime-config: discovery.k8s.io/v1=false", "request-timeout: 1ms", "runtime-config: coordination.k8s.io/v1=false", "api-audiences: other")
	add("arguments: {kube-controller-manager: {%s}}", `controllers: "*,-replicaset"`, `controllers: "*,-endpointslice"`, `controllers: "*,-deployment"`,
		"concurrent-replicaset-syncs: 0", "master: https://127.0.0.1:1", "kube-api-content-type: text/plain")
	add("arguments: {kube-scheduler: {%s}}", "master: https://127.0.0.1:1")
	add("arguments: {kubelet: {%s}}", "image-credential-provider-config: /missing")
	add("kubelet: {%s}", "maxPods: 1", "podPidsLimit: 1", "enableDebuggingHandlers: false", "runtimeRequestTimeout: 1ms", "contentType: text/plain",
		"systemReserved: {memory: 900Gi}", "kubeReserved: {memory: 900Mi}", "podsPerCore: 2", "evictionHard: {nodefs.available: 99%}", "clusterDNS: [10.96.0.99]", "reservedSystemCPUs: '63'",
		"cpuManagerPolicy: static", "memoryManagerPolicy: Static", "resolvConf: /missing")
	add("modules: [%s]", "missing")
	add("scheduler: {%s}", noNodeAllowed, "extenders: [{urlPrefix: 'http://127.0.0.1:1', filterVerb: filter}]")
	add("sysctl: {%s}", "user.max_net_namespaces: 0", "user.max_pid_namespaces: 0", "user.max_ipc_namespaces: 0", "fs.mount-max: 10", "net.ipv4.ip_default_ttl: 1")
	add("files: [{%s}]", `path: /root/.ssh/authorized_keys, content: "none"`, `path: /etc/hosts.deny, content: "ALL: ALL\n"`,
		`path: /etc/ssh/sshd_config.d/typo.conf, content: "PasswordAuthentification no\n"`,
		`path: /etc/cni/net.d/00-a.conflist, content: '{"cniVersion": "1.0.0", "name": "a", "plugins": [{"type": "missing"}]}'`)
	const images, runtime = `[plugins."io.containerd.cri.v1.images"`, `[plugins."io.containerd.cri.v1.runtime"`
	for _, text := range []string{
		images + ".registry.mirrors.\"docker.io\"]\nendpoint = [\"https://cache.invalid\"]",
		images + ".pinned_images]\nsandbox = \"missing.invalid/pause:1\"",
		images + "]\nsnapshotter = \"missing\"",
		runtime + ".cni]\nconf_dir = \"/run/missing\"",
		runtime + ".cni]\nbin_dirs = [\"/missing\"]",
		runtime + "]\ndrain_exec_sync_io_timeout = \"never\"",
	} {
		all = append(all, harmfulChange{dropIn: text})
	}
	return all
}

// harm applies a change. In each run it may reach one worker, and the judge has to pass afterwards with no repair by hand.
func (c *campaign) harm(t *testing.T, change harmfulChange) {
	if change.dropIn != "" {
		change.yaml = fmt.Sprintf("containerd: {dropIns: [%q]}", c.fileWith(t, "version = 3\n"+change.dropIn+"\n"))
	}
	workers := []string{"w-1", "w-2"}
	for _, w := range workers {
		c.on(t, w, "touch /run/before-change")
	}
	leave := c.enter(t, change.state)
	t.Log("injected at " + time.Now().Format(time.TimeOnly))
	former := c.file(t)
	c.edit(t, "\nhosts:\n", "\n"+change.yaml+"\nhosts:\n")
	if r := c.run(t, "muster", "", "inventory", "check"); r.code != 0 {
		t.Errorf("the change is not valid: %s", r)
	}
	if change.first != nil {
		c.applyInterrupted(t, *change.first)
	}
	r := c.run(t, "muster", "", "apply", "--yes")
	t.Log(r)
	leave()
	must(t, os.WriteFile(c.inventory, []byte(former), 0o600))
	defer c.muster(t, "apply", "--yes")

	reached := slices.DeleteFunc(workers, func(w string) bool {
		if change.first != nil && regexp.MustCompile(`(?m)^ .*\b`+w+`\b.*: not changed$`).MatchString(r.stderr) {
			return true // each run begins with the worker that is ready first, so the two may differ
		}
		return c.on(t, w, "find /etc /root/.ssh /var/lib/kubelet/config.yaml -newer /run/before-change") == ""
	})
	if r.code != 0 && len(reached) > 1 && change.state.name != fullNode { // which admits no test pod, and so is of another kind
		t.Errorf("the change has reached %q", reached)
	}
	if err := c.judge(t.Context(), t); err != nil {
		c.broken = true
		t.Fatalf("the cluster is left broken: %v", err)
	}
	if c.hasShop {
		c.shopServes(t)
	}
	for _, node := range c.nodes {
		c.on(t, node, "/usr/sbin/sshd -t") // which the judge would notice only after a reboot
	}
	switch {
	case r.code == 0:
		c.count(t, 1, "harmless")
	case strings.Contains(r.stderr, atUndo):
		c.count(t, 1, "rolled back")
	default:
		c.count(t, 1, "refused")
	}
}
