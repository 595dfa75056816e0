// SPDX-License-Identifier: Apache-2.0

package underlay

import (
	"context"
	"encoding/json"
	"fmt"
	"net"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/containernetworking/cni/libcni"
	current "github.com/containernetworking/cni/pkg/types/100"
	"github.com/vishvananda/netlink"
	"github.com/vishvananda/netns"

	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/testutil/netnstest"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/templates"
)

// configVariable has the configuration of this program as a CNI plugin, and objectsVariable the
// path of a file with what the API server returns.
const (
	configVariable  = "MUSTER_TEST_UNDERLAY"
	objectsVariable = "MUSTER_TEST_OBJECTS"
)

// TestMain is the CNI plugin when the runtime runs it.
func TestMain(m *testing.M) {
	if os.Getenv("CNI_COMMAND") == "" {
		os.Exit(m.Run())
	}
	var config templates.Underlay
	if err := json.Unmarshal([]byte(os.Getenv(configVariable)), &config); err != nil {
		panic(err)
	}
	Plugin{Config: config, API: fileAPI(os.Getenv(objectsVariable))}.Run()
}

// fileAPI returns the content of a file.
type fileAPI string

func (f fileAPI) Call(context.Context, kube.Credentials, kube.Call) ([]byte, error) {
	return os.ReadFile(string(f))
}

// plugins builds the plugins of the pod network, as the bundle has them.
func plugins(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	cmd := exec.CommandContext(t.Context(), "go", "build", "-o", dir+"/",
		"github.com/containernetworking/plugins/plugins/main/bridge", "github.com/containernetworking/plugins/plugins/ipam/host-local")
	cmd.Dir = "../../bundle/modules/cni-plugins"
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", cmd, err, out)
	}
	return dir
}

// node is a machine with a runtime.
type node struct {
	t *testing.T
	netnstest.Machine
	config  templates.Underlay
	objects string
	cni     *libcni.CNIConfig
	list    *libcni.NetworkConfigList
}

func newNode(t *testing.T, m netnstest.Machine, number int, plugins string, network inventory.Underlay) *node {
	t.Helper()
	dir := t.TempDir()
	n := &node{t: t, Machine: m, config: templates.Underlay{Own: m.Own[0]}, objects: dir + "/objects.json"}
	n.configure(network)
	conflist, err := templates.CNIConflist{Underlay: true, MTU: 1500, Subnets: []netip.Prefix{
		netip.MustParsePrefix(fmt.Sprintf("10.244.%d.0/24", number)), netip.MustParsePrefix(fmt.Sprintf("fd00:244:0:%d::/64", number)),
	}}.Render()
	if err != nil {
		t.Fatal(err)
	}
	n.list, err = libcni.ConfListFromBytes([]byte(strings.ReplaceAll(string(conflist), "/run/muster-cni", dir)))
	if err != nil {
		t.Fatal(err)
	}
	n.list.Plugins = slices.DeleteFunc(n.list.Plugins, func(p *libcni.PluginConfig) bool { return p.Network.Type == "portmap" })
	n.cni = libcni.NewCNIConfigWithCacheDir([]string{plugins, dir}, dir, nil)
	n.must(func() error {
		for key, value := range map[string]string{
			"ipv4/ip_forward": "1", "ipv6/conf/all/forwarding": "1", "ipv6/conf/all/proxy_ndp": "1", "ipv4/conf/all/rp_filter": "1",
			"ipv4/conf/all/send_redirects": "0", "ipv4/conf/default/send_redirects": "0",
		} {
			if err := os.WriteFile("/proc/sys/net/"+key, []byte(value), 0o644); err != nil {
				return err
			}
		}
		return nil
	})
	return n
}

// configure writes the plugin muster-underlay.
func (n *node) configure(network inventory.Underlay) {
	n.t.Helper()
	n.config.Network = network
	config, err := json.Marshal(n.config)
	if err != nil {
		n.t.Fatal(err)
	}
	program, err := os.Executable()
	if err != nil {
		n.t.Fatal(err)
	}
	script := fmt.Sprintf("#!/bin/sh\n%s='%s' %s='%s' exec '%s'\n", configVariable, config, objectsVariable, n.objects, program)
	if err := os.WriteFile(filepath.Join(filepath.Dir(n.objects), templates.UnderlayPlugin), []byte(script), 0o700); err != nil {
		n.t.Fatal(err)
	}
}

// must runs f in the network of the node.
func (n *node) must(f func() error) {
	n.t.Helper()
	if err := netnstest.In(n.NsHandle, f); err != nil {
		n.t.Fatalf("%s: %v", n.Name, err)
	}
}

// reach adds the route to the usual pods of another node, as flannel does.
func (n *node) reach(other *node, number byte) {
	n.t.Helper()
	n.must(func() error {
		return netlink.RouteAdd(&netlink.Route{Dst: &net.IPNet{IP: net.IP{10, 244, number, 0}, Mask: net.CIDRMask(24, 32)}, Gw: other.Own[0].AsSlice()})
	})
}

// container is a pod's network namespace.
type container struct {
	netns.NsHandle
	name        string
	annotations map[string]string
}

func (c container) runtime() *libcni.RuntimeConf {
	return &libcni.RuntimeConf{
		ContainerID: c.name, NetNS: fmt.Sprintf("/proc/%d/fd/%d", os.Getpid(), c.NsHandle), IfName: "eth0",
		Args:           [][2]string{{"IgnoreUnknown", "1"}, {"K8S_POD_NAMESPACE", "shop"}, {"K8S_POD_NAME", c.name}, {"K8S_POD_UID", "uid-" + c.name}},
		CapabilityArgs: map[string]any{"io.kubernetes.cri.pod-annotations": c.annotations},
	}
}

// assign has the API server return the addresses of a pod.
func (n *node) assign(pod string, addresses ...string) {
	n.t.Helper()
	var list struct{ Items []ipAddress }
	for _, a := range addresses {
		list.Items = append(list.Items, ipAddress{Metadata: metadata{Name: a, Labels: labels{Pod: "uid-" + pod}}})
	}
	data, err := json.Marshal(list)
	if err == nil {
		err = os.WriteFile(n.objects, data, 0o600)
	}
	if err != nil {
		n.t.Fatal(err)
	}
}

// add connects a pod, and returns its addresses.
func (n *node) add(c container) (addresses []string, err error) {
	err = netnstest.In(n.NsHandle, func() error {
		result, err := n.cni.AddNetworkList(n.t.Context(), n.list, c.runtime())
		if err != nil {
			return err
		}
		got, err := current.GetResult(result)
		if err != nil {
			return err
		}
		for _, ip := range got.IPs {
			addresses = append(addresses, ip.Address.String())
		}
		return nil
	})
	return addresses, err
}

func (n *node) remove(c container) {
	n.t.Helper()
	n.must(func() error { return n.cni.DelNetworkList(n.t.Context(), n.list, c.runtime()) })
}

// echo answers UDP packets with the address from which they come.
func echo(t *testing.T, ns netns.NsHandle) {
	t.Helper()
	var conn net.PacketConn
	err := netnstest.In(ns, func() (err error) {
		conn, err = net.ListenPacket("udp", ":7")
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = conn.Close() })
	go func() {
		buffer := make([]byte, 64)
		for {
			_, from, err := conn.ReadFrom(buffer)
			if err != nil {
				return
			}
			_, _ = conn.WriteTo([]byte(from.(*net.UDPAddr).AddrPort().Addr().Unmap().String()), from) // a lost answer is noticed
		}
	}()
}

// ask returns the address that another machine or pod sees, or "" if it does not answer at once.
func ask(from netns.NsHandle, to string) (seen string) {
	_ = netnstest.In(from, func() error { // no answer is one too
		conn, err := net.DialTimeout("udp", net.JoinHostPort(to, "7"), time.Second)
		if err != nil {
			return err
		}
		defer conn.Close()
		buffer := make([]byte, 64)
		if _, err := conn.Write([]byte("?")); err != nil {
			return err
		}
		if err := conn.SetReadDeadline(time.Now().Add(300 * time.Millisecond)); err != nil {
			return err
		}
		length, err := conn.Read(buffer)
		seen = string(buffer[:length])
		return err
	})
	return seen
}

// until waits for an answer, and returns how long it took.
func until(t *testing.T, from netns.NsHandle, to, want string) time.Duration {
	t.Helper()
	start, seen := time.Now(), ""
	for seen != want {
		if time.Since(start) > 20*time.Second {
			t.Fatalf("%s sees %q, want %q", to, seen, want)
		}
		seen = ask(from, to)
	}
	return time.Since(start)
}

const (
	fixed4, fixed6 = "192.0.2.100", "2001:db8::1:100"
	other4, other6 = "192.0.2.101", "2001:db8::1:101"
)

// Two hosts, a machine outside of the cluster, and an address that moves from one host to the other.
func TestPodsInTheNetworkOfTheMachines(t *testing.T) {
	_, machines := netnstest.NewSwitch(t, "a", "b", "outside")
	dir, outside := plugins(t), machines[2]
	network := inventory.Underlay{Namespaces: []string{"shop"}, Addresses: []inventory.AddressRange{
		{First: netip.MustParseAddr(fixed4), Last: netip.MustParseAddr(other4)}, {First: netip.MustParseAddr(fixed6), Last: netip.MustParseAddr(other6)},
	}}
	a, b := newNode(t, machines[0], 1, dir, network), newNode(t, machines[1], 2, dir, network)
	a.reach(b, 2)
	b.reach(a, 1)
	echo(t, outside.NsHandle)

	db := container{NsHandle: netnstest.New(t), name: "db-0"}
	a.assign(db.name, fixed4, fixed6)
	if got, err := a.add(db); err != nil || !slices.Equal(got, []string{fixed4 + "/32", fixed6 + "/128"}) {
		t.Fatalf("addresses %q, %v", got, err)
	}
	echo(t, db.NsHandle)
	other := container{NsHandle: netnstest.New(t), name: "db-1"}
	b.assign(other.name, other4, other6)
	if _, err := b.add(other); err != nil {
		t.Fatal(err)
	}
	usual := container{NsHandle: netnstest.New(t), name: "web", annotations: map[string]string{"muster-project.github.io/network": "flannel"}}
	if got, err := a.add(usual); err != nil || len(got) != 2 || got[0] != "10.244.1.3/24" {
		t.Fatalf("a pod that chooses flannel has %q, %v", got, err)
	}
	for _, test := range []struct {
		name     string
		from     netns.NsHandle
		to, seen string
	}{
		{"outside to a pod", outside.NsHandle, fixed4, outside.Own[0].String()},
		{"outside to a pod, IPv6", outside.NsHandle, fixed6, outside.Own[1].String()},
		{"a pod to outside", db.NsHandle, outside.Own[0].String(), fixed4},
		{"a pod to outside, IPv6", db.NsHandle, outside.Own[1].String(), fixed6},
		{"a pod to one on another host", other.NsHandle, fixed4, other4},
		{"a pod to one on another host, IPv6", other.NsHandle, fixed6, other6},
		{"the pod's host", a.NsHandle, fixed4, "10.244.1.1"},
		{"another host", b.NsHandle, fixed4, b.Own[0].String()},
		{"a pod with the usual network", usual.NsHandle, fixed4, "10.244.1.3"},
	} {
		t.Logf("%s: %s", test.name, until(t, test.from, test.to, test.seen))
	}
	answers := func(after string) {
		t.Helper()
		for to, seen := range map[string]string{fixed4: outside.Own[0].String(), fixed6: outside.Own[1].String()} {
			if took := until(t, outside.NsHandle, to, seen); took > time.Second {
				t.Errorf("%s answers %s after %s", to, took, after)
			}
		}
	}
	db = moves(t, a, b, db)
	answers("it has moved")
	until(t, usual.NsHandle, fixed4, "10.244.1.3")
	replaced(t, b, db)
	answers("its pod was replaced on the same host")
}

// moves replaces a pod by the next one of the same name on another node, which first does not know that the former one still runs.
func moves(t *testing.T, from, to *node, former container) (next container) {
	t.Helper()
	next = container{NsHandle: netnstest.New(t), name: former.name}
	to.assign(next.name, fixed4, fixed6)
	if _, err := to.add(next); err == nil || !strings.Contains(err.Error(), fixed4+" is in use by the machine with the MAC address") {
		t.Fatalf("while the previous host still answers: %v", err)
	}
	to.remove(next)
	from.configure(inventory.Underlay{Addresses: []inventory.AddressRange{{First: netip.MustParseAddr(other4), Last: netip.MustParseAddr(other4)}}})
	for range 2 { // the runtime may repeat it
		from.remove(former)
	}
	from.must(func() error {
		served, err := Uplink(from.config).Served()
		if len(served) > 0 {
			t.Errorf("the previous host still serves %v", served)
		}
		return err
	})
	if _, err := to.add(next); err != nil {
		t.Fatal(err)
	}
	echo(t, next.NsHandle)
	return next
}

// replaced replaces a pod by the next one with the same addresses, which may not start before the
// former one has ended.
func replaced(t *testing.T, on *node, former container) {
	t.Helper()
	next := container{NsHandle: netnstest.New(t), name: former.name + "-next"}
	on.assign(next.name, fixed4, fixed6)
	if _, err := on.add(next); err == nil || !strings.Contains(err.Error(), fixed4+" is used by another pod of this host") {
		t.Fatalf("while the previous pod still runs: %v", err)
	}
	on.remove(next)
	on.must(func() error {
		served, err := Uplink(on.config).Served()
		if !served[netip.MustParseAddr(fixed4)] {
			t.Error("the host no longer answers for the previous pod")
		}
		return err
	})
	on.remove(former)
	if _, err := on.add(next); err != nil {
		t.Fatal(err)
	}
	echo(t, next.NsHandle)
}

// What another program deletes is noticed and restored, and a reset leaves nothing.
func TestUplink(t *testing.T) {
	_, machines := netnstest.NewSwitch(t, "a")
	address := netip.MustParseAddr(fixed4)
	u := Uplink{Own: machines[0].Own[0], Network: inventory.Underlay{Addresses: []inventory.AddressRange{{First: address, Last: address}}}}
	err := netnstest.In(machines[0].NsHandle, func() error {
		if err := u.Release(address); err != nil {
			return fmt.Errorf("without a bridge: %w", err)
		}
		if err := netlink.LinkAdd(&netlink.Bridge{LinkAttrs: netlink.LinkAttrs{Name: templates.PodBridge}}); err != nil {
			return err
		}
		bridge, err := netlink.LinkByName(templates.PodBridge)
		if err != nil {
			return err
		}
		if err := netlink.LinkSetUp(bridge); err != nil {
			return err
		}
		for _, step := range []struct {
			do   func() error
			want string
		}{
			{func() error { return u.Serve(address) }, "map[192.0.2.100:true]"},
			{func() error { return netlink.RouteDel(route(address, bridge)) }, "map[192.0.2.100:false]"},
			{func() error { return u.Serve(address) }, "map[192.0.2.100:true]"},
			{func() error { return u.Release(address) }, "map[]"},
			{func() error { return u.Release(address) }, "map[]"},
			{func() error { return u.Serve(address) }, "map[192.0.2.100:true]"},
			{func() error { u.Network.Addresses = nil; return nil }, "map[192.0.2.100:true]"}, // removed from the inventory
			{func() error { return u.ReleaseAll() }, "map[]"},
		} {
			if err := step.do(); err != nil {
				return err
			}
			if served, err := u.Served(); err != nil || fmt.Sprint(served) != step.want {
				return fmt.Errorf("served: %v, %w; want %s", served, err, step.want)
			}
		}
		return nil
	})
	if err != nil {
		t.Error(err)
	}
}
