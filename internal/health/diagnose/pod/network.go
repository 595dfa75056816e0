// SPDX-License-Identifier: Apache-2.0

package pod

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"

	"github.com/containernetworking/cni/libcni"
	types "github.com/containernetworking/cni/pkg/types/100"
	"golang.org/x/sys/unix"

	"github.com/muster-project/muster/internal/daemon/underlay"
	"github.com/muster-project/muster/internal/health/diagnose/connectivity"
	"github.com/muster-project/muster/internal/health/diagnose/cri"
)

// network is a namespace's connection to the pod network, created with the
// runtime's plugins and configuration.
type network struct {
	dir    string   // stored configuration, in case another process has to remove the network
	lock   *os.File // held while its process runs
	config config
}

// config has what is needed to remove a network.
type config struct {
	ID, Interface, Source string
	PluginDirs            []string
	Reserved              connectivity.Reservation `json:",omitempty"`
}

const configFile = "network.json"

// foreignPlugin returns the CNI plugin that connects pods, unless it is known to connect one that the
// API does not have. Calico's refuses such a pod, and Cilium's drops its packets.
func foreignPlugin(conf cri.CNI) string {
	for _, one := range conf.Networks {
		list, err := libcni.ConfListFromBytes([]byte(one.Config.Source))
		if err != nil || one.IFName == "lo" || len(list.Plugins) == 0 {
			continue // join reports the error
		}
		if first := list.Plugins[0].Network.Type; !slices.Contains([]string{"bridge", "flannel", "ipvlan", "macvlan", "ptp"}, first) {
			return first
		}
	}
	return ""
}

// join connects a namespace to the pod network. It stores the configuration
// before, because a killed process leaves an address allocated, which the next
// one releases.
func join(ctx context.Context, dir string, c config, ns *namespace, conf cri.CNI) (*network, []netip.Addr, error) {
	c.PluginDirs = conf.PluginDirs
	n := &network{dir: filepath.Join(dir, c.ID), config: c}
	for _, one := range conf.Networks {
		if one.IFName != "lo" {
			n.config.Interface, n.config.Source = one.IFName, one.Config.Source
		}
	}
	if err := n.note(); err != nil {
		return nil, nil, errors.Join(err, n.forget())
	}
	list, err := libcni.ConfListFromBytes([]byte(n.config.Source))
	if err != nil {
		return nil, nil, errors.Join(err, n.forget())
	}
	added, err := n.plugins().AddNetworkList(ctx, list, n.runtime(ns.path()))
	if err != nil {
		return nil, nil, errors.Join(err, n.leave(context.WithoutCancel(ctx), ns.path()))
	}
	result, err := types.GetResult(added)
	if err != nil {
		return n, nil, err
	}
	var addresses []netip.Addr
	for _, ip := range result.IPs {
		if a, ok := netip.AddrFromSlice(ip.Address.IP); ok {
			addresses = append(addresses, a.Unmap())
		}
	}
	return n, addresses, nil
}

func (n *network) plugins() *libcni.CNIConfig {
	return libcni.NewCNIConfigWithCacheDir(n.config.PluginDirs, n.dir, nil)
}

func (n *network) runtime(path string) *libcni.RuntimeConf {
	conf := &libcni.RuntimeConf{ContainerID: n.config.ID, NetNS: path, IfName: n.config.Interface}
	if n.config.Reserved != "" {
		conf.Args, conf.CapabilityArgs = underlay.TestPod(string(n.config.Reserved))
	}
	return conf
}

// note stores the configuration and locks it.
func (n *network) note() error {
	if err := os.MkdirAll(n.dir, 0o700); err != nil {
		return err
	}
	data, err := json.Marshal(n.config)
	if err != nil {
		return err
	}
	if n.lock, err = os.OpenFile(filepath.Join(n.dir, configFile), os.O_RDWR|os.O_CREATE, 0o600); err != nil {
		return err
	}
	if err := unix.Flock(int(n.lock.Fd()), unix.LOCK_EX|unix.LOCK_NB); err != nil {
		return fmt.Errorf("lock %s: %w", n.lock.Name(), err)
	}
	_, err = n.lock.Write(data)
	return err
}

func (n *network) forget() error {
	err := os.RemoveAll(n.dir)
	if n.lock != nil {
		err = errors.Join(err, n.lock.Close())
	}
	return err
}

// leave removes the network; path is empty if the namespace no longer exists.
func (n *network) leave(ctx context.Context, path string) error {
	list, err := libcni.ConfListFromBytes([]byte(n.config.Source))
	if err != nil {
		return errors.Join(err, n.forget())
	}
	if err := n.plugins().DelNetworkList(ctx, list, n.runtime(path)); err != nil {
		return err // the configuration stays, for the next attempt
	}
	return n.forget()
}

// sweep removes networks that killed processes left.
func sweep(ctx context.Context, dir string) error {
	notes, err := filepath.Glob(filepath.Join(dir, "*", configFile))
	errs := []error{err}
	for _, path := range notes {
		errs = append(errs, sweepOne(ctx, path))
	}
	return errors.Join(errs...)
}

func sweepOne(ctx context.Context, path string) error {
	f, err := os.Open(path)
	if errors.Is(err, os.ErrNotExist) {
		return nil // its process has just removed it
	}
	if err != nil {
		return err
	}
	n := &network{dir: filepath.Dir(path), lock: f}
	if unix.Flock(int(f.Fd()), unix.LOCK_EX|unix.LOCK_NB) != nil {
		return f.Close() // its process runs
	}
	if err := json.NewDecoder(f).Decode(&n.config); err != nil {
		return n.forget() // killed before it did anything
	}
	return n.leave(ctx, "")
}
