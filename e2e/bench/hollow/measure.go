// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"

	"github.com/muster-project/muster/e2e/bench/labcluster"
	"github.com/muster-project/muster/internal/lab"
	"github.com/muster-project/muster/internal/poll"
)

const (
	plane     = "cp-1"
	namespace = "default"
	// planned is the size whose settings the cluster has, so that each node causes the load that it would there.
	planned = 1000
	// Pods are evicted so long after their node was found silent: most as by default, and one of each node much earlier.
	defaultTimeout = 5 * time.Minute
	shortTimeout   = 15 * time.Second
	// The Deployments of these pods.
	ordinary, early = "ordinary", "early"
	// settleTimeout is how long nodes and pods may take to be ready.
	settleTimeout = 4 * time.Minute
	// carried is how busy the control plane or the computer may be without a failure.
	carried = 0.8
)

// bench is a lab with one control plane, and the racks.
type bench struct {
	*labcluster.Cluster
	options options
	dir     string // of the program and the files of the racks
	api     *kubernetes.Clientset
	ca      authority
	racks   []*rack
}

// point is a cluster in which nothing happens.
type point struct {
	nodes int
	sample
}

// withCluster calls use with a new control plane.
func withCluster(ctx context.Context, o options, progress io.Writer, use func(*bench) error) (err error) {
	b := &bench{options: o}
	if b.dir, err = os.MkdirTemp("", "hollow"); err != nil {
		return err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(b.dir)) }()
	if err := buildRack(ctx, filepath.Join(b.dir, "rack")); err != nil {
		return err
	}
	b.Cluster, err = labcluster.Up(ctx, lab.Spec{Name: o.lab, Machines: []lab.Machine{{Name: plane, Roles: []string{"control-plane", "etcd"}, MemoryMiB: 6144}}}, progress)
	defer func() {
		for _, rack := range b.racks {
			rack.kill()
		}
		err = errors.Join(err, b.Down(ctx))
	}()
	if err != nil {
		return err
	}
	if err := b.install(ctx); err != nil {
		return err
	}
	return use(b)
}

// install creates the cluster, Deployments without pods, and the objects that probes write.
func (b *bench) install(ctx context.Context) (err error) {
	// One replica of CoreDNS runs on the control plane, and the others wait for hollow nodes.
	if err := b.Configure(fmt.Sprintf("size: %d\nkubelet: {maxPods: 1}", planned), ""); err != nil {
		return err
	}
	if _, err := b.Timed(ctx, "init"); err != nil {
		return err
	}
	if b.api, err = b.Client(); err != nil {
		return err
	}
	seconds := int64(shortTimeout / time.Second)
	err = errors.Join(b.deploy(ctx, ordinary), b.deploy(ctx, early,
		corev1.Toleration{Key: corev1.TaintNodeNotReady, Operator: corev1.TolerationOpExists, Effect: corev1.TaintEffectNoExecute, TolerationSeconds: &seconds},
		corev1.Toleration{Key: corev1.TaintNodeUnreachable, Operator: corev1.TolerationOpExists, Effect: corev1.TaintEffectNoExecute, TolerationSeconds: &seconds}))
	for n := 0; n < probeObjects && err == nil; n++ {
		_, err = b.api.CoreV1().ConfigMaps(namespace).Create(ctx, &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: probeName(n)}}, metav1.CreateOptions{})
	}
	return errors.Join(err, b.readAuthority(ctx))
}

func (b *bench) deploy(ctx context.Context, name string, tolerations ...corev1.Toleration) error {
	labels := map[string]string{"app": name}
	_, err := b.api.AppsV1().Deployments(namespace).Create(ctx, &appsv1.Deployment{ObjectMeta: metav1.ObjectMeta{Name: name}, Spec: appsv1.DeploymentSpec{
		Replicas: new(int32), Selector: &metav1.LabelSelector{MatchLabels: labels},
		Template: corev1.PodTemplateSpec{
			ObjectMeta: metav1.ObjectMeta{Labels: labels},
			Spec:       corev1.PodSpec{Containers: []corev1.Container{{Name: "main", Image: "hollow:1"}}, Tolerations: tolerations},
		},
	}}, metav1.CreateOptions{})
	return err
}

func (b *bench) nodes() int { return len(b.racks) * b.options.rack }

// curve measures with more and more racks.
func (b *bench) curve(ctx context.Context) ([]point, error) {
	var curve []point
	for racks := 1; racks > len(b.racks); racks = next(curve, b.options) {
		if err := b.grow(ctx, racks); err != nil {
			return nil, err
		}
		s, err := b.during(ctx, func() error { return b.wait(ctx, b.options.window) })
		if err != nil {
			return nil, err
		}
		curve = append(curve, point{b.nodes(), s})
		b.Logf("%d nodes: %s", b.nodes(), s)
	}
	return curve, nil
}

// next returns the number of racks after the last point: up to twice as many, as long as the CPUs are likely to carry
// them. One of at least two can be lost.
func next(curve []point, o options) int {
	last := curve[len(curve)-1]
	if len(curve) == 1 {
		return 2
	}
	nodes := min(2*last.nodes, o.most)
	busy := func(p point) float64 { return max(p.plane, p.computer) }
	for nodes > last.nodes && max(extrapolate(curve, nodes, busy), busy(last)) > carried {
		nodes -= o.rack
	}
	if 4*nodes < 5*last.nodes { // not worth another minute
		nodes = last.nodes
	}
	return nodes / o.rack
}

func (b *bench) grow(ctx context.Context, racks int) error {
	for len(b.racks) < racks {
		if err := b.addRack(ctx); err != nil {
			return err
		}
	}
	if err := b.awaitNodes(ctx); err != nil {
		return err
	}
	for name, each := range map[string]int{ordinary: b.options.pods - 1, early: 1} {
		replicas := fmt.Appendf(nil, `{"spec":{"replicas":%d}}`, b.nodes()*each)
		if _, err := b.api.AppsV1().Deployments(namespace).Patch(ctx, name, types.MergePatchType, replicas, metav1.PatchOptions{}); err != nil {
			return err
		}
	}
	return b.awaitPods(ctx)
}

// awaitNodes waits until all hollow nodes are ready and have no taints.
func (b *bench) awaitNodes(ctx context.Context) error {
	return b.await(ctx, func() error {
		nodes, err := b.api.CoreV1().Nodes().List(ctx, metav1.ListOptions{})
		if err != nil {
			return err
		}
		ready := 0
		for _, n := range nodes.Items {
			if n.Name != plane && readiness(n).Status == corev1.ConditionTrue && len(n.Spec.Taints) == 0 {
				ready++
			}
		}
		if ready < b.nodes() {
			return fmt.Errorf("%d of %d nodes are ready", ready, b.nodes())
		}
		return nil
	})
}

func readiness(n corev1.Node) corev1.NodeCondition {
	for _, c := range n.Status.Conditions {
		if c.Type == corev1.NodeReady {
			return c
		}
	}
	return corev1.NodeCondition{}
}

func (b *bench) awaitPods(ctx context.Context) error {
	return b.await(ctx, func() error {
		all, err := b.api.AppsV1().Deployments(namespace).List(ctx, metav1.ListOptions{})
		if err != nil {
			return err
		}
		for _, d := range all.Items {
			if d.Status.ReadyReplicas < *d.Spec.Replicas {
				return fmt.Errorf("%d of %d pods of %s are ready", d.Status.ReadyReplicas, *d.Spec.Replicas, d.Name)
			}
		}
		return nil
	})
}

// await repeats a check until it passes. After settleTimeout it returns a *poll.TimeoutError.
func (b *bench) await(ctx context.Context, check func() error) error {
	return poll.Within(ctx, settleTimeout, func(string) {}, func(context.Context) (string, error) {
		if problem := check(); problem != nil {
			return problem.Error(), b.crashed()
		}
		return "", nil
	})
}

// wait returns after some time, with an error if a rack has ended meanwhile.
func (b *bench) wait(ctx context.Context, d time.Duration) error {
	if !poll.Sleep(ctx, d) {
		return context.Cause(ctx)
	}
	return b.crashed()
}
