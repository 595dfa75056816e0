// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"time"

	"github.com/fsnotify/fsnotify"
	v1 "k8s.io/api/core/v1"
	"k8s.io/client-go/tools/cache"
	"k8s.io/klog/v2"
)

// results are the files with which the container runtime remembers what CNI plugins have done
// (libcni/api.go, cachedInfo). It writes them before it starts a pod's first container.
type results struct {
	dir string
	// netns has the network namespaces that exist. The files survive a reboot, and the pods' addresses
	// do not.
	netns string
}

type result struct {
	IfName  string
	NetNS   string
	CNIArgs [][2]string
	Result  struct {
		IPs []struct{ Address netip.Prefix }
	}
}

// read passes the current addresses of this node's pods on.
func (r results) read(to *pods) error {
	files, err := os.ReadDir(r.dir)
	if err != nil {
		return fmt.Errorf("read the addresses of this node's pods: %w", err)
	}
	assigned := map[cache.ObjectName][]v1.PodIP{}
	for _, f := range files {
		one, err := r.file(f.Name())
		if err != nil { // it is being written, and read again then
			klog.V(1).Infof("%s/%s: %v", r.dir, f.Name(), err)
			continue
		}
		pod := one.pod()
		for _, ip := range one.Result.IPs {
			assigned[pod] = append(assigned[pod], v1.PodIP{IP: ip.Address.Addr().String()})
		}
	}
	to.assign(assigned)
	return nil
}

// file returns a result without addresses if it does not belong to the network interface of a pod
// that runs.
func (r results) file(name string) (result, error) {
	var one result
	data, err := os.ReadFile(filepath.Join(r.dir, name))
	if errors.Is(err, fs.ErrNotExist) {
		return one, nil
	}
	if err != nil {
		return one, err
	}
	if err := json.Unmarshal(data, &one); err != nil {
		return one, err
	}
	_, err = os.Stat(filepath.Join(r.netns, filepath.Base(one.NetNS)))
	if errors.Is(err, fs.ErrNotExist) || one.IfName != "eth0" { // the name that containerd gives to the first one
		return result{}, nil
	}
	return one, err
}

func (r result) pod() cache.ObjectName {
	var pod cache.ObjectName
	for _, arg := range r.CNIArgs {
		switch arg[0] {
		case "K8S_POD_NAMESPACE":
			pod.Namespace = arg[1]
		case "K8S_POD_NAME":
			pod.Name = arg[1]
		}
	}
	return pod
}

// missed is how long an address can be unknown if the kernel has dropped the event.
const missed = 10 * time.Second

// follow reads the files again whenever one changes.
func (r results) follow(ctx context.Context, to *pods) error {
	events, err := fsnotify.NewWatcher()
	if err != nil {
		return err
	}
	defer events.Close()
	if err := events.Add(r.dir); err != nil {
		return fmt.Errorf("watch %s: %w", r.dir, err)
	}
	for {
		if err := r.read(to); err != nil {
			return err
		}
		select {
		case <-ctx.Done():
			return nil
		case <-events.Events:
		case err := <-events.Errors:
			klog.Infof("watch %s: %v", r.dir, err)
		case <-time.After(missed):
		}
	}
}
