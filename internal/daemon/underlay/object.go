// SPDX-License-Identifier: Apache-2.0

package underlay

import (
	"encoding/json"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"time"

	"github.com/muster-project/muster/internal/kube"
)

// Values of labels.Manager.
const (
	manager  = "muster-addresses"
	tests    = "muster-test"
	services = "ipallocator.k8s.io" // of addresses of Services (pkg/registry/core/service/ipallocator, ControllerName)
)

// labels of IPAddress objects.
type labels struct {
	// Manager is a label of Kubernetes (k8s.io/api/networking/v1, LabelManagedBy): API servers leave
	// objects with another value than their own alone.
	Manager string `json:"ipaddress.kubernetes.io/managed-by,omitempty"`
	// Pod is the UID of the pod that has the address.
	Pod string `json:"muster-project.github.io/pod,omitempty"`
	// Set is the UID of the StatefulSet for whose pods the address is kept.
	Set string `json:"muster-project.github.io/stateful-set,omitempty"`
}

// metadata is kube.Meta with only some labels and annotations, as the allocator holds all pods of the cluster.
type metadata struct {
	Namespace       string       `json:"namespace,omitempty"`
	Name            string       `json:"name"`
	UID             string       `json:"uid,omitempty"`
	ResourceVersion string       `json:"resourceVersion,omitempty"`
	Created         time.Time    `json:"creationTimestamp,omitzero"`
	Labels          labels       `json:"labels,omitzero"`
	Annotations     annotations  `json:"annotations,omitzero"`
	OwnerReferences []kube.Owner `json:"ownerReferences,omitempty"`
}

// ipAddress is an IPAddress of networking.k8s.io/v1.
type ipAddress struct {
	APIVersion string   `json:"apiVersion"`
	Kind       string   `json:"kind"`
	Metadata   metadata `json:"metadata"`
	Spec       struct {
		ParentRef parent `json:"parentRef"`
	} `json:"spec"`
}

// parent names the pod. It cannot be changed; pods of StatefulSets keep their names.
type parent struct {
	Resource  string `json:"resource"`
	Namespace string `json:"namespace"`
	Name      string `json:"name"`
}

func (i ipAddress) meta() metadata { return i.Metadata }

// addr returns the address. The API server accepts no other names.
func (i ipAddress) addr() netip.Addr {
	a, _ := netip.ParseAddr(i.Metadata.Name)
	return a
}

// selecting returns the path of the addresses with some labels.
func selecting(selector string) string {
	return kube.IPAddresses + "?labelSelector=" + url.QueryEscape(selector)
}

// pod has the used fields of a Pod.
type pod struct {
	Metadata metadata
	Status   struct {
		Phase  string
		PodIPs []struct{ IP netip.Addr }
	}
}

func (p pod) meta() metadata { return p.Metadata }

func (p pod) String() string { return p.Metadata.Namespace + "/" + p.Metadata.Name }

func (p pod) parent() parent { return parent{"pods", p.Metadata.Namespace, p.Metadata.Name} }

// ended reports whether the pod has no network any more: the kubelet reports these phases so that
// others can release what the pod had (pkg/kubelet/status/status_manager.go, mergePodStatus).
func (p pod) ended() bool { return p.Status.Phase == "Succeeded" || p.Status.Phase == "Failed" }

// uses reports whether the kubelet has reported this address of the pod.
func (p pod) uses(a netip.Addr) bool {
	return slices.ContainsFunc(p.Status.PodIPs, func(has struct{ IP netip.Addr }) bool { return has.IP == a })
}

// set returns the UID of the StatefulSet for whose pod the address is kept, or "".
func (p pod) set() string {
	for _, o := range p.Metadata.OwnerReferences {
		if o.Controller && o.Kind == "StatefulSet" && p.Metadata.Annotations.Fixed == "true" {
			return o.UID
		}
	}
	return ""
}

// object is what only has metadata that is used.
type object struct{ Metadata metadata }

func (o object) meta() metadata { return o.Metadata }

// create returns the request that reserves an address for a pod.
func create(a netip.Addr, of parent, l labels) (kube.Call, error) {
	object := ipAddress{APIVersion: "networking.k8s.io/v1", Kind: "IPAddress", Metadata: metadata{Name: a.String(), Labels: l}}
	object.Spec.ParentRef = of
	body, err := json.Marshal(object)
	return kube.Call{Method: http.MethodPost, Path: kube.IPAddresses, ContentType: "application/json", Body: body}, err
}

// pass returns the request that gives a kept address to the next pod with the same name. The API
// server refuses it if the object has changed meanwhile.
func pass(i ipAddress, p pod) kube.Call {
	return kube.PatchOf(kube.IPAddresses+"/"+i.Metadata.Name, kube.PatchMeta{
		ResourceVersion: i.Metadata.ResourceVersion, Labels: map[string]*string{"muster-project.github.io/pod": &p.Metadata.UID},
	})
}

// remove returns the request that releases an address, unless the object has changed meanwhile.
func remove(i ipAddress) kube.Call {
	return kube.DeleteUnchanged(kube.IPAddresses+"/"+i.Metadata.Name, i.Metadata.UID, i.Metadata.ResourceVersion)
}
