// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/muster-project/muster/bundle"
	"github.com/muster-project/muster/e2e/kubeadm"
	"github.com/muster-project/muster/lab"
)

// peerRun prepares both machines, then has kubeadm do the same as musterRun:
// as far as it goes, which is not to a pod network and answering DNS.
func (b *bench) peerRun(ctx context.Context, l *lab.Lab) (peerRun, error) {
	var r peerRun
	var err error
	if r.prepared, err = b.preparePeer(ctx, l, controlPlane, func(string) bool { return true }); err != nil {
		return r, err
	}
	ofWorkers := func(artifact string) bool { return artifact == "peer-kube-proxy" || artifact == "peer-pause" }
	if _, err = b.preparePeer(ctx, l, worker, ofWorkers); err != nil {
		return r, err
	}
	checks := " --ignore-preflight-errors=" + strings.Join(kubeadm.Ignored(), ",")
	on := func(machine, what, command string) (cost, error) {
		return b.timed(ctx, l, machine, what, func(ctx context.Context) error {
			_, err := l.Run(ctx, machine, command)
			return err
		})
	}
	r.init, err = on(controlPlane, "kubeadm init", "kubeadm init --pod-network-cidr=10.244.0.0/16"+
		" --kubernetes-version=v"+b.bundle.Kubernetes()+checks)
	if err != nil {
		return r, err
	}
	join, err := l.Run(ctx, controlPlane, "KUBECONFIG=/etc/kubernetes/admin.conf kubeadm token create --print-join-command")
	if err != nil {
		return r, err
	}
	r.join, err = on(worker, "kubeadm join", strings.TrimSpace(join)+checks)
	return r, err
}

// preparePeer does what comes before kubeadm's clock starts.
func (b *bench) preparePeer(ctx context.Context, l *lab.Lab, machine string, wanted func(artifact string) bool) (preparation, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, b.within, fmt.Errorf("prepare %s for kubeadm: not within %s (-within)", machine, b.within))
	defer cancel()
	var p preparation
	begin := time.Now()
	m := kubeadm.Machine{Lab: l, Name: machine, Bundle: b.bundle}
	if err := m.CopyPrograms(ctx); err != nil {
		return p, fmt.Errorf("copy programs to %s: %w", machine, err)
	}
	p.copyPrograms = time.Since(begin)
	if err := m.Start(ctx); err != nil {
		return p, err
	}
	for _, a := range b.bundle.Artifacts() {
		if a.Group != bundle.Peer || a.Kind != bundle.Image || !wanted(a.Name) {
			continue
		}
		if err := load(ctx, m, a, &p); err != nil {
			return p, fmt.Errorf("load %s on %s: %w", a.Ref, machine, err)
		}
	}
	b.say("%s: programs copied in %.1fs, images in %.1fs and imported in %.1fs", machine,
		p.copyPrograms.Seconds(), p.copyImages.Seconds(), p.importImages.Seconds())
	return p, nil
}

func load(ctx context.Context, m kubeadm.Machine, image bundle.Artifact, p *preparation) error {
	begin := time.Now()
	if err := m.CopyImage(ctx, image); err != nil {
		return err
	}
	copied := time.Now()
	err := m.ImportImage(ctx)
	p.copyImages += copied.Sub(begin)
	p.importImages += time.Since(copied)
	return err
}
