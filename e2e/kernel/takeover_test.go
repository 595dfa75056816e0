// SPDX-License-Identifier: Apache-2.0

//go:build vm && peers

package kernel

import (
	"path/filepath"
	"testing"

	"github.com/muster-project/muster/internal/kube/kubernetes"
)

// TestTakeoverFromKubeProxy builds kube-proxy, muster-proxier and the tests of
// taking over from the one to the other, and of living beside firewalls, and
// runs them on a lab machine. Each makes its own namespaces.
//
//verify:uses internal/bundle/modules
func TestTakeoverFromKubeProxy(t *testing.T) {
	t.Setenv("CGO_ENABLED", "0") // the machine's C library is not this computer's
	dir := t.TempDir()
	build(t, "build", "-o", filepath.Join(dir, "muster-proxier"), "../../cmd/muster-proxier")
	build(t, "build", "-C", "../../internal/bundle/modules/kubernetes-"+kubernetes.Newest().Minor(), "-o", filepath.Join(dir, "kube-proxy"),
		"-tags=grpcnotrace", "k8s.io/kubernetes/cmd/kube-proxy")
	for _, name := range []string{"takeover", "neighbours"} {
		suite(t, dir, "../../internal/daemon/proxier/"+name)
	}
	l := machine(t, "takeover-kernel", dir)
	for _, name := range []string{"neighbours", "takeover"} {
		out := transcript{t: t}
		out.judge(l.Stream(t.Context(), "cp-1", command(name), nil, &out))
	}
}
