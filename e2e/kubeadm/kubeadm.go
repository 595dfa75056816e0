// SPDX-License-Identifier: Apache-2.0

// Package kubeadm prepares machines of a lab for kubeadm, from a bundle with the group peer.
package kubeadm

import (
	"context"
	"embed"
	"fmt"

	"github.com/muster-project/muster/internal/bundle"
	"github.com/muster-project/muster/internal/lab"
)

// Units and settings as the packages of Kubernetes and containerd install them
// and https://kubernetes.io/docs/setup/production-environment/ has them.
//
//go:embed files
var files embed.FS

// Ignored returns the checks of kubeadm that a lab machine cannot pass: it has one
// CPU, and its kernel has no configuration to look at.
func Ignored() []string { return []string{"NumCPU", "SystemVerification"} }

// start has a prepared machine's services up, as after the packages'
// installation. The kubelet restarts until kubeadm has configured it.
const start = `set -e
sysctl -q --load /etc/sysctl.d/k8s.conf
systemctl daemon-reload
systemctl -q enable --now containerd kubelet
ctr version >/dev/null`

// imageFile is where an image is copied to before it is imported.
const imageFile = "/root/image.tar"

// Machine is one of a lab.
type Machine struct {
	Lab    *lab.Lab
	Name   string
	Bundle *bundle.Bundle
}

// CopyPrograms does what the installation of the packages does.
func (m Machine) CopyPrograms(ctx context.Context) error {
	return copyTo(ctx, m.Lab, m.Name, func(a archive) error { return programs(a, m.Bundle) })
}

// Start starts containerd and the kubelet.
func (m Machine) Start(ctx context.Context) error {
	_, err := m.Lab.Run(ctx, m.Name, start)
	return err
}

// CopyFile copies the first file of an artifact to a path.
func (m Machine) CopyFile(ctx context.Context, from bundle.Artifact, path string) error {
	return copyTo(ctx, m.Lab, m.Name, func(a archive) error { return a.fromBundle(m.Bundle, from.Files[0], path) })
}

// CopyFlannel copies the program that the pods of ApplyFlannel run.
func (m Machine) CopyFlannel(ctx context.Context) error {
	flannel, err := m.Bundle.Lookup("flannel")
	if err != nil {
		return err
	}
	return m.CopyFile(ctx, flannel, "/usr/local/bin/flanneld")
}

// copyProgram copies one file of an artifact to /usr/bin.
func (m Machine) copyProgram(ctx context.Context, artifact, name string) error {
	from, err := m.Bundle.Lookup(artifact)
	if err != nil {
		return err
	}
	for _, f := range from.Files {
		if f.Name == name {
			return copyTo(ctx, m.Lab, m.Name, func(a archive) error { return a.fromBundle(m.Bundle, f, "/usr/bin/"+name) })
		}
	}
	return fmt.Errorf("the artifact %s has no file %s", artifact, name)
}

// LoadImages copies and imports the images of artifacts.
func (m Machine) LoadImages(ctx context.Context, artifacts ...string) error {
	for _, name := range artifacts {
		image, err := m.Bundle.Lookup(name)
		if err != nil {
			return err
		}
		if err := m.CopyImage(ctx, image); err != nil {
			return err
		}
		if err := m.ImportImage(ctx); err != nil {
			return err
		}
	}
	return nil
}

// CopyImage copies an image for ImportImage.
func (m Machine) CopyImage(ctx context.Context, image bundle.Artifact) error {
	return m.CopyFile(ctx, image, imageFile)
}

// ImportImage imports the image that was copied last into containerd, and deletes its file.
func (m Machine) ImportImage(ctx context.Context) error {
	_, err := m.Lab.Run(ctx, m.Name, "ctr -n k8s.io images import "+imageFile+" && rm "+imageFile)
	return err
}

// programs are everything on a machine but images, in the places of the
// distributions' packages.
func programs(a archive, b *bundle.Bundle) error {
	for name, dir := range map[string]string{
		"containerd": "/usr/local/bin", "containerd-shim-runc-v2": "/usr/local/bin", "ctr": "/usr/local/bin", "runc": "/usr/local/bin",
		"cni-plugins": "/opt/cni/bin", "kubernetes": "/usr/bin", "peer-kubeadm": "/usr/bin",
	} {
		artifact, err := b.Lookup(name)
		if err != nil {
			return err
		}
		for _, f := range artifact.Files {
			if f.Name == "kubernetes" { // the control plane is in images
				continue
			}
			if err := a.fromBundle(b, f, dir+"/"+f.Name); err != nil {
				return err
			}
		}
	}
	for name, path := range map[string]string{
		"kubelet.service":    "/usr/lib/systemd/system/kubelet.service",
		"10-kubeadm.conf":    "/usr/lib/systemd/system/kubelet.service.d/10-kubeadm.conf",
		"containerd.service": "/usr/lib/systemd/system/containerd.service",
		"containerd.toml":    "/etc/containerd/config.toml",
		"sysctl.conf":        "/etc/sysctl.d/k8s.conf",
	} {
		data, err := files.ReadFile("files/" + name)
		if err != nil {
			return err
		}
		if err := a.text(path, data); err != nil {
			return err
		}
	}
	return nil
}
