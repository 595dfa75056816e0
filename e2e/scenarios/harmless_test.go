// SPDX-License-Identifier: Apache-2.0

//go:build vm

package scenarios

import (
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync"
	"testing"
)

func harmlessChanges() []string {
	var all []string
	add := func(format string, values ...string) {
		for _, v := range values {
			all = append(all, fmt.Sprintf(format, v))
		}
	}
	add("kubelet: {%s}", "maxPods: 100", "podPidsLimit: 8192", "containerLogMaxSize: 20Mi", "containerLogMaxFiles: 3", "imageGCHighThresholdPercent: 90",
		"serializeImagePulls: false", "kubeReserved: {memory: 420Mi}", "kubeReserved: {cpu: 100m}", "systemReserved: {memory: 32Mi}", "evictionHard: {memory.available: 120Mi}",
		"eventRecordQPS: 20", "registryPullQPS: 10", "cpuCFSQuota: false", "runtimeRequestTimeout: 5m", "imageMinimumGCAge: 5m", "allowedUnsafeSysctls: [net.core.somaxconn]",
		"kubeAPIQPS: 80", "evictionPressureTransitionPeriod: 1m", "maxOpenFiles: 500000", "volumeStatsAggPeriod: 2m")
	add("arguments: {kube-apiserver: {%s}}", "event-ttl: 2h", "max-requests-inflight: 500", "min-request-timeout: 1200", "delete-collection-workers: 2")
	add("arguments: {kube-controller-manager: {%s}}", "terminated-pod-gc-threshold: 100", "concurrent-deployment-syncs: 8", "horizontal-pod-autoscaler-sync-period: 30s")
	add("scheduler: {%s}", "percentageOfNodesToScore: 60", "podMaxBackoffSeconds: 20")
	add("sysctl: {%s}", "vm.max_map_count: 262144", "fs.inotify.max_user_watches: 600000", "net.core.somaxconn: 8192", "vm.swappiness: 10", "net.ipv4.tcp_keepalive_time: 600")
	add("files: [{%s}]", `path: /etc/motd, content: "hello\n"`, `path: /etc/ssh/sshd_config.d/alive.conf, content: "ClientAliveInterval 300\n"`)
	add("resources: {coredns: {memory: %s}}", "250Mi")
	add("containerd: {dropIns: [%s]}", "DROPIN")
	add("registries: {mirrors: {%s}}", "docker.io: ['https://cache.invalid']")
	add("featureGates: {%s}", "ContextualLogging: false")
	return all
}

// harmless applies a change in place of the previous one, while the cluster is in a state or enters it. No change may
// be taken back or be refused, and no request of the client may fail.
func (c *campaign) harmless(t *testing.T, yaml string, state oddState, meanwhile bool) {
	dropIn := c.fileWith(t, "version = 3\n[plugins.\"io.containerd.cri.v1.images\"]\nmax_concurrent_downloads = 5\n")
	yaml = strings.Replace(yaml, "DROPIN", strconv.Quote(dropIn), 1)
	must(t, os.WriteFile(c.inventory, []byte(strings.Replace(c.whole, "\nhosts:\n", "\n"+yaml+"\nhosts:\n", 1)), 0o600))
	enter := sync.OnceValue(func() func() { return c.enter(t, state) })
	if !meanwhile {
		enter()
	}
	c.failedRequests(t)
	var entering sync.WaitGroup
	r := c.runUntil(t, "passes the probes", func(*os.Process) { entering.Go(func() { enter() }) }, "muster", "apply", "--yes")
	entering.Wait()
	enter()()
	t.Log(r)
	c.shopServes(t)
	switch failed := c.failedRequests(t); {
	case r.code != 0:
		t.Error("a harmless change has failed")
		c.count(t, 1, "harmless, and stopped")
	case failed != "":
		t.Errorf("requests have failed:\n%s", failed)
		c.count(t, 1, "harmless, with failed requests")
	default:
		c.count(t, 1, "harmless, and applied")
	}
}
