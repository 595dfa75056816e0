// SPDX-License-Identifier: Apache-2.0

package main

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/cache"
)

func pod(name, node string, phase v1.PodPhase, ips ...string) *v1.Pod {
	p := &v1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "a", Name: name}, Spec: v1.PodSpec{NodeName: node}, Status: v1.PodStatus{Phase: phase}}
	for _, ip := range ips {
		p.Status.PodIPs = append(p.Status.PodIPs, v1.PodIP{IP: ip})
	}
	return p
}

// informer starts an informer like the controller's, and returns it with its updates.
func informer(t *testing.T, all *pods) (cache.SharedIndexInformer, chan *v1.Pod) {
	t.Helper()
	i, updates := cache.NewSharedIndexInformer(all, &v1.Pod{}, 0, nil), make(chan *v1.Pod, 100)
	if _, err := i.AddEventHandler(cache.ResourceEventHandlerFuncs{UpdateFunc: func(_, o any) { updates <- o.(*v1.Pod) }}); err != nil {
		t.Fatal(err)
	}
	go i.Run(t.Context().Done())
	if !cache.WaitForCacheSync(t.Context().Done(), i.HasSynced) {
		t.Fatal("no list")
	}
	return i, updates
}

func next(t *testing.T, updates chan *v1.Pod, name, ip string) {
	t.Helper()
	select {
	case p := <-updates:
		if p.Name != name || len(p.Status.PodIPs) == 0 && ip != "" || len(p.Status.PodIPs) > 0 && p.Status.PodIPs[0].IP != ip {
			t.Errorf("got %s with %v, want %s with %q", p.Name, p.Status.PodIPs, name, ip)
		}
	case <-time.After(10 * time.Second):
		t.Fatalf("no update of %s", name)
	}
}

// The controller has the address of a new pod as soon as a CNI plugin has assigned it.
func TestAddressesOfTheRuntime(t *testing.T) {
	dir := results{dir: t.TempDir(), netns: t.TempDir()}
	write := func(path, text string) {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	all := newPods("w-1")
	all.OnAdd(pod("new", "w-1", v1.PodPending), true)
	all.OnAdd(pod("far", "w-2", v1.PodRunning, "10.244.2.2"), true)
	all.OnAdd(pod("done", "w-2", v1.PodSucceeded, "10.244.2.3"), true)
	i, updates := informer(t, all)
	for name, want := range map[string]int{"new": 0, "far": 1, "done": 0} {
		if o, ok, err := i.GetIndexer().GetByKey("a/" + name); err != nil || !ok || len(o.(*v1.Pod).Status.PodIPs) != want {
			t.Errorf("%s: %v, %v", name, o, err)
		}
	}

	go func() { _ = dir.follow(t.Context(), all) }() // it ends with the test
	const text = `{"ifName": "eth0", "netns": "/var/run/netns/cni-1", "cniArgs": [["K8S_POD_NAMESPACE", "a"], ["K8S_POD_NAME", "new"]], "result": {"ips": [{"address": "10.244.1.5/24"}]}}`
	write(dir.netns+"/cni-1", "")
	write(filepath.Join(dir.dir, "muster-1-eth0"), text[:50])
	write(filepath.Join(dir.dir, "muster-1-eth0"), text)
	next(t, updates, "new", "10.244.1.5")
	all.OnUpdate(nil, pod("new", "w-1", v1.PodRunning, "10.244.1.77")) // from before a reboot
	next(t, updates, "new", "10.244.1.5")
	all.repeat()
	next(t, updates, "new", "10.244.1.5")

	if err := os.Remove(dir.netns + "/cni-1"); err != nil {
		t.Fatal(err)
	}
	if err := dir.read(all); err != nil {
		t.Fatal(err)
	}
	next(t, updates, "new", "10.244.1.77")
	all.OnDelete(cache.DeletedFinalStateUnknown{Key: "a/new", Obj: pod("new", "w-1", v1.PodRunning)})
	all.OnUpdate(nil, pod("far", "w-2", v1.PodFailed, "10.244.2.2"))
	next(t, updates, "far", "")
	if _, ok, _ := i.GetIndexer().GetByKey("a/new"); ok {
		t.Error("a deleted pod is there")
	}
}

func TestTrim(t *testing.T) {
	p := pod("web", "w-1", v1.PodRunning, "10.244.1.5")
	p.Labels, p.Annotations = map[string]string{"app": "web"}, map[string]string{"text": "long"}
	p.Spec.Containers = []v1.Container{{Name: "main", Command: []string{"web"}, Ports: []v1.ContainerPort{{Name: "http", ContainerPort: 80}}}, {Name: "other"}}
	got, err := trim(p)
	if err != nil {
		t.Fatal(err)
	}
	out := got.(*v1.Pod)
	if out.Labels["app"] != "web" || len(out.Spec.Containers) != 1 || out.Spec.Containers[0].Ports[0].Name != "http" || out.Status.PodIPs[0].IP != "10.244.1.5" {
		t.Errorf("policies need more than %+v", out)
	}
	if out.Annotations != nil || out.Spec.Containers[0].Command != nil {
		t.Errorf("more than policies need: %+v", out)
	}
}
