// SPDX-License-Identifier: Apache-2.0

package facts_test

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/muster-project/muster/internal/agent/facts"
	"github.com/muster-project/muster/templates"
)

// An upgrade that was interrupted has replaced the API server, and not the kubelet.
func TestGatherVersionsOfKubernetes(t *testing.T) {
	w := typical(t)
	w.Write(facts.ClusterFile, 0o644, "cluster: demo\nhost: cp-1\n")
	for program, release := range map[string]string{"kube-apiserver": "kubernetes/1.37.3-0123456789ab", "kubelet": "kubernetes-arm64/1.36.8-ba9876543210"} {
		target := templates.ReleasesDir + "/" + release + "/bin/kubernetes"
		w.Write(target, 0o755, "ELF")
		link := w.Host.Path(templates.BinDir + "/" + program)
		if err := os.MkdirAll(filepath.Dir(link), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.Symlink(target, link); err != nil {
			t.Fatal(err)
		}
	}
	unit := templates.UnitDir + "/" + templates.APIServerService
	w.Write(unit, 0o644, "ExecStart=/opt/muster/bin/kube-apiserver \\\n  --emulated-version=1.36 \\\n  --emulation-forward-compatible=true\n")
	if err := w.Units.Restart(t.Context(), templates.APIServerService); err != nil {
		t.Fatal(err)
	}
	w.Units.Stop(templates.APIServerService)
	want := facts.APIServer{Version: "1.37.3", Emulated: "1.36", Enabled: true}
	got := facts.Gather(t.Context(), w.Host)
	if got.APIServer != want || got.Kubelet != "1.36.8" || !slices.Equal(got.Kubernetes, []string{"1.36.8", "1.37.3"}) {
		t.Errorf("got %+v, kubelet %q, installed %q", got.APIServer, got.Kubelet, got.Kubernetes)
	}
	w.Write(unit, 0o644, "ExecStart=/opt/muster/bin/kube-apiserver\n")
	if err := w.Units.Remove(t.Context(), templates.APIServerService); err != nil {
		t.Fatal(err)
	}
	want.Emulated, want.Enabled = "", false
	if got := facts.Gather(t.Context(), w.Host).APIServer; got != want {
		t.Errorf("accepted and disabled: %+v", got)
	}
}
