// SPDX-License-Identifier: Apache-2.0

package underlay

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/netip"
	"time"

	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/inventory"
)

// LongestTest is the age from which an object of a test was left by a control plane that has lost its
// power, and not by a test that still runs.
const LongestTest = time.Hour

// Reservations are addresses for test pods, which are not in the API, so that [Allocator] neither
// assigns nor releases them.
type Reservations struct {
	API kube.API
	As  kube.Credentials

	uids []string
}

// Reserve reserves one address of each family of the ranges for each of the UIDs. It fails if too few
// are free; Release then releases those that it has reserved. It also releases what tests have left
// more than an hour before now.
func (r *Reservations) Reserve(ctx context.Context, ranges []inventory.AddressRange, uids []string, now time.Time) error {
	all, err := list(ctx, r.API, r.As, "ipaddress.kubernetes.io/managed-by!="+services)
	if err != nil {
		return err
	}
	taken := map[netip.Addr]bool{}
	for _, one := range all {
		if one.Metadata.Labels.Manager != tests || now.Sub(one.Metadata.Created) <= LongestTest {
			taken[one.addr()] = true
		} else if err := r.release(ctx, one); err != nil {
			return err
		}
	}
	for i, uid := range uids {
		r.uids = append(r.uids, uid)
		for _, f := range families(ranges) {
			ok, err := r.reserve(ctx, ranges, f, uid, taken)
			if err != nil {
				return err
			}
			if !ok {
				return fmt.Errorf("the test needs %d free %s addresses of network.underlay.addresses, and there are %d: add some to the inventory, or test fewer hosts", len(uids), f, i)
			}
		}
	}
	return nil
}

// reserve reports whether an address was free.
func (r *Reservations) reserve(ctx context.Context, ranges []inventory.AddressRange, f family, uid string, taken map[netip.Addr]bool) (bool, error) {
	for {
		address, ok := free(ranges, f, uid, func(a netip.Addr) bool { return taken[a] })
		if !ok {
			return false, nil
		}
		taken[address] = true
		request, err := create(address, parent{"pods", testNamespace, uid}, labels{Manager: tests, Pod: uid})
		if err != nil {
			return false, err
		}
		if _, err := r.API.Call(ctx, r.As, request); err == nil {
			return true, nil
		} else if !kube.IsConflict(err) { // a pod has got it meanwhile
			return false, fmt.Errorf("reserve %s for a test pod: %w", address, err)
		}
	}
}

// Release releases all addresses that Reserve has reserved.
func (r *Reservations) Release(ctx context.Context) error {
	var errs []error
	for _, uid := range r.uids {
		_, err := r.API.Call(ctx, r.As, kube.Call{Method: http.MethodDelete, Path: selecting(ofPods(uid))})
		if err != nil {
			errs = append(errs, fmt.Errorf("release the addresses of the test pod %s: %w", uid, err))
		}
	}
	r.uids = nil
	return errors.Join(errs...)
}

func (r *Reservations) release(ctx context.Context, one ipAddress) error {
	if _, err := r.API.Call(ctx, r.As, remove(one)); err != nil && !kube.IsNotFound(err) {
		return fmt.Errorf("release %s, which an earlier test has left: %w", one.addr(), err)
	}
	return nil
}

const testNamespace = "kube-system"

// TestPod returns what a runtime passes to CNI plugins, as CNI_ARGS and as capabilities, so that
// [Plugin] gives a pod the addresses that are reserved for a UID.
func TestPod(uid string) (args [][2]string, capabilities map[string]any) {
	// Without the first one, other plugins refuse the rest.
	args = [][2]string{{"IgnoreUnknown", "1"}, {"K8S_POD_NAMESPACE", testNamespace}, {"K8S_POD_NAME", uid}, {"K8S_POD_UID", uid}}
	return args, map[string]any{"io.kubernetes.cri.pod-annotations": annotations{Network: inventory.UnderlayCNI}}
}
