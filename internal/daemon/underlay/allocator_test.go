// SPDX-License-Identifier: Apache-2.0

package underlay

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/netip"
	"net/url"
	"path"
	"slices"
	"strings"
	"sync"
	"testing"

	k8slabels "k8s.io/apimachinery/pkg/labels"

	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/inventory"
)

// server is an API server with the conflicts of a real one.
type server struct {
	mu        sync.Mutex
	version   int
	pods      map[string]pod // by namespace and name
	sets      []object
	addresses map[string]ipAddress
	events    []string
}

func newServer() *server { return &server{pods: map[string]pod{}, addresses: map[string]ipAddress{}} }

func refused(code int) error { return &kube.StatusError{Code: code} }

func (s *server) Call(_ context.Context, _ kube.Credentials, c kube.Call) ([]byte, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.version++
	name := path.Base(c.Path)
	switch old, exists := s.addresses[name]; {
	case strings.HasSuffix(c.Path, "/events"):
		s.events = append(s.events, string(c.Body))
		return nil, nil
	case strings.Contains(c.Path, "/pods/"):
		p, exists := s.pods[path.Base(path.Dir(path.Dir(c.Path)))+"/"+name]
		if !exists {
			return nil, refused(http.StatusNotFound)
		}
		return json.Marshal(p)
	case strings.HasPrefix(c.Path, kube.IPAddresses+"?"):
		return s.selected(c)
	case c.Method == http.MethodPost:
		var one ipAddress
		if err := json.Unmarshal(c.Body, &one); err != nil {
			return nil, err
		}
		if _, exists := s.addresses[one.Metadata.Name]; exists {
			return nil, refused(http.StatusConflict)
		}
		one.Metadata.UID, one.Metadata.ResourceVersion = fmt.Sprint("u", s.version), fmt.Sprint(s.version)
		s.addresses[one.Metadata.Name] = one
		return nil, nil
	case !exists:
		return nil, refused(http.StatusNotFound)
	case c.Method == http.MethodGet:
		return json.Marshal(old)
	case !strings.Contains(string(c.Body), fmt.Sprintf(`"resourceVersion":%q`, old.Metadata.ResourceVersion)):
		return nil, refused(http.StatusConflict)
	case c.Method == http.MethodDelete:
		delete(s.addresses, name)
		return nil, nil
	default:
		old.Metadata.ResourceVersion = fmt.Sprint(s.version)
		err := json.Unmarshal(c.Body, &struct{ Metadata *metadata }{&old.Metadata})
		old.Metadata.ResourceVersion = fmt.Sprint(s.version)
		s.addresses[name] = old
		return nil, err
	}
}

// selected returns the addresses that a label selector selects, or deletes them.
func (s *server) selected(c kube.Call) ([]byte, error) {
	request, err := url.Parse(c.Path)
	if err != nil {
		return nil, err
	}
	selector, err := k8slabels.Parse(request.Query().Get("labelSelector"))
	if err != nil {
		return nil, refused(http.StatusBadRequest)
	}
	var list struct{ Items []ipAddress }
	for _, one := range s.addresses {
		if selector.Matches(k8slabels.Set{"muster-project.github.io/pod": one.Metadata.Labels.Pod, "ipaddress.kubernetes.io/managed-by": one.Metadata.Labels.Manager}) {
			list.Items = append(list.Items, one)
			if c.Method == http.MethodDelete {
				delete(s.addresses, one.Metadata.Name)
			}
		}
	}
	return json.Marshal(list)
}

func (s *server) Stream(context.Context, kube.Credentials, kube.Call) (io.ReadCloser, error) {
	return nil, refused(http.StatusNotImplemented)
}

// runs adds a pod, or replaces the one of that name. Its StatefulSet may be empty.
func (s *server) runs(name, uid, set string, a annotations) {
	namespace, name, _ := strings.Cut(name, "/")
	p := pod{Metadata: metadata{Namespace: namespace, Name: name, UID: uid, Annotations: a}}
	if set != "" {
		p.Metadata.OwnerReferences = []kube.Owner{{Kind: "StatefulSet", UID: set, Controller: true}}
	}
	s.pods[p.String()] = p
}

// given returns the addresses by the UIDs of the pods that have them.
func (s *server) given() map[string]string {
	all := map[string]string{}
	for name, one := range s.addresses {
		all[one.Metadata.Labels.Pod] = name
	}
	return all
}

func newAllocator(t *testing.T, s *server, ranges ...string) *Allocator {
	a := &Allocator{API: s, Network: inventory.Underlay{Namespaces: []string{inventory.AnyNamespace}}, Logf: t.Logf}
	for _, r := range ranges {
		first, last, _ := strings.Cut(r, "-")
		a.Network.Addresses = append(a.Network.Addresses, inventory.AddressRange{First: netip.MustParseAddr(first), Last: netip.MustParseAddr(last)})
	}
	return a
}

// receive brings the caches up to date.
func (a *Allocator) receive(s *server) {
	s.mu.Lock()
	defer s.mu.Unlock()
	a.pods.replace(slices.DeleteFunc(slices.Collect(maps.Values(s.pods)), pod.ended))
	a.sets.replace(s.sets)
	a.addresses.replace(slices.DeleteFunc(slices.Collect(maps.Values(s.addresses)), func(i ipAddress) bool { return i.Metadata.Labels.Manager == services }))
}

func (a *Allocator) pass(t *testing.T, s *server) {
	t.Helper()
	a.receive(s)
	if !a.Once(t.Context()) {
		t.Error("the allocator had an error")
	}
}

func TestAllocator(t *testing.T) {
	s := newServer()
	a := newAllocator(t, s, "192.0.2.1-192.0.2.3")
	fixed := annotations{Fixed: "true"}
	s.sets = []object{{metadata{UID: "db"}}}
	s.runs("shop/db-0", "1", "db", fixed)
	s.runs("shop/web", "2", "", annotations{})
	s.runs("shop/usual", "3", "", annotations{Network: "flannel"})
	s.runs("kube-system/coredns", "4", "", annotations{})
	s.runs("shop/static", "5", "", annotations{Source: "file"})
	a.pass(t, s)
	before := s.given()
	if len(before) != 2 || before["1"] == "" || before["2"] == "" {
		t.Fatalf("addresses: %v", before)
	}

	t.Log("a pod that was received late keeps its address")
	a.receive(s)
	a.pods.replace(nil)
	if a.Once(t.Context()); !maps.Equal(s.given(), before) {
		t.Errorf("addresses: %v", s.given())
	}

	t.Log("pods end: only the address of the StatefulSet is kept")
	delete(s.pods, "shop/db-0")
	ended := s.pods["shop/web"]
	ended.Status.Phase = "Succeeded"
	s.pods["shop/web"] = ended
	a.pass(t, s)
	if got := s.given(); !maps.Equal(got, map[string]string{"1": before["1"]}) {
		t.Errorf("addresses: %v, before %v", got, before)
	}

	t.Log("others use the rest, and an administrator one")
	s.addresses[before["2"]] = ipAddress{Metadata: metadata{Name: before["2"]}}
	s.runs("shop/a", "6", "", annotations{})
	s.runs("shop/b", "7", "", annotations{})
	for range 3 {
		a.pass(t, s)
	}
	if len(s.given()) != 3 || len(s.events) != 1 || !strings.Contains(s.events[0], "all IPv4 addresses for pods are in use") {
		t.Errorf("addresses %v, events %q", s.given(), s.events)
	}

	t.Log("an address that the administrator has released is assigned")
	delete(s.addresses, before["2"])
	a.pass(t, s)
	if got := s.given(); len(got) != 3 || got["6"] == "" || got["7"] == "" {
		t.Errorf("addresses: %v", got)
	}

	t.Log("the next pod of the StatefulSet has the same address")
	s.runs("shop/db-0", "8", "db", fixed)
	a.pass(t, s)
	if got := s.given(); got["8"] != before["1"] {
		t.Errorf("addresses: %v, before %v", got, before)
	}

	t.Log("the StatefulSet is deleted, and a pod without an address gets it")
	s.sets = nil
	delete(s.pods, "shop/db-0")
	s.runs("shop/c", "9", "", annotations{})
	a.pass(t, s)
	a.pass(t, s)
	if got := s.given(); got["9"] != before["1"] || got["8"] != "" {
		t.Errorf("addresses: %v", got)
	}
}

// An address that is kept for the next pod of a StatefulSet is released when no such pod can get it.
func TestKeptAddress(t *testing.T) {
	fixed := annotations{Fixed: "true"}
	for name, test := range map[string]struct {
		change func(*server, *Allocator)
		next   annotations
		same   bool
		want   int // addresses in the end
	}{
		"the next pod gets it":            {func(*server, *Allocator) {}, fixed, true, 1},
		"the pod is no longer to keep it": {func(*server, *Allocator) {}, annotations{}, false, 1},
		"it was removed from the inventory": {func(_ *server, a *Allocator) {
			a.Network.Addresses = newAllocator(t, nil, "192.0.2.8-192.0.2.9").Network.Addresses
		}, fixed, false, 1},
		"the StatefulSet was deleted and created again": {func(s *server, _ *Allocator) { s.sets = []object{{metadata{UID: "db-2"}}} }, fixed, false, 1},
	} {
		t.Run(name, func(t *testing.T) {
			s := newServer()
			a := newAllocator(t, s, "192.0.2.1-192.0.2.3")
			s.sets = []object{{metadata{UID: "db"}}}
			s.runs("shop/db-0", "1", "db", fixed)
			a.pass(t, s)
			before := s.addresses[s.given()["1"]]
			delete(s.pods, "shop/db-0")
			a.pass(t, s)
			test.change(s, a)
			s.runs("shop/db-0", "2", s.sets[0].Metadata.UID, test.next)
			for range 3 {
				a.pass(t, s)
			}
			after := s.addresses[s.given()["2"]]
			if (after.Metadata.UID == before.Metadata.UID) != test.same || len(s.addresses) != test.want {
				t.Errorf("before %+v, after %+v, all %v", before, after, s.given())
			}
		})
	}
}

// A pod has two addresses for a moment if two allocators reserve different ones.
func TestSecondAddressIsReleased(t *testing.T) {
	s := newServer()
	a := newAllocator(t, s, "192.0.2.1-192.0.2.9")
	s.runs("shop/web", "1", "", annotations{})
	for _, name := range []string{"192.0.2.1", "192.0.2.2"} {
		request, err := create(netip.MustParseAddr(name), s.pods["shop/web"].parent(), labels{Manager: manager, Pod: "1"})
		if err == nil {
			_, err = s.Call(t.Context(), kube.Credentials{}, request)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	if a.pass(t, s); len(s.addresses) != 2 {
		t.Errorf("addresses before it is known which one the pod uses: %v", s.addresses)
	}
	p := s.pods["shop/web"]
	p.Status.PodIPs = []struct{ IP netip.Addr }{{netip.MustParseAddr("192.0.2.2")}}
	s.pods["shop/web"] = p
	if a.pass(t, s); len(s.addresses) != 1 || s.given()["1"] != "192.0.2.2" {
		t.Errorf("addresses: %v", s.addresses)
	}
}

// Each control plane has an allocator. They give no address to two pods, and each pod one of each family.
func TestSeveralAllocators(t *testing.T) {
	s := newServer()
	for i := range 60 {
		s.runs(fmt.Sprint("shop/", i), fmt.Sprint(i), "", annotations{})
	}
	var allocators sync.WaitGroup
	for range 3 {
		a := newAllocator(t, s, "192.0.2.10-192.0.2.49", "192.0.2.100-192.0.2.139", "2001:db8::-2001:db8::ffff:ffff:ffff:ffff")
		a.receive(s)
		allocators.Go(func() { a.Once(t.Context()) })
	}
	allocators.Wait()
	has := map[string]int{}
	for name, one := range s.addresses {
		has[fmt.Sprint(one.Metadata.Labels.Pod, netip.MustParseAddr(name).Is4())]++
	}
	if len(has) != 120 {
		t.Errorf("%d of 120 addresses", len(has))
	}
	if len(s.addresses) > 130 || len(s.events) > 0 {
		t.Errorf("%d addresses were reserved for 60 pods, events: %q", len(s.addresses), s.events)
	}
}

func TestFree(t *testing.T) {
	ranges := newAllocator(t, nil, "10.0.0.254-10.0.1.1", "2001:db8::1-2001:db8::2", "10.9.0.1-10.9.0.1").Network.Addresses
	for f, want := range map[family]string{
		ipv4: "[10.0.0.254 10.0.0.255 10.0.1.0 10.0.1.1 10.9.0.1]", ipv6: "[2001:db8::1 2001:db8::2]",
	} {
		taken := map[netip.Addr]bool{}
		for {
			a, ok := free(ranges, f, "shop/db-0", func(a netip.Addr) bool { return taken[a] })
			if !ok {
				break
			}
			taken[a] = true
		}
		if got := fmt.Sprint(slices.SortedFunc(maps.Keys(taken), netip.Addr.Compare)); got != want {
			t.Errorf("%s: %s, want %s", f, got, want)
		}
	}
}

func TestFixedAddressOfAnotherWorkload(t *testing.T) {
	s := newServer()
	s.runs("shop/web", "1", "", annotations{Fixed: "true"})
	newAllocator(t, s, "192.0.2.1-192.0.2.3").pass(t, s)
	if len(s.given()) != 1 || len(s.events) != 1 || !strings.Contains(s.events[0], "only pods of StatefulSets") {
		t.Errorf("addresses %v, events %v", s.given(), s.events)
	}
}
