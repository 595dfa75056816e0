// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/muster-project/muster/e2e/kubeadm"
	"github.com/muster-project/muster/internal/bundle"
	"github.com/muster-project/muster/internal/lab"
)

// peerRun prepares both machines, then has kubeadm do the same as musterRun.
func (b *bench) peerRun(ctx context.Context, l *lab.Lab) (peerRun, error) {
	var r peerRun
	var err error
	if r.prepared, err = b.preparePeer(ctx, l, controlPlane, func(string) bool { return true }); err != nil {
		return r, err
	}
	ofWorkers := func(artifact string) bool { return artifact == "peer-kube-proxy" || artifact == "peer-pause" }
	if r.preparedWorker, err = b.preparePeer(ctx, l, worker, ofWorkers); err != nil {
		return r, err
	}
	checks := " --ignore-preflight-errors=" + strings.Join(kubeadm.Ignored(), ",")
	r.init, err = b.timed(ctx, l, controlPlane, "kubeadm init", func(ctx context.Context) error {
		_, err := l.Run(ctx, controlPlane, "kubeadm init --pod-network-cidr=10.244.0.0/16 --kubernetes-version=v"+b.bundle.Kubernetes()+checks)
		return err
	})
	if err != nil {
		return r, err
	}
	if r.network, err = b.timed(ctx, l, controlPlane, "flannel and DNS", func(ctx context.Context) error { return b.peerNetwork(ctx, l) }); err != nil {
		return r, err
	}
	join, err := l.Run(ctx, controlPlane, "KUBECONFIG=/etc/kubernetes/admin.conf kubeadm token create --print-join-command")
	if err != nil {
		return r, err
	}
	r.join, err = b.timed(ctx, l, worker, "kubeadm join, until Ready", func(ctx context.Context) error { return peerJoin(ctx, l, strings.TrimSpace(join)+checks) })
	if err != nil {
		return r, err
	}
	r.idle, err = b.idle(ctx, l, "peer-pause", func(args string) error {
		_, err := l.Run(ctx, controlPlane, kubeadm.Kubectl+args)
		return err
	})
	return r, err
}

// resolves waits until the cluster's DNS answers the host.
const resolves = `printf 'nameserver 10.96.0.10\noptions timeout:1 attempts:1\n' >/run/resolv.conf
unshare -m sh -ec 'mount --bind /run/resolv.conf /etc/resolv.conf; until getent hosts kubernetes.default.svc.cluster.local; do sleep 0.5; done'`

func (b *bench) peerNetwork(ctx context.Context, l *lab.Lab) error {
	m := kubeadm.Machine{Lab: l, Name: controlPlane, Bundle: b.bundle}
	if err := m.ApplyFlannel(ctx); err != nil {
		return err
	}
	if err := m.ConfigureFlannel(ctx, "10.244.0.0/24"); err != nil {
		return err
	}
	_, err := l.Run(ctx, controlPlane, resolves)
	return err
}

func peerJoin(ctx context.Context, l *lab.Lab, command string) error {
	if _, err := l.Run(ctx, worker, command); err != nil {
		return err
	}
	if err := (kubeadm.Machine{Lab: l, Name: worker}).ConfigureFlannel(ctx, "10.244.1.0/24"); err != nil {
		return err
	}
	_, err := l.Run(ctx, controlPlane, kubeadm.Kubectl+"wait --for=condition=Ready --timeout=10m node/"+worker)
	return err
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
	if err := m.CopyFlannel(ctx); err != nil {
		return p, fmt.Errorf("copy flannel to %s: %w", machine, err)
	}
	p.copyPrograms = time.Since(begin)
	if err := m.Start(ctx); err != nil {
		return p, err
	}
	for _, a := range b.bundle.Artifacts() {
		if a.Group != bundle.Peer || a.Kind != bundle.Image || !wanted(a.Name) {
			continue
		}
		counted := &p
		if a.Name == "peer-kube-controller-manager" || a.Name == "peer-kube-scheduler" {
			counted = new(preparation) // their program is a layer of the API server's image, which a registry sends once
		}
		if err := load(ctx, m, a, counted); err != nil {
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
