// SPDX-License-Identifier: Apache-2.0

package hoststep

import (
	"cmp"
	"context"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/poll"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/system/resolvconf"
	"github.com/muster-project/muster/templates"
)

// CurrentNameServers evicts the pods of CoreDNS on a node whose name servers have changed: a pod keeps those of its start.
// The budget of CoreDNS lets only one pod go at a time.
type CurrentNameServers struct {
	As kube.Credentials // of the kubelet, which may evict the pods of its node
}

var _ = step.Declare[CurrentNameServers]("current-name-servers", step.Stays)

func (CurrentNameServers) String() string { return "CoreDNS has the name servers of its host" }

// Touches returns nil: the step changes nothing on the host.
func (CurrentNameServers) Touches() []step.Touch { return nil }

// Done reports whether no pod is outdated.
func (s CurrentNameServers) Done(_ context.Context, h *host.Host) (bool, error) {
	pods, err := s.Outdated(h)
	return err == nil && len(pods) == 0, err
}

// Outdated returns the names of the running pods with other name servers than a new pod would get.
func (CurrentNameServers) Outdated(h *host.Host) ([]string, error) {
	logs, _ := filepath.Glob(h.Path("/var/log/pods/kube-system_coredns-*")) // the patterns are valid
	if len(logs) == 0 {
		return nil, nil
	}
	var kubelet struct {
		ResolvConf string `yaml:"resolvConf"`
	}
	config, err := step.ReadIfExists(h, templates.KubeletConfigPath)
	if err = cmp.Or(err, yaml.Unmarshal([]byte(config), &kubelet)); err != nil {
		return nil, fmt.Errorf("read %s: %w", templates.KubeletConfigPath, err)
	}
	want := resolvconf.Servers(h.Path(kubelet.ResolvConf))
	var pods []string
	for _, dir := range logs {
		name, uid, _ := strings.Cut(strings.TrimPrefix(filepath.Base(dir), "kube-system_"), "_")
		have := forwardsTo(h, uid)
		if len(have) > 0 && slices.ContainsFunc(want, func(a netip.Addr) bool { return !slices.Contains(have, a) }) {
			pods = append(pods, name)
		}
	}
	return pods, nil
}

// forwardsTo returns the name servers of a pod whose Corefile uses them.
func forwardsTo(h *host.Host, uid string) []netip.Addr {
	slice := "*pod" + strings.ReplaceAll(uid, "-", "_") + ".slice/*/cgroup.procs"
	guaranteed, _ := filepath.Glob(h.Path("/sys/fs/cgroup/kubepods.slice/" + slice))
	others, _ := filepath.Glob(h.Path("/sys/fs/cgroup/kubepods.slice/*.slice/" + slice))
	for _, list := range append(guaranteed, others...) {
		pids, _ := os.ReadFile(list) // the container may have ended
		pid, _, _ := strings.Cut(string(pids), "\n")
		root := "/proc/" + pid + "/root"
		if corefile, _ := step.ReadIfExists(h, root+"/etc/coredns/Corefile"); strings.Contains(corefile, "/etc/resolv.conf") {
			return resolvconf.Servers(h.Path(root + "/etc/resolv.conf"))
		}
	}
	return nil
}

// Do evicts the pods, and waits until they have ended.
func (s CurrentNameServers) Do(ctx context.Context, h *host.Host) error {
	return poll.Within(ctx, 5*time.Minute, step.Silently, func(ctx context.Context) (string, error) {
		pods, err := s.Outdated(h)
		if len(pods) == 0 {
			return "", err
		}
		_, err = h.API.Call(ctx, s.As, kube.Evict(kube.Meta{Namespace: kube.System, Name: pods[0]}))
		if err != nil {
			return err.Error(), nil
		}
		return pods[0] + " is ending", nil
	})
}
