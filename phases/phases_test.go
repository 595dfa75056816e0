// SPDX-License-Identifier: Apache-2.0

package phases_test

import (
	"fmt"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/muster-project/muster/addons"
	"github.com/muster-project/muster/internal/agent/facts"
	"github.com/muster-project/muster/internal/bundle"
	"github.com/muster-project/muster/internal/testutil/phasestest"
	"github.com/muster-project/muster/inventory"
)

func TestPrograms(t *testing.T) {
	c := phasestest.Cluster(t, phasestest.OneAndTwo()...)
	p, err := c.KubernetesPrograms("kubelet", "kubectl")
	if err != nil {
		t.Fatal(err)
	}
	const staged = "/opt/muster/releases/kubernetes/1.36.3-43b38c1a52f1/bin/kubernetes"
	want := "[install " + staged + " (3 MB, sha256 da6845a8d4ab)] [use " + staged + " as kubelet use " + staged + " as kubectl " +
		"remove old versions from /opt/muster/releases/kubernetes]"
	if got := fmt.Sprint(p.Stage, p.Use); got != want {
		t.Errorf("multi-call:\ngot  %s\nwant %s", got, want)
	}
	c.Artifacts = phasestest.Released()
	p, err = c.KubernetesPrograms("kubelet")
	if err != nil {
		t.Fatal(err)
	}
	if got := fmt.Sprint(p.Stage); !strings.Contains(got, "/bin/kubelet (3 MB") || len(p.Stage) != 1 {
		t.Errorf("release files: %s", got)
	}
	if _, err := c.KubernetesPrograms("kubeadm"); err == nil || !strings.Contains(err.Error(), "kubeadm") {
		t.Errorf("a program that no release has: %v", err)
	}
}

func TestKubelet(t *testing.T) {
	c := phasestest.Cluster(t, phasestest.OneAndTwo()...)
	former := phasestest.Built()
	a := former["kubernetes"]
	a.Files = slices.DeleteFunc(a.Files, func(f bundle.File) bool { return f.Name == "kubelet" })
	former["kubernetes"] = a
	for _, one := range []struct {
		bundle     phasestest.Bundle
		host, want string
	}{
		{phasestest.Built(), "cp-1", "kubernetes"},
		{phasestest.Built(), "w-1", "kubelet"},
		{phasestest.Released(), "cp-1", "kubelet kubectl"},
		{phasestest.Released(), "w-1", "kubelet"},
		{former, "w-1", "kubernetes"},
	} {
		c.Artifacts = one.bundle
		h, _ := c.Host(one.host)
		p, err := c.Kubelet(h)
		var files []string
		for _, s := range p.Stage {
			files = append(files, path.Base(s.Touches()[0].Name))
		}
		if got := strings.Join(files, " "); got != one.want || err != nil {
			t.Errorf("%s gets %q, want %q: %v", one.host, got, one.want, err)
		}
	}
}

func TestImage(t *testing.T) {
	c := phasestest.Cluster(t, phasestest.OneAndTwo()...)
	if i, err := c.Image("pause"); err != nil || i.Ref != "muster.local/pause:1.0.0" || i.Blob.SHA256 == "" || i.Blob.Compressed == "" {
		t.Errorf("%+v, %v", i, err)
	}
	for _, name := range []string{"runc", "nothing"} {
		if _, err := c.Image(name); err == nil || !strings.Contains(err.Error(), name) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestServiceIP(t *testing.T) {
	dual := phasestest.Cluster(t, "network: {pods: [10.244.0.0/16, \"2001:db8:1::/48\"], services: [10.96.0.0/24, \"2001:db8:2::/120\"]}",
		"hosts: [{name: cp-1, address: [192.0.2.1, \"2001:db8::1\"], roles: [control-plane, etcd]}]")
	for n, want := range map[int]string{1: "[10.96.0.1 2001:db8:2::1]", 10: "[10.96.0.10 2001:db8:2::a]", 255: "[10.96.0.255 2001:db8:2::ff]"} {
		if got, err := dual.ServiceIP(n); err != nil || fmt.Sprint(got) != want {
			t.Errorf("number %d: %v, %v; want %s", n, got, err, want)
		}
	}
	if got, err := dual.ServiceIP(256); err == nil {
		t.Errorf("a /24 has no number 256: %v", got)
	}
}

func TestNodes(t *testing.T) {
	c := phasestest.Cluster(t, "hosts:", "- {name: cp-1, address: 192.0.2.1, roles: [control-plane]}",
		"- {name: db-1, address: 192.0.2.2, roles: [etcd]}", "- {name: w-1, address: 192.0.2.3, roles: [worker]}")
	var names []string
	for _, h := range c.Nodes() {
		names = append(names, h.Name)
	}
	if fmt.Sprint(names) != "[cp-1 w-1]" || c.ControlPlane().Name != "cp-1" || !c.ControlPlane().Has(inventory.ControlPlane) {
		t.Errorf("nodes %v, control plane %s", names, c.ControlPlane().Name)
	}
}

func TestObjectsGoIntoTheirCollections(t *testing.T) {
	c := phasestest.Cluster(t, phasestest.OneAndTwo()...)
	for want, o := range map[string]addons.Object{
		"/api/v1/namespaces/kube-system/services/a":           {APIVersion: "v1", Kind: "Service", Namespace: "kube-system", Name: "a"},
		"/api/v1/namespaces/a":                                {APIVersion: "v1", Kind: "Namespace", Name: "a"},
		"/apis/apps/v1/namespaces/x/deployments/a":            {APIVersion: "apps/v1", Kind: "Deployment", Namespace: "x", Name: "a"},
		"/apis/rbac.authorization.k8s.io/v1/clusterroles/a":   {APIVersion: "rbac.authorization.k8s.io/v1", Kind: "ClusterRole", Name: "a"},
		"/apis/policy/v1/namespaces/x/poddisruptionbudgets/a": {APIVersion: "policy/v1", Kind: "PodDisruptionBudget", Namespace: "x", Name: "a"},
	} {
		steps, err := c.Objects(addons.Addon{Objects: []addons.Object{o}})
		if err != nil || fmt.Sprint(steps) != "[object "+want+"]" {
			t.Errorf("%v, %v; want %s", steps, err, want)
		}
	}
	unknown := addons.Addon{Name: "x", Objects: []addons.Object{{APIVersion: "v1", Kind: "Gizmo", Name: "a"}}}
	if _, err := c.Objects(unknown); err == nil || !strings.Contains(err.Error(), "Gizmo") {
		t.Errorf("an unknown kind: %v", err)
	}
}

// Keys come from a control plane that has them all, and never from one that was cut
// off while it copied them: it would create those that it lacks anew.
func TestControlPlaneThatOthersCopy(t *testing.T) {
	c := phasestest.Cluster(t, "hosts:", "- {name: cp-1, address: 192.0.2.1, roles: [control-plane, etcd]}",
		"- {name: cp-2, address: 192.0.2.2, roles: [control-plane, etcd]}", "- {name: cp-3, address: 192.0.2.3, roles: [control-plane, etcd]}")
	for want, found := range map[string]map[string]facts.Facts{
		"cp-1": nil,
		"cp-2": {"cp-1": {Signs: true}, "cp-2": {Serves: true, Signs: true}, "cp-3": {Serves: true, Signs: true}},
		"cp-3": {"cp-1": {}, "cp-2": {Serves: true}, "cp-3": {Signs: true}},
	} {
		c.Facts = found
		if got := c.ControlPlane().Name; got != want {
			t.Errorf("%+v: %s, want %s", found, got, want)
		}
	}
	c.Facts = map[string]facts.Facts{"cp-1": {}, "cp-2": {Serves: true}}
	if got := c.ControlPlane().Name; got != "cp-2" {
		t.Errorf("%s has no keys, and cp-2 runs the cluster", got)
	}
}
