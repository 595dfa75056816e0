// SPDX-License-Identifier: Apache-2.0

package main

import (
	"maps"
	"slices"
	"strconv"
	"sync"

	v1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/tools/cache"
)

// pods is the list of pods for the controller: those of the API, but pods of this node have the
// addresses that CNI plugins have assigned to them. It receives the API's pods as a
// cache.ResourceEventHandler, and is a cache.ListerWatcher for one informer.
type pods struct {
	node string
	// watches has the watch that belongs to the latest list.
	watches chan watch.Interface

	mu       sync.Mutex
	version  int // of the latest event
	api      map[cache.ObjectName]*v1.Pod
	assigned map[cache.ObjectName][]v1.PodIP
	events   chan watch.Event // of the latest watch; nil before the first list
}

func newPods(node string) *pods {
	return &pods{node: node, watches: make(chan watch.Interface, 1), api: map[cache.ObjectName]*v1.Pod{}}
}

// trim keeps what policies refer to, which is about a tenth of a pod: every node has all pods.
func trim(object any) (any, error) {
	pod, ok := object.(*v1.Pod)
	if !ok { // a cache.DeletedFinalStateUnknown, or trimmed before
		return object, nil
	}
	out := &v1.Pod{
		ObjectMeta: metav1.ObjectMeta{Namespace: pod.Namespace, Name: pod.Name, UID: pod.UID, ResourceVersion: pod.ResourceVersion, Labels: pod.Labels},
		Spec:       v1.PodSpec{NodeName: pod.Spec.NodeName, HostNetwork: pod.Spec.HostNetwork},
		Status:     v1.PodStatus{Phase: pod.Status.Phase, PodIPs: pod.Status.PodIPs},
	}
	for _, c := range pod.Spec.Containers {
		if len(c.Ports) > 0 {
			out.Spec.Containers = append(out.Spec.Containers, v1.Container{Ports: c.Ports})
		}
	}
	return out, nil
}

// OnAdd adds a pod of the API.
func (p *pods) OnAdd(object any, _ bool) { p.set(object.(*v1.Pod), watch.Added) }

// OnUpdate replaces a pod of the API.
func (p *pods) OnUpdate(_, object any) { p.set(object.(*v1.Pod), watch.Modified) }

// OnDelete deletes a pod.
func (p *pods) OnDelete(object any) {
	if missed, ok := object.(cache.DeletedFinalStateUnknown); ok {
		object = missed.Obj
	}
	pod := object.(*v1.Pod)
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.api, cache.MetaObjectToName(pod))
	p.send(watch.Deleted, pod)
}

func (p *pods) set(pod *v1.Pod, event watch.EventType) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.api[cache.MetaObjectToName(pod)] = pod
	p.send(event, pod)
}

// assign replaces the addresses of this node's pods.
func (p *pods) assign(assigned map[cache.ObjectName][]v1.PodIP) {
	p.mu.Lock()
	defer p.mu.Unlock()
	before := p.assigned
	p.assigned = assigned
	for name, pod := range p.api {
		if pod.Spec.NodeName == p.node && !slices.Equal(before[name], assigned[name]) {
			p.send(watch.Modified, pod)
		}
	}
}

// repeat sends the pods of this node again. The controller then writes its rules again, if a policy
// selects one of them.
func (p *pods) repeat() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, pod := range p.api {
		if pod.Spec.NodeName == p.node {
			p.send(watch.Modified, pod)
		}
	}
}

// send waits if the informer is busy. It needs no lock to continue.
func (p *pods) send(event watch.EventType, pod *v1.Pod) {
	p.version++
	if p.events != nil {
		p.events <- watch.Event{Type: event, Object: p.merged(pod)}
	}
}

// merged returns a pod for the controller, which ignores events without a new version.
func (p *pods) merged(pod *v1.Pod) *v1.Pod {
	out := *pod
	out.ResourceVersion = strconv.Itoa(p.version)
	assigned := p.assigned[cache.MetaObjectToName(pod)]
	switch {
	case pod.Status.Phase == v1.PodSucceeded || pod.Status.Phase == v1.PodFailed:
		out.Status.PodIPs = nil // another pod may have them now
	case pod.Spec.NodeName == p.node && len(assigned) > 0:
		out.Status.PodIPs = assigned // after a reboot the API has the former ones at first
	}
	return &out
}

// IsWatchListSemanticsUnSupported has the informer call List, instead of expecting all pods from a watch.
func (*pods) IsWatchListSemanticsUnSupported() bool { return true }

// List returns all pods, and begins a watch.
func (p *pods) List(metav1.ListOptions) (runtime.Object, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.events = make(chan watch.Event, 100)
	select {
	case <-p.watches: // which has not been used
	default:
	}
	p.watches <- watch.NewProxyWatcher(p.events)
	list := &v1.PodList{ListMeta: metav1.ListMeta{ResourceVersion: strconv.Itoa(p.version)}}
	for pod := range maps.Values(p.api) {
		list.Items = append(list.Items, *p.merged(pod))
	}
	return list, nil
}

// Watch returns the events since the latest list. It is called once for each, as these watches do
// not end.
func (p *pods) Watch(metav1.ListOptions) (watch.Interface, error) {
	select {
	case w := <-p.watches:
		return w, nil
	default:
		return nil, apierrors.NewResourceExpired("a new watch needs a new list")
	}
}
