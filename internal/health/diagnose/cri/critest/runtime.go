// SPDX-License-Identifier: Apache-2.0

// Package critest simulates a container runtime: containerd's side of CRI, with
// the libraries that containerd uses.
package critest

import (
	"context"
	"net"
	"os"
	"path/filepath"
	"sync"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	runtime "k8s.io/cri-api/pkg/apis/runtime/v1"
)

// Runtime starts sandboxes in memory. Set its fields before using it.
type Runtime struct {
	runtime.UnimplementedRuntimeServiceServer
	runtime.UnimplementedImageServiceServer

	// Network is the reason why there is no network for pods.
	Network string
	// Refuses is the error for new sandboxes.
	Refuses string
	// Silent makes it answer no call.
	Silent bool
	// CNI is its configuration, as containerd prints it.
	CNI string
	// Image is the only image that it has.
	Image string

	mu        sync.Mutex
	sandboxes map[string]*runtime.PodSandboxConfig
	started   []*runtime.PodSandboxConfig
}

// Serve answers calls on a socket until the test ends.
func (r *Runtime) Serve(t testing.TB, socket string) {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(socket), 0o755); err != nil {
		t.Fatal(err)
	}
	l, err := (&net.ListenConfig{}).Listen(t.Context(), "unix", socket)
	if err != nil {
		t.Fatal(err)
	}
	r.sandboxes = map[string]*runtime.PodSandboxConfig{}
	server := grpc.NewServer()
	runtime.RegisterRuntimeServiceServer(server, r)
	runtime.RegisterImageServiceServer(server, r)
	go func() { _ = server.Serve(l) }() // it ends with Stop
	t.Cleanup(server.Stop)
}

// Started returns all sandboxes that were started.
func (r *Runtime) Started() []*runtime.PodSandboxConfig {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.started
}

// Left returns how many sandboxes were not removed.
func (r *Runtime) Left() int {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.sandboxes)
}

// Status implements the CRI.
func (r *Runtime) Status(ctx context.Context, req *runtime.StatusRequest) (*runtime.StatusResponse, error) {
	if r.Silent {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	answer := &runtime.StatusResponse{Status: &runtime.RuntimeStatus{Conditions: []*runtime.RuntimeCondition{
		{Type: runtime.RuntimeReady, Status: true},
		{Type: runtime.NetworkReady, Status: r.Network == "", Reason: "NetworkPluginNotReady", Message: r.Network},
	}}}
	if req.Verbose {
		answer.Info = map[string]string{"golang": `"go1.26"`}
		if r.CNI != "" {
			answer.Info["cniconfig"] = r.CNI
		}
	}
	return answer, nil
}

// ImageStatus implements the CRI.
func (r *Runtime) ImageStatus(_ context.Context, req *runtime.ImageStatusRequest) (*runtime.ImageStatusResponse, error) {
	if req.Image.Image != r.Image {
		return &runtime.ImageStatusResponse{}, nil
	}
	return &runtime.ImageStatusResponse{Image: &runtime.Image{RepoTags: []string{r.Image}}}, nil
}

// RunPodSandbox starts a sandbox.
func (r *Runtime) RunPodSandbox(_ context.Context, req *runtime.RunPodSandboxRequest) (*runtime.RunPodSandboxResponse, error) {
	if r.Refuses != "" {
		return nil, status.Error(codes.Unknown, r.Refuses)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	id := "id-of-" + req.Config.Metadata.Name
	r.sandboxes[id] = req.Config
	r.started = append(r.started, req.Config)
	return &runtime.RunPodSandboxResponse{PodSandboxId: id}, nil
}

// StopPodSandbox stops a sandbox.
func (r *Runtime) StopPodSandbox(_ context.Context, req *runtime.StopPodSandboxRequest) (*runtime.StopPodSandboxResponse, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.sandboxes[req.PodSandboxId] == nil {
		return nil, status.Errorf(codes.NotFound, "no sandbox %s", req.PodSandboxId)
	}
	return &runtime.StopPodSandboxResponse{}, nil
}

// RemovePodSandbox removes a sandbox.
func (r *Runtime) RemovePodSandbox(_ context.Context, req *runtime.RemovePodSandboxRequest) (*runtime.RemovePodSandboxResponse, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	delete(r.sandboxes, req.PodSandboxId)
	return &runtime.RemovePodSandboxResponse{}, nil
}
