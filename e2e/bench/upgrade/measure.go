// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"errors"
	"io"
	"time"

	"github.com/muster-project/muster/e2e/bench/labcluster"
	"github.com/muster-project/muster/e2e/kubeadm"
	"github.com/muster-project/muster/internal/bundle"
	"github.com/muster-project/muster/internal/kube/kubernetes"
	"github.com/muster-project/muster/internal/lab"
)

var nodes = []string{"cp-1", "w-1", "w-2"}

// bench has one time of each kind for each round.
type bench struct {
	lab, from, to         string
	progress              io.Writer
	muster, peer, copying []time.Duration
}

func newBench(name string, progress io.Writer) *bench {
	releases := kubernetes.Releases()
	return &bench{lab: name, from: releases[1].Version, to: releases[0].Version, progress: progress}
}

// site is a lab without a cluster.
type site struct {
	*labcluster.Cluster
	former, newest *bundle.Bundle
}

func (b *bench) round(ctx context.Context) error {
	if err := b.inLab(ctx, b.withMuster); err != nil {
		return err
	}
	return b.inLab(ctx, b.withKubeadm)
}

func (b *bench) inLab(ctx context.Context, measure func(context.Context, site) error) (err error) {
	const groups = "--group=core,test,peer"
	var s site
	s.Cluster, err = labcluster.Up(ctx, lab.Spec{Name: b.lab, Kubernetes: b.from, Machines: lab.Standard(1, 2, 0, 0)}, b.progress, groups)
	defer func() { err = errors.Join(err, s.Down(ctx)) }()
	if err != nil {
		return err
	}
	if _, err := s.Muster(ctx, "bundle", "build", groups, "--kubernetes", b.from); err != nil {
		return err
	}
	if s.former, err = s.Bundle(ctx, b.from); err != nil {
		return err
	}
	if s.newest, err = s.Bundle(ctx, b.to); err != nil {
		return err
	}
	return measure(ctx, s)
}

func (b *bench) withMuster(ctx context.Context, s site) error {
	side, err := s.InstallMuster(ctx, nodes)
	if err != nil {
		return err
	}
	if err := s.Replace("kubernetes: "+b.from, "kubernetes: "+b.to); err != nil {
		return err
	}
	took, err := s.timed(ctx, side, func() error {
		report, err := s.Muster(ctx, "apply")
		s.Logf("%s", report)
		return err
	})
	b.muster = append(b.muster, took)
	return err
}

func (b *bench) withKubeadm(ctx context.Context, s site) error {
	k := kubeadm.Cluster{Lab: s.Lab, Nodes: nodes, Bundle: s.newest}
	side, err := s.InstallKubeadm(ctx, k, s.former)
	if err != nil {
		return err
	}
	took, err := s.timed(ctx, side, func() error {
		copying, err := k.Upgrade(ctx)
		b.copying = append(b.copying, copying)
		return err
	})
	b.peer = append(b.peer, took)
	return err
}

// timed starts the workload, and measures an upgrade until the cluster is healthy again.
func (s site) timed(ctx context.Context, side *labcluster.Side, upgrade func() error) (time.Duration, error) {
	agnhost, err := s.newest.Lookup("agnhost")
	if err != nil {
		return 0, err
	}
	if err := side.Deploy(ctx, agnhost.Ref); err != nil {
		return 0, err
	}
	if err := side.Await(ctx); err != nil {
		return 0, err
	}
	begun := time.Now()
	if err := upgrade(); err != nil {
		return 0, err
	}
	err = side.Await(ctx)
	took := time.Since(begun)
	s.Logf("%s's upgrade: %.1fs", side.Name, took.Seconds())
	return took, err
}
