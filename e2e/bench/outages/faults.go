// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"fmt"
	"slices"
	"time"

	corev1 "k8s.io/api/core/v1"

	"github.com/muster-project/muster/e2e/bench/labcluster"
)

type action func(context.Context, *labcluster.Side) error

// fault is a row of the table.
type fault struct {
	name        string
	begin, undo action
	// length is the time after which the fault is undone. Without one, the cluster has to cope by itself, within limit.
	length, limit time.Duration
	check         action        // fails until the cluster has healed
	calm          time.Duration // for which check has to pass
}

// Indexes of labcluster.Side.Nodes. The client runs on the first worker.
const (
	controlPlane = 0
	lastWorker   = 2
)

func faults() []fault {
	return []fault{
		partition("control plane cut off for 25 s", 25*time.Second),
		partition("control plane cut off for 2 min", 2*time.Minute),
		transient("etcd stalled for 25 s", 25*time.Second, signal(controlPlane, "STOP", "etcd|muster-etcd"), signal(controlPlane, "CONT", "etcd|muster-etcd")),
		frozen("kubelet frozen", lastWorker, "kubelet", 2*time.Minute),
		frozen("containerd frozen", lastWorker, "containerd", 2*time.Minute),
		frozen("API server frozen", controlPlane, "kube-apiserver", 4*time.Minute),
		{
			name:  "worker dead",
			begin: func(ctx context.Context, s *labcluster.Side) error { return s.Lab.Kill(ctx, s.Nodes[lastWorker]) },
			undo:  func(ctx context.Context, s *labcluster.Side) error { return s.Lab.Start(ctx, s.Nodes[lastWorker]) },
			limit: 2 * time.Minute, check: leftItsServices, calm: 5 * time.Second,
		},
	}
}

func works(ctx context.Context, s *labcluster.Side) error { return s.Check(ctx) }

// transient watches for long after the fault, because muster's control plane holds back its verdict on nodes for 35 seconds.
func transient(name string, length time.Duration, begin, undo action) fault {
	return fault{name: name, begin: begin, undo: undo, length: length, limit: 3 * time.Minute, check: works, calm: 40 * time.Second}
}

func partition(name string, length time.Duration) fault {
	return transient(name, length,
		func(ctx context.Context, s *labcluster.Side) error { return s.Lab.Cut(ctx, s.Nodes[controlPlane]) },
		func(ctx context.Context, s *labcluster.Side) error { return s.Lab.Mend(ctx, s.Nodes[controlPlane]) })
}

func frozen(name string, node int, program string, limit time.Duration) fault {
	return fault{name: name, begin: signal(node, "STOP", program), undo: signal(node, "CONT", program), limit: limit, check: works, calm: 10 * time.Second}
}

func signal(node int, name, program string) action {
	return func(ctx context.Context, s *labcluster.Side) error {
		_, err := s.Lab.Run(ctx, s.Nodes[node], fmt.Sprintf("pkill -%s -x '%s'", name, program))
		return err
	}
}

func leftItsServices(ctx context.Context, s *labcluster.Side) error {
	pods, err := s.Pods(ctx)
	if err != nil {
		return err
	}
	if slices.ContainsFunc(pods, func(p corev1.Pod) bool {
		return p.Spec.NodeName == s.Nodes[lastWorker] && (labcluster.IsServer(p) || labcluster.IsDNS(p)) && labcluster.IsReady(p)
	}) {
		return fmt.Errorf("%s still has ready pods", s.Nodes[lastWorker])
	}
	return nil
}
