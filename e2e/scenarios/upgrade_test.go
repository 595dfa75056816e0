// SPDX-License-Identifier: Apache-2.0

//go:build vm

package scenarios

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	utilversion "k8s.io/apimachinery/pkg/util/version"

	"github.com/muster-project/muster/e2e/outage"
	"github.com/muster-project/muster/internal/kube/kubernetes"
	"github.com/muster-project/muster/internal/lab"
)

// TestUpgrade takes a cluster of three control planes through all minor versions that muster
// installs, while clients write to the API and request pages from pods, back by a minor and
// a patch version, to the former etcd and back, and to new CAs.
// With MUSTER_TEST_FROM it begins with that version.
//
//verify:release
//verify:cores 2
//verify:uses internal/bundle/modules/kubernetes-1.35 internal/bundle/modules/kubernetes-1.36 internal/bundle/modules/former
func TestUpgrade(t *testing.T) {
	u := newUser(t, lab.Spec{Name: "e2e-upgrade", Machines: lab.Standard(3, 2, 0, 2048)})
	var versions []string // the oldest first
	for _, r := range slices.Backward(kubernetes.Releases()) {
		if from := os.Getenv("MUSTER_TEST_FROM"); len(versions) == 0 && from != "" && from != r.Version {
			continue
		}
		u.build(t, r.Version)
		versions = append(versions, r.Version)
	}
	newest, patch := versions[len(versions)-1], u.buildEarlierPatch(t, kubernetes.Releases()[1])
	etcdBundle := u.buildFormerEtcd(t)
	u.edit(t, "kubernetes: "+newest, "kubernetes: "+versions[0])
	u.edit(t, "\napi:\n", "\napi:\n  vip: "+vip+"\n")
	t.Log(u.muster(t, "init"))
	u.muster(t, "sample")
	u.workloads(t)
	u.hello(t)
	writers := u.clients(t)
	for i, version := range versions[1:] {
		before := versions[i]
		stage(t, before+" to "+version, func(t *testing.T) {
			u.edit(t, "kubernetes: "+before, "kubernetes: "+version)
			u.undisturbed(t, writers, "apply")
			u.runs(t, version)
			if version != newest {
				u.undisturbed(t, writers, "apply", "--accept-upgrade")
			}
		})
	}
	stage(t, "back by a minor version", func(t *testing.T) {
		u.undisturbed(t, writers, "rollback", "--yes")
		u.runs(t, kubernetes.Releases()[1].Version)
	})
	stage(t, "back by a patch version", func(t *testing.T) {
		u.edit(t, "kubernetes: "+newest, "kubernetes: "+patch)
		u.undisturbed(t, writers, "apply")
		u.runs(t, patch)
	})
	stage(t, "etcd back and forth", func(t *testing.T) { u.etcdVersions(t, writers, etcdBundle) })
	u.confirmed(t, writers)
	t.Run("new CAs", u.newCAs)
}

// stage runs a subtest that the later ones build on. The test ends if the subtest does not reach its end,
// and continues after other failures, such as failed requests.
func stage(t *testing.T, name string, run func(*testing.T)) {
	t.Helper()
	var unfinished bool // stays false for a subtest that -run leaves out
	t.Run(name, func(t *testing.T) {
		unfinished = true
		run(t)
		unfinished = false
	})
	if unfinished {
		t.FailNow()
	}
}

// newCAs replaces the CAs by those of another algorithm. With several API servers no request fails,
// not even in the steps that restart them.
func (u *user) newCAs(t *testing.T) {
	for _, flags := range [][]string{{"--until", "switch", "--algorithm", "rsa-3072"}, {"--until", "drop"}} {
		writers := u.clients(t) // with credentials of the CA that stays
		u.undisturbed(t, writers, append([]string{"certs", "rotate-ca", "--yes"}, flags...)...)
		u.confirmed(t, writers)
		u.muster(t, "kubeconfig")
	}
}

// workloads starts one of each kind, with the image of the sample.
func (u *user) workloads(t *testing.T) {
	t.Helper()
	image := u.kubectl(t, "get", "deployment", "hello", "-o", "jsonpath={.spec.template.spec.containers[0].image}")
	text, err := os.ReadFile("testdata/workloads.yaml")
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(t.TempDir(), "workloads.yaml")
	if err := os.WriteFile(file, bytes.ReplaceAll(text, []byte("IMAGE"), []byte(image)), 0o600); err != nil {
		t.Fatal(err)
	}
	u.kubectl(t, "apply", "-f", file)
}

// build builds the bundle of a version of Kubernetes.
func (u *user) build(t *testing.T, version string) {
	t.Helper()
	cmd := exec.Command(filepath.Join(u.dir, "muster"), "bundle", "build", "--kubernetes", version)
	cmd.Dir, cmd.Env = "../..", u.env
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%s: %v\n%s", cmd, err, out)
	}
}

// buildEarlierPatch builds the bundle of the patch release before a pinned one, from a copy of the
// source tree that pins it, and returns its version.
func (u *user) buildEarlierPatch(t *testing.T, r kubernetes.Release) string {
	t.Helper()
	patch := utilversion.MustParseSemantic(r.Version)
	earlier := patch.WithPatch(patch.Patch() - 1).String()
	// The staging modules of v1.36.8 have v0.36.8.
	const script = `sed -i -E "s/\b(v?[01])$1\b/\1$2/" internal/kube/kubernetes/kubernetes.go "$0/go.mod" &&
		go -C "$0" mod tidy && go run ./cmd/muster bundle build --kubernetes "1$2"`
	cmd := exec.Command("sh", "-c", script, "internal/bundle/modules/kubernetes-"+r.Minor(), r.Version[1:], earlier[1:])
	cmd.Dir, cmd.Env = sourceOf(t, "HEAD"), u.env
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("build Kubernetes %s: %v\n%s", earlier, err, out)
	}
	return earlier
}

// clients starts the writers of an upgrade, and waits for their first writes.
func (u *user) clients(t *testing.T) []*outage.Writer {
	writers := u.writers(t, outage.Ordinary())
	for _, w := range writers {
		eventually(t, time.Minute, "the ConfigMap that is read", func() error {
			if r := u.run(t, "kubectl", "", "get", "configmap", w.Name); r.code != 0 {
				return errors.New(r.String())
			}
			return nil
		})
	}
	return writers
}

// undisturbed runs muster while clients use the API and the sample, of which no request may fail. Each gets 50
// requests a second beside the writes; those of the API go half to a local address and half to the virtual one.
func (u *user) undisturbed(t *testing.T, writers []*outage.Writer, args ...string) {
	t.Helper()
	const perSecond = 50
	ctx, stop := context.WithCancel(t.Context())
	var loads sync.WaitGroup
	defer loads.Wait()
	defer stop()
	report := func(what string, o outage.Outage) {
		if len(o.Failed) > 0 {
			t.Fail()
		}
		t.Logf("%s: %s", what, o)
	}
	loads.Go(func() { report("pages of the sample", u.load(ctx, "10.77.0.21:30080", perSecond)) })
	for _, w := range writers {
		if w.Name != "service" {
			loads.Go(func() { report("reads by "+w.Name, w.Read(ctx, perSecond/2)) })
		}
	}
	outages, err := outage.During(t.Context(), writers, func() error {
		t.Log(u.muster(t, args...))
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	for i, o := range outages {
		report("writes by "+writers[i].Name, o)
	}
}

// runs checks that all kubelets and API servers have a version, and all pods run.
func (u *user) runs(t *testing.T, version string) {
	t.Helper()
	for _, v := range strings.Fields(u.kubectl(t, "get", "nodes", "-o", "jsonpath={.items[*].status.nodeInfo.kubeletVersion}")) {
		if v != "v"+version {
			t.Errorf("a kubelet has %s, want %s", v, version)
		}
	}
	for _, m := range []string{"cp-1", "cp-2", "cp-3"} {
		if got := u.on(t, m, "/opt/muster/bin/kube-apiserver --version; curl -sk https://127.0.0.1:6443/readyz"); got != "Kubernetes v"+version+"\nok" {
			t.Errorf("%s: %s", m, got)
		}
	}
	eventually(t, time.Minute, "all pods are ready", func() error {
		if left := u.kubectl(t, "get", "pods", "-A", "--field-selector=status.phase!=Running,status.phase!=Succeeded", "-o", "name"); left != "" {
			return fmt.Errorf("not running: %s", left)
		}
		return nil
	})
}
