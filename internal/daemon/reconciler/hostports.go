// SPDX-License-Identifier: Apache-2.0

package reconciler

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/muster-project/muster/templates"
)

// attachment is a pod's connection to the pod network.
type attachment struct {
	ContainerID, IfName, NetworkName, NetNS string
	Config                                  []byte // the conflist at that time
	CNIArgs                                 [][2]string
	CapabilityArgs                          struct{ PortMappings []portMapping }
	Result                                  json.RawMessage

	path       string
	interfaces []cniInterface
	addresses  []netip.Addr
}

type portMapping struct {
	HostPort, ContainerPort int
	Protocol, HostIP        string
}

type cniInterface struct{ Name, Mac, Sandbox string }

// multusResultsDir has the results of the networks that Multus calls. The runtime's directory then has only Multus' own.
const multusResultsDir = "/var/lib/cni/multus/results"

// attachments lists the pods that are connected now. The files survive a reboot;
// the network namespaces that they name do not.
func (r *Reconciler) attachments() ([]attachment, error) {
	all, err := r.attachmentsIn(templates.CNIResultsDir)
	delegated, errDelegated := r.attachmentsIn(multusResultsDir)
	return slices.DeleteFunc(append(all, delegated...), func(a attachment) bool {
		_, err := os.Stat(r.Host.Path(a.NetNS))
		return a.NetNS == "" || err != nil
	}), errors.Join(err, errDelegated)
}

// attachmentsIn reads the files in the directories that a pattern matches.
func (r *Reconciler) attachmentsIn(dirs string) ([]attachment, error) {
	paths, err := filepath.Glob(r.Host.Path(dirs) + "/" + templates.PodNetwork + "-*")
	if err != nil {
		return nil, err
	}
	var all []attachment
	var errs []error
	for _, path := range paths {
		a, err := readAttachment(path)
		if errors.Is(err, fs.ErrNotExist) {
			continue // the pod has just ended
		}
		if err != nil {
			errs = append(errs, fmt.Errorf("%s: %w", path, err))
			continue
		}
		all = append(all, a)
	}
	return all, errors.Join(errs...)
}

func readAttachment(path string) (attachment, error) {
	a := attachment{path: path}
	data, err := os.ReadFile(path)
	if err != nil {
		return a, err
	}
	if err := json.Unmarshal(data, &a); err != nil {
		return a, err
	}
	var result struct {
		Interfaces []cniInterface
		IPs        []struct{ Address netip.Prefix }
	}
	if err := json.Unmarshal(a.Result, &result); err != nil {
		return a, fmt.Errorf("its result: %w", err)
	}
	a.interfaces = result.Interfaces
	for _, ip := range result.IPs {
		a.addresses = append(a.addresses, ip.Address.Addr())
	}
	return a, nil
}

// hostLink returns the host's end of the pod's link.
func (a attachment) hostLink() string {
	for _, i := range a.interfaces {
		if i.Sandbox == "" && i.Name != templates.PodBridge {
			return i.Name
		}
	}
	return ""
}

func (a attachment) mac(name string) string {
	for _, i := range a.interfaces {
		if i.Sandbox == "" && i.Name == name {
			return i.Mac
		}
	}
	return ""
}

// hostPorts repairs the rules of the plugin portmap by running it again.
func (r *Reconciler) hostPorts(ctx context.Context) ([]string, error) {
	pods, podsErr := r.attachments()
	have, err := r.Kernel.HostPortRules()
	if err != nil {
		return nil, err
	}
	repaired, err := each(pods, func(a attachment) (string, error) {
		if a.complete(have) {
			return "", nil
		}
		// The rules that are left would otherwise be duplicated.
		err := r.portmap(ctx, "DEL", a)
		if err == nil {
			err = r.portmap(ctx, "ADD", a)
		}
		if _, gone := os.Stat(a.path); err == nil && errors.Is(gone, fs.ErrNotExist) {
			return "", r.portmap(ctx, "DEL", a) // the pod ended meanwhile
		}
		return done(err, "create the host ports of %s", a.name())
	})
	if slices.ContainsFunc(pods, func(a attachment) bool { return len(a.CapabilityArgs.PortMappings) > 0 }) {
		// The plugin sets a parameter of the bridge so that connections to
		// 127.0.0.1 reach the pods. A new bridge does not have it.
		local, localErr := each([]setting{{path: "net/ipv4/conf/" + templates.PodBridge + "/route_localnet", value: "1", optional: true}}, r.set)
		repaired, err = append(repaired, local...), errors.Join(err, localErr)
	}
	return repaired, errors.Join(err, r.removeOrphans(ctx, have), podsErr)
}

// complete reports whether the kernel has all rules for the pod's host ports
// (plugins/meta/portmap/portmap_nftables.go, forwardPorts).
func (a attachment) complete(have []HostPortRule) bool {
	ports := a.CapabilityArgs.PortMappings
	if len(ports) == 0 {
		return true
	}
	count := func(v6 bool, chain, container string) (n int) {
		for _, h := range have {
			if h == (HostPortRule{v6, chain, container}) {
				n++
			}
		}
		return n
	}
	for _, address := range a.addresses {
		v6 := address.Is6()
		own := 0
		for _, p := range ports {
			if host, err := netip.ParseAddr(p.HostIP); err != nil || host.Is6() == v6 {
				own++
			}
		}
		back := 2 // from the pod itself, and from 127.0.0.1
		if v6 {
			back = 1
		}
		if count(v6, "prerouting", "") < 1 || count(v6, "output", "") < 1 || count(v6, "hostports_all", "") < 2 ||
			count(v6, "hostports", a.ContainerID) < own || count(v6, "masquerading", a.ContainerID) < back {
			return false
		}
	}
	return true
}

// name returns the pod's name, as the runtime passes it to plugins.
func (a attachment) name() string {
	if name := a.arg("NAME"); name != "" {
		return a.arg("NAMESPACE") + "/" + name
	}
	return a.ContainerID
}

// arg returns what the runtime passes about the pod.
func (a attachment) arg(key string) string {
	for _, arg := range a.CNIArgs {
		if arg[0] == "K8S_POD_"+key {
			return arg[1]
		}
	}
	return ""
}

// portmap runs the plugin as the runtime does (libcni, buildOneConfig).
func (r *Reconciler) portmap(ctx context.Context, command string, a attachment) error {
	var list struct {
		CNIVersion string
		Plugins    []map[string]any
	}
	if err := json.Unmarshal(a.Config, &list); err != nil {
		return fmt.Errorf("%s: its configuration: %w", a.path, err)
	}
	i := slices.IndexFunc(list.Plugins, func(p map[string]any) bool { return p["type"] == "portmap" })
	if i < 0 {
		return nil
	}
	conf := list.Plugins[i]
	conf["cniVersion"], conf["name"] = list.CNIVersion, a.NetworkName
	conf["runtimeConfig"] = map[string]any{"portMappings": a.CapabilityArgs.PortMappings}
	conf["prevResult"] = a.Result
	stdin, err := json.Marshal(conf)
	if err != nil {
		return err
	}
	_, err = r.Host.Exec.Run(ctx, bytes.NewReader(stdin), "/usr/bin/env",
		"CNI_COMMAND="+command, "CNI_CONTAINERID="+a.ContainerID, "CNI_NETNS="+a.NetNS, "CNI_IFNAME="+a.IfName,
		"CNI_PATH="+templates.CNIBinDir, templates.CNIBinDir+"/portmap")
	return err
}

// removeOrphans deletes the rules of pods that do not exist: they would send a
// host port's connections to the next pod with the same address. The runtime
// creates the rules before the file that explains them, so only rules that stay
// without one are deleted.
func (r *Reconciler) removeOrphans(ctx context.Context, have []HostPortRule) error {
	orphans := map[string]time.Time{}
	var errs []error
	for _, rule := range have {
		if _, seen := orphans[rule.Container]; seen || rule.Container == "" {
			continue
		}
		files, err := filepath.Glob(r.Host.Path(templates.CNIResultsDir) + "/*-" + rule.Container + "-*")
		if err != nil || len(files) > 0 {
			continue
		}
		since, known := r.orphans[rule.Container]
		if !known {
			since = r.Host.Now()
		}
		orphans[rule.Container] = since
		if r.Host.Now().Sub(since) >= orphanAge {
			errs = append(errs, r.removeRules(ctx, rule.Container))
		}
	}
	r.orphans = orphans
	return errors.Join(errs...)
}

// orphanAge is longer than any runtime takes between a pod's rules and its file.
const orphanAge = time.Minute

func (r *Reconciler) removeRules(ctx context.Context, container string) error {
	conf, err := templates.CNIConflist{Subnets: r.Config.Networks}.Render()
	if err != nil {
		return err
	}
	a := attachment{
		ContainerID: container, IfName: "eth0", NetworkName: templates.PodNetwork, Config: conf,
		Result: json.RawMessage(`{"cniVersion": "1.0.0"}`), path: "the rules of " + container,
	}
	// The plugin ignores a container without ports; which ones does not matter.
	a.CapabilityArgs.PortMappings = []portMapping{{HostPort: 1, ContainerPort: 1, Protocol: "tcp"}}
	return r.portmap(ctx, "DEL", a)
}
