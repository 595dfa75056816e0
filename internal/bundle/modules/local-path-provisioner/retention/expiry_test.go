// SPDX-License-Identifier: Apache-2.0

package retention

import (
	"slices"
	"testing"
	"time"

	v1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/kubernetes/fake"
	listers "k8s.io/client-go/listers/core/v1"
	k8stesting "k8s.io/client-go/testing"
	"k8s.io/client-go/tools/cache"
)

var now = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)

func released(name, dir string, age time.Duration) *v1.PersistentVolume {
	v := &v1.PersistentVolume{}
	v.Name, v.Finalizers, v.Annotations = name, []string{finalizer}, map[string]string{provisionedBy: "local", selectedNode: "w-1"}
	v.Spec.PersistentVolumeReclaimPolicy, v.Spec.Local = v1.PersistentVolumeReclaimDelete, &v1.LocalVolumeSource{Path: dir + "/" + name}
	v.Status = v1.PersistentVolumeStatus{Phase: v1.VolumeReleased, LastPhaseTransitionTime: &metav1.Time{Time: now.Add(-age)}}
	return v
}

func TestExpiry(t *testing.T) {
	const day = 24 * time.Hour
	retained, bound, foreign := released("retained", "/a", 30*day), released("bound", "/a", 30*day), released("foreign", "/a", 30*day)
	retained.Spec.PersistentVolumeReclaimPolicy, bound.Status.Phase, foreign.Annotations[provisionedBy] = v1.PersistentVolumeReclaimRetain, v1.VolumeBound, "other"
	volumes, nodes := cache.NewIndexer(cache.MetaNamespaceKeyFunc, nil), cache.NewIndexer(cache.MetaNamespaceKeyFunc, nil)
	for _, v := range []*v1.PersistentVolume{
		retained, bound, foreign, released("expired", "/a", 7*day), released("other-disk", "/b", 6*day), released("old", "/a", 5*day), released("new", "/a", time.Minute),
	} {
		if err := volumes.Add(v); err != nil {
			t.Fatal(err)
		}
	}
	var got []string
	client := fake.NewSimpleClientset()
	client.PrependReactor("*", "*", func(a k8stesting.Action) (bool, runtime.Object, error) {
		switch a := a.(type) {
		case k8stesting.DeleteAction:
			got = append(got, a.GetName())
			return true, nil, volumes.Delete(released(a.GetName(), "", 0))
		case k8stesting.CreateAction:
			got = append(got, a.GetObject().(*v1.Event).Reason)
		}
		return true, nil, nil
	})
	e := expiry{client, "local", listers.NewPersistentVolumeLister(volumes), listers.NewNodeLister(nodes), map[string]deletion{}}
	for i, step := range []struct {
		report string
		want   []string
	}{
		{"", []string{"expired"}},
		{"", nil},
		{`{"directories": ["/a"], "time": "1"}`, []string{"old", "VolumeDeletedEarly"}},
		{`{"directories": ["/a"], "time": "1"}`, nil}, // the node has not measured again
		{`{"directories": ["/a"], "time": "2"}`, []string{"new", "VolumeDeletedEarly"}},
		{`{"directories": ["/a"], "time": "3"}`, nil},
	} {
		got = nil
		if err := nodes.Update(&v1.Node{ObjectMeta: metav1.ObjectMeta{Name: "w-1", Annotations: map[string]string{lowDisk: step.report}}}); err != nil {
			t.Fatal(err)
		}
		if err := e.check(t.Context(), now.Add(time.Duration(i)*time.Minute)); err != nil || !slices.Equal(got, step.want) {
			t.Errorf("with the report %q: %v, %v; want %v", step.report, got, err, step.want)
		}
	}
}

func TestDataIsDeletedOnlyWithItsObject(t *testing.T) {
	v := released("data", "/a", time.Minute)
	if (guarded{}).ShouldDelete(t.Context(), v) {
		t.Error("a released volume is deleted")
	}
	v.DeletionTimestamp = &metav1.Time{Time: now}
	if !(guarded{}).ShouldDelete(t.Context(), v) {
		t.Error("the data of a deleted PersistentVolume stays")
	}
}
