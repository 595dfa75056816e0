// SPDX-License-Identifier: Apache-2.0

package inspect

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/muster-project/muster/internal/errtree"
	"github.com/muster-project/muster/internal/health"
	"github.com/muster-project/muster/internal/health/query"
	"github.com/muster-project/muster/internal/health/support"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/units"
	"github.com/muster-project/muster/internal/version"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/remote"
	"github.com/muster-project/muster/templates"
)

const (
	// hostsRead is how many hosts Support reads logs from, unless they are named.
	hostsRead = 20
	// fileTime is how long one file may take.
	fileTime = time.Minute
	// longestFile is the size of the largest file from a host, in bytes.
	longestFile = 8 << 20
)

// Support collects what others need to help with the cluster: state, objects and events, and from the
// named hosts configuration, logs and the state of the kernel. Without names these are all hosts, or
// in a large cluster the control planes and those that are not well. What cannot be read is named in
// the archive. source is the inventory file, and check returns the status.
func (c *Cluster) Support(ctx context.Context, hosts []string, source []byte, check func(context.Context) (health.Status, error)) (*support.Archive, error) {
	a := &support.Archive{}
	a.Add("inventory.yaml", "the inventory file", source, nil)
	a.Add("versions.txt", "the versions of muster and Kubernetes", fmt.Appendf(nil, "muster %s\nKubernetes %s\n", version.Version, c.Inventory.Kubernetes), nil)
	status, err := check(ctx)
	addValue(a, "status.json", "what `muster status` reports", status, err)
	if len(hosts) == 0 {
		hosts = worthReading(c.Inventory, status)
	}
	if others := len(c.Inventory.Hosts) - len(hosts); others > 0 {
		a.Lacks(fmt.Sprintf("logs and configuration of %d other hosts: name a host to include it", others))
	}
	var all sync.WaitGroup
	origins := sync.OnceValue(func() *support.Origins { return c.supportAPI(ctx, a) })
	all.Go(func() { origins() })
	all.Go(func() { c.supportFacts(ctx, a) })
	for _, name := range hosts {
		if h, ok := c.Inventory.Host(name); ok {
			all.Go(func() {
				if supportHost(ctx, a, c.Pool, name, hostFiles(c.Inventory, h)...) {
					supportHost(ctx, a, c.Pool, name, podLogs(origins(), name)...)
				}
			})
		}
	}
	all.Wait()
	return a, context.Cause(ctx)
}

func addValue(a *support.Archive, name, about string, value any, err error) {
	var content []byte
	if err == nil {
		content, err = json.Marshal(value)
	}
	a.Add(name, about, content, err)
}

// worthReading returns the control planes, then the hosts that are not well, then the others, up to
// hostsRead.
func worthReading(inv inventory.Inventory, status health.Status) []string {
	rank := func(h inventory.Host) int {
		i := slices.IndexFunc(status.Hosts, func(s health.Host) bool { return s.Name == h.Name })
		switch {
		case h.Has(inventory.ControlPlane):
			return 0
		case i >= 0 && !status.Hosts[i].Well():
			return 1
		}
		return 2
	}
	all := slices.Clone(inv.Hosts)
	slices.SortStableFunc(all, func(a, b inventory.Host) int { return rank(a) - rank(b) })
	return inventory.Names(all[:min(len(all), hostsRead)])
}

func (c *Cluster) supportFacts(ctx context.Context, a *support.Archive) {
	all, err := c.Pool.Facts(ctx, c.Inventory.Names())
	addValue(a, "facts.json", "facts of all hosts: hardware, system, network, leftovers", all, nil)
	for _, e := range errtree.Flatten(err) {
		if e != nil {
			a.Lacks("facts of " + e.Error())
		}
	}
}

// supportLists are the objects of the archive, in the order that support.Origins needs.
var supportLists = []struct{ name, kind, path string }{
	{"nodes", "Node", kube.Nodes},
	{"namespaces", "Namespace", kube.Namespaces},
	{"persistentvolumes", "PersistentVolume", kube.Volumes},
	{"kube-system/deployments", "Deployment", kube.In(kube.Deployments, kube.System)},
	{"kube-system/daemonsets", "DaemonSet", kube.In(kube.DaemonSets, kube.System)},
	{"kube-system/pods", "Pod", kube.In(kube.Pods, kube.System)},
	{"kube-system/services", "Service", kube.In(kube.Services, kube.System)},
	{"kube-system/configmaps", "ConfigMap", kube.In(kube.ConfigMaps, kube.System)},
	{"kube-system/endpointslices", "EndpointSlice", kube.In(kube.EndpointSlices, kube.System)},
	{"kube-system/leases", "Lease", kube.In(kube.Leases, kube.System)},
	{"apiservices", "APIService", kube.APIServices},
	{"validating-webhooks", "ValidatingWebhookConfiguration", kube.ValidatingWebhooks},
	{"mutating-webhooks", "MutatingWebhookConfiguration", kube.MutatingWebhooks},
	{"events", "Event", kube.Events},
}

// supportAPI reads objects and events. It returns which of them are muster's own, or nil if that is not known.
func (c *Cluster) supportAPI(ctx context.Context, a *support.Archive) *support.Origins {
	from := c.API(ctx)
	read := func(path string) ([]byte, error) {
		ctx, cancel := context.WithTimeoutCause(ctx, fileTime, fmt.Errorf("no answer within %s", fileTime))
		defer cancel()
		return from.Get(ctx, path)
	}
	running, unanswered := read("/version")
	origins, err := support.NewOrigins(c.Inventory)
	if err := cmp.Or(unanswered, err); err != nil {
		a.Lacks(fmt.Sprintf("everything from the API server, events and objects included, and the logs of pods: %v", err))
		return nil
	}
	a.Add("api/version.json", "the version of the API server", running, nil)
	for _, list := range supportLists {
		var reduced []byte
		content, err := read(list.path + "?limit=2000")
		if err == nil {
			reduced, err = origins.Reduce(list.kind, content)
		}
		a.Add("api/"+list.name+".json", "objects of the API: "+list.name, reduced, err)
	}
	return origins
}

// supportHost reads files of a host, of which no program of muster is needed. It reports whether the host has answered.
func supportHost(ctx context.Context, a *support.Archive, hosts query.Runner, name string, files ...hostFile) bool {
	for _, f := range files {
		limited, cancel := context.WithTimeoutCause(ctx, fileTime, fmt.Errorf("no answer within %s", fileTime))
		content, err := hosts.Run(limited, name, "sh", "-c", fmt.Sprintf("{ %s\n} 2>&1 | tail -c %d", f.script, longestFile))
		cancel()
		var exit *remote.ExitError
		if err != nil && !errors.As(err, &exit) {
			a.Lacks(fmt.Sprintf("logs and configuration of host %s: %v", name, err))
			return false
		}
		a.Add("hosts/"+name+"/"+f.name, f.about, content, err)
	}
	return true
}

// podLogs returns the logs of muster's own pods on a node. Those of other pods have whatever their programs print.
func podLogs(origins *support.Origins, node string) []hostFile {
	if origins == nil || len(origins.Pods(node)) == 0 {
		return nil
	}
	pods, err := remote.Quote(origins.Pods(node))
	if err != nil { // the API server accepts no such name
		return nil
	}
	script := `for pod in ` + pods + `; do tail -v -n 300 /var/log/pods/kube-system_"$pod"_*/*/*.log; done`
	return []hostFile{{"pods.txt", "the last lines of each container of muster's add-ons", script}}
}

// hostFile is the output of a shell script.
type hostFile struct{ name, about, script string }

func hostFiles(inv inventory.Inventory, h inventory.Host) []hostFile {
	units := units.Units(units.On(inv, h))
	return []hostFile{
		{"system.txt", "system, memory, disks, processes and units", commands("date -u", "uname -a", "cat /etc/os-release", "uptime", "free -m", "df -h", "df -i",
			"systemctl --failed --no-pager", "systemctl status --no-pager --lines=0 "+strings.Join(units, " "), "ps -eo pid,user,rss,pcpu,etime,comm --sort=-rss")},
		{"journal.txt", "the last 10000 lines that muster's units have logged", "journalctl --no-pager -o short-iso -n 10000 -u " + strings.Join(units, " -u ")},
		{"kernel.txt", "the last 3000 lines of the kernel", "journalctl --no-pager -o short-iso -n 3000 -k"},
		{"configuration.txt", "configuration files of muster's units", `for f in ` + strings.Join(configuration(), " ") + `; do if [ -f "$f" ]; then echo "### $f"; cat "$f"; fi; done`},
		{"network.txt", "addresses, routes, open ports, nftables and IPVS", commands("ip -d -s link", "ip address", "ip rule", "ip -6 rule", "ip route show table all",
			"ip -6 route show table all", "ip neighbour", "ss -ltnup", "cat /proc/net/ip_vs", "cat /run/muster/reconciler.json", "nft list ruleset")},
	}
}

// commands returns a script that runs commands, each after a line with its text.
func commands(all ...string) string {
	var script strings.Builder
	for _, c := range all {
		fmt.Fprintf(&script, "echo '$ %s'; %s; echo\n", c, c)
	}
	return script.String()
}

// configuration returns the files that have no keys.
func configuration() []string {
	return []string{
		templates.EtcdConfigPath, templates.AuthenticationPath, templates.AdmissionPath, templates.SchedulerConfigPath, templates.KubeletConfigPath,
		templates.ContainerdConfigPath, templates.FlannelNetConfPath, templates.FlannelSubnetEnv, templates.PodConflistPath, templates.ProxierConfigPath,
		templates.KubeProxyConfigPath, templates.SysctlPath, templates.ReconcilerConfigPath, templates.VIPConfigPath, templates.ModulesLoadPath, "/etc/resolv.conf", "/etc/hosts",
	}
}
