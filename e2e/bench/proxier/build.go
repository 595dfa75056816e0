// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/muster-project/muster/e2e/program"
	"github.com/muster-project/muster/internal/kube/kubernetes"
)

const module = "github.com/muster-project/muster"

// build makes the programs from the source tree around the working directory:
// dir/muster for the lab, and dir/send for the machine.
func build(ctx context.Context, dir string) error {
	root, err := program.Output(exec.CommandContext(ctx, "go", "list", "-m", "-f", "{{.Dir}}"))
	if err != nil {
		return err
	}
	top, send := strings.TrimSpace(string(root)), filepath.Join(dir, "send")
	// It pins everything that kube-proxy is made of.
	inKubernetes := filepath.Join(top, "internal", "bundle", "modules", "kubernetes-"+kubernetes.Newest().Minor())
	// As Kubernetes' own release is built.
	var version []string
	for _, pkg := range []string{"k8s.io/component-base/version", "k8s.io/client-go/pkg/version"} {
		version = append(version, "-X "+pkg+".gitVersion=v"+kubernetes.Newest().Version)
	}
	for _, p := range []struct{ dir, result, pkg, link string }{
		{top, filepath.Join(dir, "muster"), module + "/cmd/muster", ""},
		{top, filepath.Join(send, "bench"), module + "/e2e/bench/proxier", ""},
		{top, filepath.Join(send, "muster-proxier"), module + "/cmd/muster-proxier", ""},
		{inKubernetes, filepath.Join(send, "kube-proxy"), "k8s.io/kubernetes/cmd/kube-proxy", strings.Join(version, " ")},
	} {
		command := exec.CommandContext(ctx, "go", "build", "-trimpath", "-tags=grpcnotrace", "-ldflags=-s -w "+p.link, "-o", p.result, p.pkg)
		command.Dir = p.dir
		command.Env = append(os.Environ(), "CGO_ENABLED=0", "GOWORK=off")
		if _, err := program.Output(command); err != nil {
			return err
		}
	}
	return nil
}
