// SPDX-License-Identifier: Apache-2.0

package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"
	stats "k8s.io/kubelet/pkg/apis/stats/v1alpha1"

	"github.com/muster-project/muster/e2e/bench/labcluster"
	"github.com/muster-project/muster/internal/catalogue"
	"github.com/muster-project/muster/internal/lab"
	"github.com/muster-project/muster/internal/poll"
)

func measure(ctx context.Context, o options, progress io.Writer) (all []result, err error) {
	c, err := labcluster.Up(ctx, lab.Spec{Name: o.lab, Machines: lab.Standard(1, 1, 0, 3072)}, progress, "--addons", "all")
	defer func() { err = errors.Join(err, c.Down(ctx)) }()
	if err != nil {
		return nil, err
	}
	if _, err := c.Timed(ctx, "init"); err != nil {
		return nil, err
	}
	client, err := c.Client()
	if err != nil {
		return nil, err
	}
	all, pods, err := enableAll(ctx, c, client)
	if err != nil {
		return nil, err
	}
	c.Logf("waiting for %s", o.settle)
	if !poll.Sleep(ctx, o.settle) {
		return nil, context.Cause(ctx)
	}
	used, err := workingSets(ctx, client, "cp-1", "w-1")
	if err != nil {
		return nil, err
	}
	for i, r := range all {
		if all[i].containers, err = containers(pods[r.addon], used); err != nil {
			return nil, fmt.Errorf("%s: %w", r.addon, err)
		}
	}
	return all, nil
}

// enableAll switches on one add-on after another, and returns their times, and their pods by their names.
func enableAll(ctx context.Context, c *labcluster.Cluster, client *kubernetes.Clientset) (all []result, pods map[string][]corev1.Pod, err error) {
	seen := map[types.UID]bool{}
	if _, err := newPods(ctx, client, seen); err != nil {
		return nil, nil, err
	}
	pods = map[string][]corev1.Pod{}
	var names []string
	var entries string
	for _, a := range catalogue.All() {
		if a.Entry == "" {
			names = append(names, a.Name)
		} else {
			entries += strings.ReplaceAll(a.Entry, "10.0.0.", "10.77.0.") + "\n"
		}
		if err := c.Configure(entries+"addons: ["+strings.Join(names, ", ")+"]", ""); err != nil {
			return nil, nil, err
		}
		r := result{addon: a.Name}
		if r.apply, err = c.Timed(ctx, "apply"); err != nil {
			return nil, nil, err
		}
		started, err := newPods(ctx, client, seen)
		if err != nil {
			return nil, nil, err
		}
		for _, p := range started {
			// An add-on may restart the pods of an earlier one, whose settings depend on it.
			owner := ownerOf(pods, p, a.Name)
			pods[owner] = append(pods[owner], p)
			if owner == a.Name {
				r.ready = max(r.ready, readyAfter(p))
			}
		}
		all = append(all, r)
	}
	return all, pods, nil
}

// newPods returns the pods of workloads that are not in seen, and adds them.
func newPods(ctx context.Context, client *kubernetes.Clientset, seen map[types.UID]bool) ([]corev1.Pod, error) {
	list, err := client.CoreV1().Pods("").List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, err
	}
	return slices.DeleteFunc(list.Items, func(p corev1.Pod) bool {
		known := seen[p.UID]
		seen[p.UID] = true
		return known || len(p.OwnerReferences) == 0
	}), nil
}

// ownerOf returns the add-on that has a pod of the same workload, or else the current one.
func ownerOf(pods map[string][]corev1.Pod, p corev1.Pod, current string) string {
	for addon, has := range pods {
		if slices.ContainsFunc(has, func(other corev1.Pod) bool { return workload(other) == workload(p) }) {
			return addon
		}
	}
	return current
}

// workload returns the name of the Deployment or DaemonSet of a pod.
func workload(p corev1.Pod) string {
	return strings.TrimSuffix(p.OwnerReferences[0].Name, "-"+p.Labels["pod-template-hash"])
}

func readyAfter(p corev1.Pod) time.Duration {
	for _, c := range p.Status.Conditions {
		if c.Type == corev1.PodReady {
			return c.LastTransitionTime.Sub(p.CreationTimestamp.Time)
		}
	}
	return 0
}

// workingSets returns the memory of containers in bytes, by POD/CONTAINER.
func workingSets(ctx context.Context, client *kubernetes.Clientset, nodes ...string) (map[string]int64, error) {
	used := map[string]int64{}
	for _, node := range nodes {
		body, err := client.CoreV1().RESTClient().Get().AbsPath("/api/v1/nodes", node, "proxy/stats/summary").DoRaw(ctx)
		var summary stats.Summary
		if err := errors.Join(err, json.Unmarshal(body, &summary)); err != nil {
			return nil, fmt.Errorf("read the statistics of %s: %w", node, err)
		}
		for _, p := range summary.Pods {
			for _, c := range p.Containers {
				if c.Memory != nil && c.Memory.WorkingSetBytes != nil {
					used[p.PodRef.Name+"/"+c.Name] = int64(*c.Memory.WorkingSetBytes)
				}
			}
		}
	}
	return used, nil
}

// containers returns those of the pods by their names, or an error if one runs in none of them.
func containers(pods []corev1.Pod, used map[string]int64) ([]container, error) {
	byName := map[string]container{}
	for _, p := range pods {
		for _, c := range p.Spec.Containers {
			name := workload(p) + "/" + c.Name
			byName[name] = container{name, max(byName[name].workingSet, used[p.Name+"/"+c.Name]), c.Resources.Requests.Memory().Value(), c.Resources.Limits.Memory().Value()}
		}
	}
	all := slices.SortedFunc(maps.Values(byName), func(a, b container) int { return cmp.Compare(a.name, b.name) })
	if i := slices.IndexFunc(all, func(c container) bool { return c.workingSet == 0 }); i >= 0 {
		return nil, fmt.Errorf("the container %s does not run", all[i].name)
	}
	return all, nil
}
