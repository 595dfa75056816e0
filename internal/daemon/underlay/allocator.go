// SPDX-License-Identifier: Apache-2.0

package underlay

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/poll"
	"github.com/muster-project/muster/inventory"
)

// Allocator assigns addresses to pods, and releases those of pods that have ended. Several may run
// at the same time: the API server creates an object, and so an address, only once. Two of them
// may reserve two addresses for one pod, which uses one, and has both until it ends.
type Allocator struct {
	API     kube.StreamAPI
	As      kube.Credentials
	Network inventory.Underlay
	Logf    func(format string, args ...any)

	pods      cache[pod]
	sets      cache[object] // StatefulSets
	addresses cache[ipAddress]

	exhausted map[string]bool // UIDs of pods whose lack of an address was reported
	errors    map[string]bool // that were logged since the last pass without any
}

// retry is the pause after an error.
const retry = time.Second

// running selects the pods that have a network of their own, from when they are assigned to a node
// until they have ended.
const running = "spec.hostNetwork=false,spec.nodeName!=," + kube.Unfinished

// Run works until ctx ends.
func (a *Allocator) Run(ctx context.Context) error {
	changed := make(chan struct{}, 1)
	var followers sync.WaitGroup
	defer followers.Wait()
	followers.Go(func() { follow(ctx, a, &a.pods, kube.Where(kube.Pods, running), changed) })
	followers.Go(func() { follow(ctx, a, &a.sets, kube.StatefulSets, changed) })
	followers.Go(func() {
		follow(ctx, a, &a.addresses, selecting("ipaddress.kubernetes.io/managed-by!="+services), changed)
	})
	for {
		var again <-chan time.Time
		if !a.Once(ctx) {
			again = time.After(retry)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-changed:
		case <-again:
		}
	}
}

// follow keeps a cache up to date until ctx ends.
func follow[T interface{ meta() metadata }](ctx context.Context, a *Allocator, c *cache[T], path string, changed chan<- struct{}) {
	notify := func() {
		select {
		case changed <- struct{}{}:
		default: // a change is pending already
		}
	}
	last := ""
	for ctx.Err() == nil {
		err := kube.Follow(ctx, a.API, a.As, path, func(all []T) { c.replace(all); notify() }, func(event string, one T) { c.update(event, one); notify() })
		if err != nil && ctx.Err() == nil && err.Error() != last {
			last = err.Error()
			a.Logf("%v; trying again every %s", err, retry)
		}
		poll.Sleep(ctx, retry)
	}
}

// Once compares the pods with the addresses, and corrects these. It reports whether it had no error.
func (a *Allocator) Once(ctx context.Context) (ok bool) {
	pods, sets, addresses := a.pods.all(), a.sets.all(), a.addresses.all()
	if pods == nil || sets == nil || addresses == nil {
		return true // what is missing is yet to be received
	}
	s := survey(pods, sets, addresses)
	ok = true
	for _, one := range addresses {
		if one.Metadata.Labels.Manager == manager {
			ok = a.succeeds(a.review(ctx, one, s)) && ok
		}
	}
	for uid, p := range pods {
		if wanted, err := wants(a.Network.Namespaces, p.Metadata.Namespace, p.Metadata.Annotations); err != nil || !wanted {
			continue // the plugin reports an invalid annotation
		}
		for _, f := range families(a.Network.Addresses) {
			if len(s.has[share{uid, f}]) == 0 {
				ok = a.succeeds(a.assign(ctx, p, f, s)) && ok
			}
		}
	}
	if ok {
		a.errors = nil
	}
	maps.DeleteFunc(a.exhausted, func(uid string, _ bool) bool { _, exists := pods[uid]; return !exists })
	return ok
}

// state is what was last received of the cluster.
type state struct {
	pods  map[parent]pod
	sets  map[string]object
	has   map[share][]netip.Addr // without those that are kept for a next pod
	kept  map[parent][]ipAddress // for the next pod of that name
	taken map[netip.Addr]bool
}

// share is what a pod gets one address of.
type share struct {
	pod string // its UID
	family
}

func survey(pods map[string]pod, sets map[string]object, addresses map[string]ipAddress) state {
	s := state{pods: map[parent]pod{}, sets: sets, has: map[share][]netip.Addr{}, kept: map[parent][]ipAddress{}, taken: map[netip.Addr]bool{}}
	for _, p := range pods {
		s.pods[p.parent()] = p
	}
	for _, one := range addresses {
		s.taken[one.addr()] = true
		if of := one.Metadata.Labels; of.Manager != manager {
			continue // an administrator has reserved it
		} else if _, exists := pods[of.Pod]; exists {
			s.has[share{of.Pod, familyOf(one.addr())}] = append(s.has[share{of.Pod, familyOf(one.addr())}], one.addr())
		} else if of.Set != "" {
			s.kept[one.Spec.ParentRef] = append(s.kept[one.Spec.ParentRef], one)
		}
	}
	return s
}

// keeps reports whether an address is for the next pod of its StatefulSet.
func (s state) keeps(one ipAddress) bool {
	if _, exists := s.sets[one.Metadata.Labels.Set]; !exists {
		return false
	}
	p, runs := s.pods[one.Spec.ParentRef]
	return !runs || p.set() == one.Metadata.Labels.Set && len(s.has[share{p.Metadata.UID, familyOf(one.addr())}]) == 0
}

// review releases an address that no pod needs.
func (a *Allocator) review(ctx context.Context, one ipAddress, s state) error {
	p, runs := s.pods[one.Spec.ParentRef]
	if runs && one.Metadata.Labels.Pod == p.Metadata.UID {
		// Two allocators may have reserved one. Then the kubelet reports which of them the pod uses.
		if has := s.has[share{p.Metadata.UID, familyOf(one.addr())}]; !p.uses(one.addr()) && slices.ContainsFunc(has, p.uses) {
			return a.write(ctx, remove(one), "release %s, as the pod %s uses another address", one.addr(), p)
		}
		return nil
	}
	if a.Network.Has(one.addr()) && s.keeps(one) {
		return nil
	}
	of := one.Spec.ParentRef
	if exists, err := a.exists(ctx, of, one.Metadata.Labels.Pod); err != nil || exists {
		return err
	}
	return a.write(ctx, remove(one), "release %s, as the pod %s/%s has ended", one.addr(), of.Namespace, of.Name)
}

// exists reports whether a pod has not ended, as the API server has it now: what was received of the
// pods may be older than the addresses.
func (a *Allocator) exists(ctx context.Context, of parent, uid string) (bool, error) {
	p, err := get[pod](ctx, a, kube.Object(kube.Pods, of.Namespace, of.Name))
	if kube.IsNotFound(err) {
		return false, nil
	}
	return err == nil && p.Metadata.UID == uid && !p.ended(), err
}

// succeeds logs an error, but not with each attempt.
func (a *Allocator) succeeds(err error) bool {
	if err == nil {
		return true
	}
	if !a.errors[err.Error()] {
		a.Logf("%v; trying again every %s", err, retry)
		remember(&a.errors, err.Error())
	}
	return false
}

func remember[K comparable](set *map[K]bool, key K) {
	if *set == nil {
		*set = map[K]bool{}
	}
	(*set)[key] = true
}

// assign gives a pod the address that was kept for it, or a free one.
func (a *Allocator) assign(ctx context.Context, p pod, f family, s state) error {
	for _, one := range s.kept[p.parent()] {
		if one.Metadata.Labels.Set == p.set() && familyOf(one.addr()) == f && a.Network.Has(one.addr()) {
			if exists, err := a.exists(ctx, p.parent(), p.Metadata.UID); err != nil || !exists {
				return err
			}
			return a.write(ctx, pass(one, p), "give the pod %s its previous address %s", p, one.addr())
		}
	}
	// When many pods start at once, other allocators have assigned addresses that are yet to be received.
	assigned, err := Assigned(ctx, a.API, a.As, p.Metadata.UID)
	if err != nil || slices.ContainsFunc(assigned[p.Metadata.UID], func(b netip.Addr) bool { return familyOf(b) == f }) {
		return err
	}
	for {
		address, ok := free(a.Network.Addresses, f, p.String(), func(b netip.Addr) bool { return s.taken[b] })
		if !ok {
			return a.report(ctx, p, f)
		}
		s.taken[address] = true
		request, err := create(address, p.parent(), labels{Manager: manager, Pod: p.Metadata.UID, Set: p.set()})
		if err != nil {
			return err
		}
		if _, err = a.API.Call(ctx, a.As, request); err == nil {
			a.Logf("the pod %s has the address %s", p, address)
			if p.Metadata.Annotations.Fixed == "true" && p.set() == "" {
				return a.warn(ctx, p, "NoFixedAddress", "only pods of StatefulSets keep their addresses: the pod that replaces this one gets another one")
			}
			return nil
		} else if !kube.IsConflict(err) {
			return fmt.Errorf("reserve %s for the pod %s: %w", address, p, err)
		}
		// Another allocator may have been faster, for this pod or for another one.
		other, err := get[ipAddress](ctx, a, kube.IPAddresses+"/"+address.String())
		if err != nil && !kube.IsNotFound(err) {
			return err
		}
		if err == nil && other.Metadata.Labels.Pod == p.Metadata.UID {
			return nil
		}
	}
}

// write changes an object, unless another allocator has done so since it was received.
func (a *Allocator) write(ctx context.Context, request kube.Call, format string, args ...any) error {
	_, err := a.API.Call(ctx, a.As, request)
	switch {
	case kube.IsConflict(err) || kube.IsNotFound(err):
		return nil
	case err != nil:
		return fmt.Errorf("%s: %w", fmt.Sprintf(format, args...), err)
	}
	a.Logf(format, args...)
	return nil
}

func get[T any](ctx context.Context, a *Allocator, path string) (out T, err error) {
	body, err := a.API.Call(ctx, a.As, kube.Call{Method: http.MethodGet, Path: path})
	if err != nil {
		return out, fmt.Errorf("read %s: %w", path, err)
	}
	err = json.Unmarshal(body, &out)
	return out, err
}

// report creates an Event of a pod for which there is no address.
func (a *Allocator) report(ctx context.Context, p pod, f family) error {
	if a.exhausted[p.Metadata.UID] {
		return nil
	}
	message := fmt.Sprintf("all %s addresses for pods are in use: add some to network.underlay.addresses in the inventory and run `muster apply`, "+
		"or delete pods that do not need one", f)
	if err := a.warn(ctx, p, "NoAddress", message); err != nil {
		return err
	}
	remember(&a.exhausted, p.Metadata.UID)
	return nil
}

// warn creates an Event of a pod, once for each reason.
func (a *Allocator) warn(ctx context.Context, p pod, reason, message string) error {
	now := time.Now().UTC().Format(time.RFC3339)
	event, err := json.Marshal(map[string]any{
		"apiVersion": "v1", "kind": "Event", "type": "Warning", "reason": reason, "message": message,
		"metadata":       metadata{Namespace: p.Metadata.Namespace, Name: strings.ToLower(reason) + "-" + p.Metadata.UID},
		"involvedObject": map[string]string{"apiVersion": "v1", "kind": "Pod", "namespace": p.Metadata.Namespace, "name": p.Metadata.Name, "uid": p.Metadata.UID},
		"source":         map[string]string{"component": manager}, "count": 1, "firstTimestamp": now, "lastTimestamp": now,
	})
	if err != nil {
		return err
	}
	_, err = a.API.Call(ctx, a.As, kube.Call{
		Method: http.MethodPost, Path: kube.In(kube.Events, p.Metadata.Namespace), ContentType: "application/json", Body: event,
	})
	if err != nil && !kube.IsConflict(err) { // another allocator has reported it
		return fmt.Errorf("create the Event %s of the pod %s: %w", reason, p, err)
	}
	a.Logf("the pod %s: %s", p, message)
	return nil
}
