// SPDX-License-Identifier: Apache-2.0

package shutdown_test

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/muster-project/muster/internal/daemon/shutdown"
	"github.com/muster-project/muster/internal/kube"
)

// machine is a host with a kubelet that ends its pods after a while, and reports them
// as ready when it begins to do so.
type machine struct {
	mu        sync.Mutex
	shutdowns chan bool
	pods      map[string]*pod // by namespace/name
	tainted   time.Time       // from when on the scheduler passes over the node
	held      bool
	locks     int
	kubelet   bool // delays the shutdown
	stopping  bool
	offline   bool // the API does not answer
	log       []string
}

// pod is one that serves at first.
type pod struct {
	owner, restart string
	phase          corev1.PodPhase
	ready, deleted bool
	refused        bool // it was an endpoint while the kubelet ended it
}

func (p *pod) endpoint() bool { return p.ready && !p.deleted }

// endpoints are the names of the pods that get new connections.
func (m *machine) endpoints() []string {
	var names []string
	for _, name := range slices.Sorted(maps.Keys(m.pods)) {
		if m.pods[name].endpoint() {
			names = append(names, name)
		}
	}
	return names
}

// look reads what the guard may change next.
func (m *machine) look(read func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	read()
}

func (m *machine) Shutdowns(context.Context) (<-chan bool, error) { return m.shutdowns, nil }

func (m *machine) Delay() (func(), error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.locks++
	return sync.OnceFunc(func() {
		m.mu.Lock()
		defer m.mu.Unlock()
		m.locks--
		m.log = append(m.log, fmt.Sprint("released with ", slices.Sorted(maps.Keys(m.pods))))
	}), nil
}

func (m *machine) Hold() (func(), error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.held = true
	return func() {
		m.mu.Lock()
		defer m.mu.Unlock()
		m.held = false
		m.log = append(m.log, fmt.Sprint("resumed with ", m.endpoints()))
		for _, p := range m.pods {
			p.ready = true
			p.refused = p.endpoint()
		}
		go func() {
			time.Sleep(5 * time.Second)
			m.mu.Lock()
			defer m.mu.Unlock()
			m.kubelet = false
			for _, p := range m.pods {
				p.ready = false
			}
			go func() {
				time.Sleep(time.Second)
				m.mu.Lock()
				defer m.mu.Unlock()
				maps.DeleteFunc(m.pods, func(_ string, p *pod) bool { return p.deleted })
			}()
		}()
	}, nil
}

func (m *machine) KubeletDelays() (bool, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.kubelet, nil
}

func (m *machine) Stopping() (bool, error) { return m.stopping, nil }

func (m *machine) Call(_ context.Context, as kube.Credentials, c kube.Call) ([]byte, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if as.Cert != "kubelet" {
		return nil, fmt.Errorf("asked as %+v", as)
	}
	if m.offline {
		return nil, syscall.ECONNREFUSED
	}
	if c.Path == "/api/v1/pods?fieldSelector=spec.nodeName%3Dw-1&limit=500" {
		return m.list()
	}
	var node corev1.Node
	switch c.Method + " " + c.Path {
	case "PATCH /api/v1/nodes/w-1/status":
		m.tainted = time.Now().Add(300 * time.Millisecond)
		return nil, nil
	case "GET /api/v1/nodes/w-1":
		if m.closed() {
			node.Spec.Taints = []corev1.Taint{{Key: corev1.TaintNodeNotReady, Effect: corev1.TaintEffectNoSchedule}}
		}
		return json.Marshal(node)
	}
	parts := strings.Split(c.Path, "/") // /api/v1/namespaces/NS/pods/NAME[/status]
	p := m.pods[parts[4]+"/"+parts[6]]
	switch {
	case c.Method == http.MethodDelete && len(parts) == 7:
		p.deleted = true
		if !m.closed() {
			m.log = append(m.log, "a replacement comes to the same node")
		}
	case c.Method == http.MethodPatch && len(parts) == 8 && strings.Contains(string(c.Body), `"status":"False"`):
		p.ready = false
	default:
		return nil, fmt.Errorf("%s %s: %s", c.Method, c.Path, c.Body)
	}
	return nil, nil
}

func (m *machine) closed() bool { return !m.tainted.IsZero() && !time.Now().Before(m.tainted) }

func (m *machine) list() ([]byte, error) {
	var list corev1.PodList
	for name, p := range m.pods {
		var item corev1.Pod
		item.Namespace, item.Name, _ = strings.Cut(name, "/")
		if p.deleted {
			item.DeletionTimestamp = &metav1.Time{Time: time.Now()}
		}
		if p.owner != "" {
			item.OwnerReferences = []metav1.OwnerReference{{Kind: p.owner, Controller: new(true)}}
		}
		item.Spec.RestartPolicy = corev1.RestartPolicy(p.restart)
		item.Status.Phase = p.phase
		status := corev1.ConditionFalse
		if p.ready {
			status = corev1.ConditionTrue
		}
		item.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: status}}
		list.Items = append(list.Items, item)
	}
	return json.Marshal(list)
}

func guard(t *testing.T, m *machine) *shutdown.Guard {
	return &shutdown.Guard{Node: "w-1", API: m, As: kube.Credentials{Cert: "kubelet"}, Host: m, Logf: t.Logf}
}

// Pods are out of their Services before the kubelet ends the first of them, and
// the host waits until all have been reported. Only those that a controller replaces
// are deleted.
func TestPodsLeaveBeforeTheyEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		deployed := &pod{owner: "ReplicaSet", restart: "Always", ready: true}
		m := &machine{shutdowns: make(chan bool), kubelet: true, pods: map[string]*pod{
			"web/deployed": deployed,
			"web/alone":    {restart: "Always", ready: true},
			"web/daemon":   {owner: "DaemonSet", restart: "Always", ready: true},
			"web/job":      {owner: "Job", restart: "Never", ready: true},
			"web/static":   {owner: "Node", restart: "Always", ready: true},
		}}
		go guard(t, m).Run(t.Context())
		synctest.Wait()
		m.look(func() {
			if m.locks != 1 {
				t.Errorf("%d locks delay a shutdown", m.locks)
			}
		})
		begun := time.Now()
		m.shutdowns <- true
		time.Sleep(time.Second)
		synctest.Wait()
		m.look(func() {
			if !m.held || len(m.endpoints()) > 0 {
				t.Errorf("after a second: kubelet held %v, endpoints %v", m.held, m.endpoints())
			}
		})
		time.Sleep(20 * time.Second)
		synctest.Wait()
		m.look(func() {
			if got := strings.Join(m.log, ", "); got != "resumed with [], released with [web/alone web/daemon web/job web/static]" || m.locks != 0 {
				t.Errorf("got %s; %d locks", got, m.locks)
			}
			if deployed.refused {
				t.Error("a pod that is replaced was an endpoint while it ended")
			}
		})
		m.shutdowns <- false // called off
		synctest.Wait()
		m.look(func() {
			if m.locks != 1 || time.Since(begun) > time.Minute {
				t.Errorf("afterwards %d locks delay a shutdown", m.locks)
			}
		})
		close(m.shutdowns)
	})
}

// Only a host that goes down takes its pods out when the service stops, and none is
// deleted: they start again with the host.
func TestLeaveLate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		web := &pod{owner: "ReplicaSet", restart: "Always", ready: true}
		m := &machine{pods: map[string]*pod{"web/a": web}}
		guard(t, m).LeaveLate(t.Context())
		if !web.endpoint() {
			t.Error("a restart of the service takes pods out")
		}
		m.stopping = true
		guard(t, m).LeaveLate(t.Context())
		if web.endpoint() || web.deleted {
			t.Errorf("after a shutdown: endpoint %v, deleted %v", web.endpoint(), web.deleted)
		}
	})
}

// Once the API answers after a boot, only the failed pods of DaemonSets are deleted. Other failed pods keep their logs.
func TestFailedDaemonsAreDeletedAfterBoot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := &machine{offline: true, pods: map[string]*pod{
			"web/rejected": {owner: "DaemonSet", phase: corev1.PodFailed},
			"web/pending":  {owner: "DaemonSet", phase: corev1.PodPending},
			"web/running":  {owner: "DaemonSet", phase: corev1.PodRunning},
			"web/job":      {owner: "Job", phase: corev1.PodFailed},
			"web/alone":    {phase: corev1.PodFailed},
		}}
		time.AfterFunc(time.Minute, func() { m.look(func() { m.offline = false }) })
		guard(t, m).AfterBoot(t.Context())
		for name, p := range m.pods {
			if want := name == "web/rejected"; p.deleted != want {
				t.Errorf("%s: deleted is %v, want %v", name, p.deleted, want)
			}
		}
	})
}
