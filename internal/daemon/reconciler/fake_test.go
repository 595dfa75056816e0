// SPDX-License-Identifier: Apache-2.0

package reconciler_test

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/daemon/reconciler"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/templates"
)

// kernel remembers what it is given and forgets what a Linux kernel forgets.
type kernel struct {
	mu         sync.Mutex
	links      map[string]reconciler.Link
	macs       map[string]string
	routes     []reconciler.Route
	neighbours []reconciler.Neighbour
	masquerade reconciler.Masquerade
	hostPorts  []reconciler.HostPortRule
	remote     []netip.Addr // hosts behind a router
	changes    int
	slow       time.Duration // that listing routes takes
	listed     atomic.Int64  // times
	watcher    func()
}

func (k *kernel) Watch(ctx context.Context, changed func()) error {
	k.mu.Lock()
	k.watcher = changed
	k.mu.Unlock()
	<-ctx.Done()
	return nil
}

// change makes one change as somebody else would, and announces it.
func (k *kernel) change(f func()) {
	k.mu.Lock()
	f()
	tell := k.watcher
	k.mu.Unlock()
	if tell != nil {
		tell()
	}
}

func (k *kernel) do(f func() error) error {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.changes++
	return f()
}

func (k *kernel) Link(name string) (reconciler.Link, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	return k.links[name], nil
}

func (k *kernel) edit(name string, f func(*reconciler.Link)) error {
	return k.do(func() error {
		link, ok := k.links[name]
		if !ok {
			return fmt.Errorf("no link %s", name)
		}
		f(&link)
		k.links[name] = link
		return nil
	})
}

func (k *kernel) CreateBridge(name, mac string, _ int) error {
	return k.do(func() error {
		k.links[name], k.macs[name] = reconciler.Link{Kind: "bridge", Up: true}, mac
		return nil
	})
}

func (k *kernel) DeleteLink(name string) error {
	return k.do(func() error { k.delete(name); return nil })
}

// delete takes what hangs on a link with it.
func (k *kernel) delete(name string) {
	delete(k.links, name)
	for port, link := range k.links {
		if link.Master == name {
			link.Master = ""
			k.links[port] = link
		}
	}
	k.routes = slices.DeleteFunc(k.routes, func(r reconciler.Route) bool { return r.Link == name })
	k.neighbours = slices.DeleteFunc(k.neighbours, func(n reconciler.Neighbour) bool { return n.Link == name })
}

func (k *kernel) SetUp(name string) error {
	return k.edit(name, func(l *reconciler.Link) { l.Up = true })
}

func (k *kernel) Join(name, bridge string) error {
	return k.edit(name, func(l *reconciler.Link) { l.Master = bridge })
}

func (k *kernel) AddAddress(name string, a netip.Prefix) error {
	return k.edit(name, func(l *reconciler.Link) {
		l.Addresses = append(slices.Clone(l.Addresses), a)
		route := reconciler.Route{To: a.Masked(), Link: name}
		if !a.IsSingleIP() && !slices.Contains(k.routes, route) {
			k.routes = append(k.routes, route)
		}
	})
}

func (k *kernel) DeleteAddress(name string, a netip.Prefix) error {
	return k.edit(name, func(l *reconciler.Link) {
		l.Addresses = slices.DeleteFunc(slices.Clone(l.Addresses), func(b netip.Prefix) bool { return a == b })
		k.routes = slices.DeleteFunc(k.routes, func(r reconciler.Route) bool { return r.To == a.Masked() && r.Link == name })
	})
}

func (k *kernel) Routes([]netip.Prefix) ([]reconciler.Route, error) {
	k.listed.Add(1)
	time.Sleep(k.slow)
	k.mu.Lock()
	defer k.mu.Unlock()
	return slices.Clone(k.routes), nil
}

func (k *kernel) SetRoute(r reconciler.Route) error {
	return k.do(func() error {
		if _, ok := k.links[r.Link]; r.Link != "" && !ok {
			return fmt.Errorf("no link %s", r.Link)
		}
		if r.Link == "" && !r.Refused {
			r.Link = "eth0"
		}
		k.routes = slices.DeleteFunc(k.routes, func(old reconciler.Route) bool { return old.To == r.To && old.Refused == r.Refused })
		k.routes = append(k.routes, r)
		return nil
	})
}

func (k *kernel) DeleteRoute(r reconciler.Route) error {
	return k.do(func() error {
		k.routes = slices.DeleteFunc(k.routes, func(old reconciler.Route) bool { return old.To == r.To && old.Via == r.Via && old.Refused == r.Refused })
		return nil
	})
}

func (k *kernel) Direct(a netip.Addr) (bool, error) { return !slices.Contains(k.remote, a), nil }

func (k *kernel) Neighbours(string) ([]reconciler.Neighbour, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	return slices.Clone(k.neighbours), nil
}

func (k *kernel) SetNeighbour(n reconciler.Neighbour) error {
	return k.do(func() error {
		k.neighbours = slices.DeleteFunc(k.neighbours, func(old reconciler.Neighbour) bool {
			return old.Tunnel == n.Tunnel && (n.Tunnel && old.MAC == n.MAC || !n.Tunnel && old.Addr == n.Addr)
		})
		k.neighbours = append(k.neighbours, n)
		return nil
	})
}

func (k *kernel) Masquerades(m reconciler.Masquerade) (bool, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	return slices.Equal(k.masquerade.Pods, m.Pods), nil
}

func (k *kernel) SetMasquerade(m reconciler.Masquerade) error {
	return k.do(func() error { k.masquerade = m; return nil })
}

func (k *kernel) HostPortRules() ([]reconciler.HostPortRule, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	return slices.Clone(k.hostPorts), nil
}

// Run is the plugin portmap.
func (k *kernel) Run(_ context.Context, stdin io.Reader, argv ...string) ([]byte, error) {
	var conf struct {
		Name          string
		RuntimeConfig struct{ PortMappings []struct{ HostPort int } }
		PrevResult    struct{ CNIVersion string }
	}
	if err := json.NewDecoder(stdin).Decode(&conf); err != nil {
		return nil, err
	}
	if argv[len(argv)-1] != "/opt/cni/bin/portmap" || conf.Name != "muster" || conf.PrevResult.CNIVersion == "" {
		return nil, fmt.Errorf("%q with %+v", argv, conf)
	}
	id := ""
	for _, a := range argv {
		if value, ok := strings.CutPrefix(a, "CNI_CONTAINERID="); ok {
			id = value
		}
	}
	return nil, k.do(func() error {
		k.hostPorts = slices.DeleteFunc(k.hostPorts, func(r reconciler.HostPortRule) bool { return r.Container == id })
		if !slices.Contains(argv, "CNI_COMMAND=ADD") {
			return nil
		}
		k.hostPorts = slices.DeleteFunc(k.hostPorts, func(r reconciler.HostPortRule) bool { return r.Container == "" })
		for _, chain := range []string{"prerouting", "output", "hostports_all", "hostports_all"} {
			k.hostPorts = append(k.hostPorts, reconciler.HostPortRule{Chain: chain})
		}
		for range conf.RuntimeConfig.PortMappings {
			k.hostPorts = append(k.hostPorts, reconciler.HostPortRule{Chain: "hostports", Container: id})
		}
		back := reconciler.HostPortRule{Chain: "masquerading", Container: id}
		k.hostPorts = append(k.hostPorts, back, back)
		return nil
	})
}

// cluster answers for the API server.
type cluster struct {
	nodes     []map[string]any
	addresses []map[string]any // IPAddress objects
	events    chan string
}

func node(name, host, pods, mac string) map[string]any {
	return map[string]any{
		"metadata": map[string]any{"name": name, "annotations": map[string]string{
			"flannel.alpha.coreos.com/backend-type": "vxlan",
			"flannel.alpha.coreos.com/public-ip":    host,
			"flannel.alpha.coreos.com/backend-data": fmt.Sprintf(`{"VNI":1,"VtepMAC":%q}`, mac),
		}},
		"spec": map[string]any{"podCIDR": pods, "podCIDRs": []string{pods}},
	}
}

func (c *cluster) Call(_ context.Context, _ kube.Credentials, call kube.Call) ([]byte, error) {
	items := c.nodes
	if strings.Contains(call.Path, "/ipaddresses") {
		items = c.addresses
	}
	return json.Marshal(map[string]any{"metadata": map[string]string{"resourceVersion": "7"}, "items": items})
}

func (c *cluster) Stream(ctx context.Context, _ kube.Credentials, call kube.Call) (io.ReadCloser, error) {
	if !strings.HasSuffix(call.Path, "&resourceVersion=7") {
		return nil, fmt.Errorf("watch of %s", call.Path)
	}
	read, write := io.Pipe()
	go func() {
		for {
			select {
			case <-ctx.Done():
				write.CloseWithError(ctx.Err())
				return
			case e := <-c.events:
				_, _ = io.WriteString(write, e) // the reader may have gone
			}
		}
	}()
	return read, nil
}

// state is all that a repair has to restore.
func (k *kernel) state() string {
	k.mu.Lock()
	defer k.mu.Unlock()
	var lines []string
	for name, link := range k.links {
		lines = append(lines, fmt.Sprintf("link %s %+v %s", name, link, k.macs[name]))
	}
	for _, r := range k.routes {
		lines = append(lines, fmt.Sprintf("route {To:%v Via:%v Link:%v} refused:%v", r.To, r.Via, r.Link, r.Refused))
	}
	for _, n := range k.neighbours {
		lines = append(lines, fmt.Sprintf("neighbour %+v", n))
	}
	for _, r := range k.hostPorts {
		lines = append(lines, fmt.Sprintf("host port %+v", r))
	}
	slices.Sort(lines)
	return fmt.Sprintf("%s\nmasquerade %+v", strings.Join(lines, "\n"), k.masquerade)
}

// testNode is node w-1 with one pod that has host ports 80 and 443.
type testNode struct {
	*testing.T
	*reconciler.Reconciler
	kernel  *kernel
	cluster *cluster
	root    string
}

const pod = "/var/lib/cni/results/muster-c0ffee-eth0"

func newTestNode(t *testing.T) *testNode {
	k := &kernel{macs: map[string]string{}, links: map[string]reconciler.Link{
		"eth0":      {Kind: "ether", Up: true},
		"flannel.1": {Kind: "vxlan", Up: true, Addresses: []netip.Prefix{netip.MustParsePrefix("10.244.1.0/32")}},
		"veth1":     {Kind: "veth", Up: true},
	}}
	h := &testNode{T: t, kernel: k, root: t.TempDir(), cluster: &cluster{events: make(chan string), nodes: []map[string]any{
		node("cp-1", "10.0.0.11", "10.244.0.0/24", "0A:00:00:00:00:01"),
		node("w-1", "10.0.0.21", "10.244.1.0/24", "0a:00:00:00:00:02"),
		node("far", "10.9.0.1", "10.244.2.0/24", "0a:00:00:00:00:03"),
	}}}
	k.remote = []netip.Addr{netip.MustParseAddr("10.9.0.1")}
	h.Reconciler = &reconciler.Reconciler{
		Config: templates.Reconciler{
			Node: "w-1", Server: "https://10.0.0.11:6443", Networks: []netip.Prefix{netip.MustParsePrefix("10.244.0.0/16")},
			Settings: templates.Sysctl{}.Settings(),
		},
		Host: &host.Host{Root: h.root, Exec: k, Now: time.Now}, Kernel: k, API: h.cluster,
		Logf: t.Logf, RestartFlannel: func(context.Context) error {
			return k.do(func() error { k.links["flannel.1"] = reconciler.Link{Kind: "vxlan"}; return nil })
		},
	}
	for _, s := range h.Config.Settings {
		h.write("/proc/sys/"+strings.ReplaceAll(s.Key, ".", "/"), s.Value+"\n")
	}
	h.write("/run/flannel/subnet.env", "FLANNEL_NETWORK=10.244.0.0/16\nFLANNEL_SUBNET=10.244.1.1/24\nFLANNEL_MTU=1450\n")
	h.write("/etc/cni/net.d/.keep", "")
	h.write("/run/netns/cni-1", "")
	cached, err := os.ReadFile("testdata/attachment.json")
	if err != nil {
		t.Fatal(err)
	}
	h.write(pod, string(cached))
	return h
}

func (h *testNode) write(path, text string) {
	h.Helper()
	full := filepath.Join(h.root, path)
	if err := os.MkdirAll(filepath.Dir(full), 0o755); err != nil {
		h.Fatal(err)
	}
	if err := os.WriteFile(full, []byte(text), 0o644); err != nil {
		h.Fatal(err)
	}
}

func (h *testNode) read(path string) string {
	h.Helper()
	data, err := os.ReadFile(filepath.Join(h.root, path))
	if err != nil {
		h.Fatal(err)
	}
	return strings.TrimSpace(string(data))
}
