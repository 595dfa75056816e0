// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/muster-project/muster/e2e/program"
	"github.com/muster-project/muster/internal/kube/kubernetes"
	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/templates"
)

// Addresses in a lab.
const (
	server   = "https://10.77.0.11:6443"
	computer = "10.77.0.1"
)

// buildRack builds the program of a rack with the modules of the newest Kubernetes.
func buildRack(ctx context.Context, to string) error {
	out, err := program.Output(exec.CommandContext(ctx, "go", "list", "-m", "-f", "{{.Dir}}"))
	if err != nil {
		return err
	}
	root := strings.TrimSpace(string(out))
	release := kubernetes.Newest()
	build := exec.CommandContext(ctx, "go", "build", "-trimpath", "-tags=grpcnotrace", "-ldflags=-s -w -X k8s.io/component-base/version.gitVersion=v"+release.Version,
		"-o", to, filepath.Join(root, "e2e/bench/hollow/rack/main.go"))
	build.Dir, build.Env = filepath.Join(root, "internal/bundle/modules/kubernetes-"+release.Minor()), append(os.Environ(), "CGO_ENABLED=0")
	_, err = program.Output(build)
	return err
}

// authority is the cluster's CA.
type authority struct{ cert, key string }

// Sign implements pki.Signer.
func (a authority) Sign(_ context.Context, r pki.Request, csr []byte) ([]byte, error) {
	return pki.Sign([]byte(a.cert), []byte(a.key), csr, r, time.Now())
}

func (b *bench) readAuthority(ctx context.Context) (err error) {
	for file, to := range map[string]*string{pki.Kubernetes.CertFile(): &b.ca.cert, pki.Kubernetes.KeyFile(): &b.ca.key} {
		if *to, err = b.Lab.Run(ctx, plane, "cat "+templates.PKIDir+"/"+file); err != nil {
			return err
		}
	}
	return os.WriteFile(filepath.Join(b.dir, "ca.crt"), []byte(b.ca.cert), 0o600)
}

// rack is a process with hollow nodes. It runs on this computer, in the network of the lab.
type rack struct {
	name    string
	nodes   []string
	process *os.Process
	ended   chan struct{}
}

// addRack creates the certificates of the nodes of another rack, and starts it.
func (b *bench) addRack(ctx context.Context) error {
	r := &rack{name: fmt.Sprintf("r%d", len(b.racks)+1)}
	for i := range b.options.rack {
		node := fmt.Sprintf("%s-%d", r.name, i+1)
		r.nodes = append(r.nodes, node)
		for _, request := range []pki.Request{pki.Kubelet(node), pki.Flannel(node), pki.Proxier(node), pki.Balancer(node)} {
			cert, key, err := pki.Issue(ctx, b.ca, request)
			if err != nil {
				return err
			}
			base := filepath.Join(b.dir, node, request.Name)
			if err := errors.Join(os.MkdirAll(filepath.Dir(base), 0o700), os.WriteFile(base+".crt", cert, 0o600), os.WriteFile(base+".key", key, 0o600)); err != nil {
				return err
			}
		}
	}
	b.racks = append(b.racks, r)
	return b.start(ctx, r)
}

func (b *bench) start(ctx context.Context, r *rack) error {
	log, err := os.Create(b.logOf(r))
	if err != nil {
		return err
	}
	defer log.Close()
	size := inventory.SizeOf(planned)
	// Real nodes take no CPU time from their control plane.
	cmd := exec.CommandContext(ctx, "nice", append([]string{
		"ip", "netns", "exec", b.Lab.Namespace(), filepath.Join(b.dir, "rack"), "-server", server, "-certificates", b.dir, "-address", computer,
		"-labels", inventory.ZoneLabel + "=a," + inventory.RackLabel + "=" + r.name, "-ready", kubernetes.ServingPath,
		"-renew", size.Renew.String(), "-report", size.Report.String(),
	}, r.nodes...)...)
	cmd.Env = append(os.Environ(), "TMPDIR="+b.dir, "GOMAXPROCS=1")
	cmd.Stderr, cmd.SysProcAttr = log, &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	if err := cmd.Start(); err != nil {
		return fmt.Errorf("start rack %s: %w", r.name, err)
	}
	ended := make(chan struct{})
	r.process, r.ended = cmd.Process, ended
	go func() {
		defer close(ended)
		_ = cmd.Wait() // crashed reports an end that kill has not caused
	}()
	return nil
}

func (b *bench) logOf(r *rack) string { return filepath.Join(b.dir, r.name+".log") }

// kill ends the rack as a power cut does.
func (r *rack) kill() {
	if r.process != nil {
		_ = r.process.Kill() // it may have ended
		<-r.ended
		r.process = nil
	}
}

// crashed returns the end of the log of a rack that should run and does not.
func (b *bench) crashed() error {
	for _, r := range b.racks {
		select {
		case <-r.ended:
			if r.process != nil {
				log, err := os.ReadFile(b.logOf(r))
				return errors.Join(fmt.Errorf("rack %s has ended:\n%s", r.name, log[max(len(log)-4000, 0):]), err)
			}
		default:
		}
	}
	return nil
}
