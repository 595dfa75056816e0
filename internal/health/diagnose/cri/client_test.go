// SPDX-License-Identifier: Apache-2.0

package cri_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/muster-project/muster/internal/health/diagnose/cri"
	"github.com/muster-project/muster/internal/health/diagnose/cri/critest"
)

// serve starts a runtime at a path that is short enough for a socket.
func serve(t *testing.T, r *critest.Runtime) *cri.Client {
	t.Helper()
	dir, err := os.MkdirTemp("", "cri")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { os.RemoveAll(dir) })
	socket := filepath.Join(dir, "s")
	r.Serve(t, socket)
	return cri.New(socket)
}

func TestStatus(t *testing.T) {
	c := serve(t, &critest.Runtime{
		Network: "cni plugin not initialized",
		CNI:     `{"PluginDirs": ["/opt/cni/bin"], "Networks": [{"IFName": "eth0", "Config": {"Name": "muster", "Source": "{}"}}]}`,
	})
	s, err := c.Status(t.Context())
	if err != nil || s.Ready != "" || s.Network != "NetworkPluginNotReady: cni plugin not initialized" {
		t.Errorf("%+v, %v", s, err)
	}
	if len(s.CNI.Networks) != 1 || s.CNI.Networks[0].Config.Name != "muster" || s.CNI.PluginDirs[0] != "/opt/cni/bin" {
		t.Errorf("CNI: %+v", s.CNI)
	}
}

func TestSandbox(t *testing.T) {
	r := &critest.Runtime{}
	c := serve(t, r)
	id, err := c.Run(t.Context(), cri.Sandbox{Name: "a", Namespace: "muster", UID: "u", DNS: "127.0.0.1"})
	if err != nil || id != "id-of-a" {
		t.Fatalf("%q, %v", id, err)
	}
	got := r.Started()[0]
	if got.Metadata.Name != "a" || got.Metadata.Namespace != "muster" || got.Metadata.Uid != "u" || got.Hostname != "a" ||
		got.DnsConfig.Servers[0] != "127.0.0.1" || got.Linux.CgroupParent != "system.slice" || got.Annotations["kubernetes.io/config.source"] != "muster" {
		t.Errorf("the runtime was asked for %+v", got)
	}
	for range 2 { // the kubelet may have been faster
		if err := c.Remove(t.Context(), id); err != nil || r.Left() != 0 {
			t.Errorf("%d left: %v", r.Left(), err)
		}
	}
}

func TestErrors(t *testing.T) {
	c := serve(t, &critest.Runtime{Refuses: `plugin type="bridge" failed (add): "cni0" 100%`})
	_, err := c.Run(t.Context(), cri.Sandbox{Name: "a"})
	var refused *cri.StatusError
	if !errors.As(err, &refused) || refused.Code != 2 || refused.Message != `plugin type="bridge" failed (add): "cni0" 100%` {
		t.Errorf("%v", err)
	}
	silent := serve(t, &critest.Runtime{Silent: true})
	ctx, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
	defer cancel()
	if _, err := silent.Status(ctx); err == nil || !strings.Contains(err.Error(), "no answer in time") {
		t.Errorf("silent: %v", err)
	}
	if _, err := cri.New("/no/such/socket").Status(t.Context()); err == nil || strings.Contains(err.Error(), "localhost") {
		t.Errorf("no socket: %v", err)
	}
}
