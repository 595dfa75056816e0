// SPDX-License-Identifier: Apache-2.0

//go:build linux

// Package apiservertest runs the bundle's etcd, kube-apiserver and kube-controller-manager as plain processes on
// loopback. It needs no root. There is no scheduler and no kubelet: a test writes the status of nodes and pods itself.
package apiservertest

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/muster-project/muster/internal/agent/host/local"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/internal/poll"
)

// Server is a running control plane.
type Server struct {
	API kube.API         // the client that hosts use
	As  kube.Credentials // of a member of system:masters

	dir       string
	ca, caKey []byte
	port      uint16 // of the API server
	etcdURL   string
	processes []*exec.Cmd // etcd first
	running   sync.WaitGroup
}

// Main starts the server, runs the tests of a package, and returns their exit code.
func (s *Server) Main(m *testing.M) int {
	defer s.stop()
	if err := s.start(); err != nil {
		fmt.Fprintln(os.Stderr, "start the API server:", err)
		return 1
	}
	return m.Run()
}

func (s *Server) start() (err error) {
	if s.dir, err = os.MkdirTemp("", "muster-apiserver-"); err != nil {
		return err
	}
	addresses, err := freeAddresses(3)
	if err != nil {
		return err
	}
	api, etcdURL, peerURL := addresses[0], "https://"+addresses[1].String(), "https://"+addresses[2].String()
	s.API = &local.API{Path: filepath.Clean}
	s.As = kube.Credentials{Server: "https://" + api.String(), CA: s.path("ca.crt"), Cert: s.path("admin.crt"), Key: s.path("admin.key")}
	if err := errors.Join(s.extractPrograms(), s.writeKeys(), s.Refuse(pki.Revoked{}), s.writeConfigs(etcdURL, peerURL)); err != nil {
		return err
	}
	s.port, s.etcdURL = api.Port(), etcdURL
	return s.run()
}

// run starts the programs, and waits until they work.
func (s *Server) run() error {
	ctx, fail := context.WithCancelCause(context.Background())
	defer fail(nil)
	s.spawn(fail, "muster-etcd", "serve", "--config=etcd.yaml")
	s.spawn(fail, "kube-apiserver", "--bind-address=127.0.0.1", fmt.Sprint("--secure-port=", s.port),
		"--advertise-address=127.0.0.1", "--endpoint-reconciler-type=none", "--service-cluster-ip-range=10.96.0.0/16",
		"--etcd-servers="+s.etcdURL, "--etcd-cafile=ca.crt", "--etcd-certfile=admin.crt", "--etcd-keyfile=admin.key",
		"--client-ca-file=ca.crt", "--tls-cert-file=server.crt", "--tls-private-key-file=server.key",
		"--service-account-key-file=server.crt", "--service-account-signing-key-file=server.key", "--service-account-issuer=https://kubernetes.default.svc",
		"--authorization-config=authorization.yaml", "--enable-admission-plugins=NodeRestriction", "--allow-privileged")
	if err := s.await(ctx, "kube-apiserver", "/readyz"); err != nil {
		return err
	}
	s.spawn(fail, "kube-controller-manager", "--kubeconfig=kubeconfig", "--secure-port=0", "--leader-elect=false", "--root-ca-file=ca.crt",
		"--service-account-private-key-file=server.key", "--flex-volume-plugin-dir=plugins", "--node-monitor-grace-period=1h", "--node-startup-grace-period=1h")
	return s.await(ctx, "kube-controller-manager", "/api/v1/namespaces/default/serviceaccounts/default")
}

func (s *Server) path(name string) string { return filepath.Join(s.dir, name) }

// spawn starts a program, and calls fail when it ends.
func (s *Server) spawn(fail func(error), program string, args ...string) {
	log, err := os.Create(s.path(program + ".log"))
	if err != nil {
		fail(err)
		return
	}
	defer log.Close()
	cmd := exec.Command(s.path(program), args...)
	cmd.Dir, cmd.Stdout, cmd.Stderr = s.dir, log, log
	cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL} // also after a panic of a test
	started := make(chan error)
	s.running.Go(func() {
		runtime.LockOSThread() // the signal comes when this thread ends, as that of a goroutine which has run restic does
		err := cmd.Start()
		started <- err
		if err == nil {
			fail(errors.Join(cmd.Wait(), s.withLog(program, "has ended")))
		}
	})
	if err := <-started; err != nil {
		fail(err)
		return
	}
	s.processes = append(s.processes, cmd)
}

// await waits until a path can be read, which shows that a program works.
func (s *Server) await(ctx context.Context, program, path string) error {
	waiting, cancel := context.WithTimeout(ctx, 3*time.Minute)
	defer cancel()
	err := poll.Until(waiting, func(ctx context.Context) (bool, error) {
		_, err := kube.Reader(ctx, s.API, s.As)(path)
		return err == nil, nil
	})
	if err != nil && ctx.Err() == nil {
		return s.withLog(program, "is not ready after 3 minutes")
	}
	return context.Cause(ctx)
}

func (s *Server) withLog(program, fault string) error {
	log, _ := os.ReadFile(s.path(program + ".log")) // the fault is reported without it, too
	return fmt.Errorf("%s %s; its log ends with:\n%s", program, fault, log[max(0, len(log)-3000):])
}

func (s *Server) kill() {
	for _, cmd := range s.processes {
		_ = cmd.Process.Kill() // it may have ended
	}
	s.running.Wait()
	s.processes = nil
}

func (s *Server) stop() {
	s.kill()
	os.RemoveAll(s.dir)
}

// Kubeconfig returns the path of a file with the credentials of As.
func (s *Server) Kubeconfig() string { return s.path("kubeconfig") }

// Kubectl runs the bundle's kubectl, which must succeed, and returns its output.
func (s *Server) Kubectl(t testing.TB, input string, args ...string) string {
	t.Helper()
	cmd := exec.Command(s.path("kubectl"), args...)
	var stderr strings.Builder
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + s.dir, "KUBECONFIG=" + s.Kubeconfig()}
	cmd.Stdin, cmd.Stderr = strings.NewReader(input), &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("kubectl %s: %v\n%s", strings.Join(args, " "), err, &stderr)
	}
	return strings.TrimSpace(string(out))
}

// Helm returns the path of the bundle's helm, and the argument with which it reaches the server.
func (s *Server) Helm() (program, kubeconfig string) {
	return s.path("helm"), "--kubeconfig=" + s.Kubeconfig()
}

// Restic returns the path of the bundle's restic.
func (s *Server) Restic() string { return s.path("restic") }
