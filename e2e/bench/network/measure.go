// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/cenkalti/backoff/v5"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/muster-project/muster/e2e/bench/labcluster"
	"github.com/muster-project/muster/internal/health/inspect"
	"github.com/muster-project/muster/internal/lab"
)

// network is a pod network, with its line in the inventory and the MTU of its pods.
type network struct {
	name, line string
	mtu        int
}

const underlay = "underlay"

func networks() []network {
	return []network{
		{"vxlan", "network: {encapsulation: always}", 1450},
		{"direct", "", 1450},
		{"wireguard", "network: {backend: wireguard}", 1420},
		{"host-gw", "network: {backend: host-gw}", 1500},
		{underlay, "network: {cni: underlay, underlay: {addresses: [10.77.0.100-10.77.0.119]}}", 1500},
	}
}

func position(name string) int {
	return slices.IndexFunc(networks(), func(n network) bool { return n.name == name })
}

// measure installs a cluster with a number of Services, and changes it to each network in turn.
func measure(ctx context.Context, o options, services int, progress io.Writer) (all []result, err error) {
	machines := lab.Standard(1, 2, 0, 1536)
	machines[0].MemoryMiB = 3072
	c, err := labcluster.Up(ctx, lab.Spec{Name: o.lab, Machines: machines}, progress)
	defer func() { err = errors.Join(err, c.Down(ctx)) }()
	if err != nil {
		return nil, err
	}
	if _, err := c.Timed(ctx, "init"); err != nil {
		return nil, err
	}
	if err := createServices(ctx, c, services); err != nil {
		return nil, fmt.Errorf("create Services: %w", err)
	}
	if err := await(ctx, func() error { return onWorkers(ctx, c, proxied(services)) }); err != nil {
		return nil, fmt.Errorf("wait until the nodes have the Services: %w", err)
	}
	c.Logf("the nodes have %d Services", services)
	for _, n := range networks() {
		r := result{network: n.name, services: services}
		if err := change(ctx, c, n, services); err != nil {
			return nil, fmt.Errorf("change to %s: %w", n.name, err)
		}
		for range o.rounds {
			out, err := c.Muster(ctx, "bench", "network", "--time", o.each.String(), "-o", "json", fmt.Sprint("--underlay=", n.name == underlay))
			var b inspect.Bench
			if err := errors.Join(err, json.Unmarshal(out, &b)); err != nil {
				return nil, fmt.Errorf("measure %s: %w\n%s", n.name, err, out)
			}
			c.Logf("%s, %d Services: %+v", n.name, services, b.Paths[1])
			r.rounds = append(r.rounds, b)
		}
		all = append(all, r)
	}
	return all, nil
}

// change applies a network, and replaces the pods of CoreDNS, whose MTU would limit that of their hosts.
func change(ctx context.Context, c *labcluster.Cluster, n network, services int) error {
	if err := c.Configure(n.line, ""); err != nil {
		return err
	}
	if _, err := c.Timed(ctx, "apply"); err != nil {
		return err
	}
	client, err := c.Client()
	if err != nil {
		return err
	}
	dns := metav1.ListOptions{LabelSelector: "k8s-app=kube-dns"}
	if err := client.CoreV1().Pods("kube-system").DeleteCollection(ctx, metav1.DeleteOptions{}, dns); err != nil {
		return err
	}
	settled := fmt.Sprintf("%s && ! ip -o link show type veth | grep -v 'mtu %d '", proxied(services), n.mtu)
	return await(ctx, func() error {
		if err := onWorkers(ctx, c, settled); err != nil {
			return err
		}
		pods, err := client.CoreV1().Pods("kube-system").List(ctx, dns)
		if err == nil && (len(pods.Items) < 2 || slices.ContainsFunc(pods.Items, unready)) {
			err = errors.New("CoreDNS is not ready")
		}
		return err
	})
}

// proxied returns a shell command that succeeds if IPVS has a number of virtual servers.
func proxied(services int) string {
	return fmt.Sprintf("test $(grep -c ^TCP /proc/net/ip_vs) -ge %d", services)
}

func onWorkers(ctx context.Context, c *labcluster.Cluster, command string) error {
	for _, worker := range []string{"w-1", "w-2"} {
		if _, err := c.Lab.Run(ctx, worker, command); err != nil {
			return err
		}
	}
	return nil
}

// await repeats a check until it succeeds, for ten minutes at most.
func await(ctx context.Context, check func() error) error {
	_, err := backoff.Retry(ctx, func() (struct{}, error) { return struct{}{}, check() },
		backoff.WithBackOff(backoff.NewConstantBackOff(3*time.Second)), backoff.WithMaxElapsedTime(10*time.Minute))
	return err
}

func unready(p corev1.Pod) bool {
	return p.DeletionTimestamp != nil || len(p.Status.ContainerStatuses) == 0 || !p.Status.ContainerStatuses[0].Ready
}
