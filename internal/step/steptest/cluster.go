// SPDX-License-Identifier: Apache-2.0

package steptest

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"path"
	"slices"
	"strings"
	"time"

	"sigs.k8s.io/yaml"

	"github.com/muster-project/muster/internal/kube"
)

// This file has what a cluster does with objects by itself: pods are evicted as
// disruption budgets allow, take the time they have to end, and start elsewhere
// if they have a controller; what has finalizers stays until they are gone.

// Add stores an object, given as YAML, below its path. Its UID is the path.
func (a *API) Add(at, text string) {
	a.t.Helper()
	o := &object{owners: map[string][]string{}}
	if err := yaml.Unmarshal([]byte(text), &o.fields); err != nil {
		a.t.Fatalf("%s: %v", at, err)
	}
	setField(o.fields, []string{"metadata", "name"}, path.Base(at))
	setField(o.fields, []string{"metadata", "uid"}, at)
	if _, below, ok := strings.Cut(at, "/namespaces/"); ok {
		namespace, _, _ := strings.Cut(below, "/")
		setField(o.fields, []string{"metadata", "namespace"}, namespace)
	}
	a.mu.Lock()
	defer a.mu.Unlock()
	a.objects[at] = o
	a.bump(o)
}

// replacementStarts is how long the pod takes that a controller makes in place
// of one that was evicted.
const replacementStarts = 2 * time.Second

// settle lets the time that has passed take effect.
func (a *API) settle() {
	for at, ends := range a.ends {
		if o := a.objects[at]; !time.Now().Before(ends) && len(o.list("metadata", "finalizers")) == 0 {
			delete(a.objects, at)
			delete(a.ends, at)
		}
	}
	for at, starts := range a.starts {
		if o := a.objects[at]; o != nil && !time.Now().Before(starts) {
			setField(o.fields, []string{"status", "phase"}, "Running")
			setField(o.fields, []string{"status", "conditions"}, ready("True"))
			delete(a.starts, at)
		}
	}
}

// countHealthy writes the status of the budgets.
func (a *API) countHealthy() {
	for _, b := range a.collection("/apis/policy/v1/poddisruptionbudgets") {
		if needs, ok := b.field("spec", "minAvailable").(float64); ok {
			healthy, expected := a.healthy(b)
			setField(b.fields, []string{"status", "currentHealthy"}, healthy)
			setField(b.fields, []string{"status", "expectedPods"}, expected)
			setField(b.fields, []string{"status", "desiredHealthy"}, int(needs))
			setField(b.fields, []string{"status", "disruptionsAllowed"}, max(0, healthy-int(needs)))
		}
	}
}

// healthy counts the pods of a budget that run, and all that should.
func (a *API) healthy(budget *object) (healthy, expected int) {
	for _, pod := range a.collection("/api/v1/pods") {
		if !budget.protects(pod) || pod.field("metadata", "deletionTimestamp") != nil {
			continue
		}
		expected++
		if pod.field("status", "phase") != "Pending" {
			healthy++
		}
	}
	return healthy, expected
}

// protects knows selectors by labels only.
func (o *object) protects(pod *object) bool {
	wanted, _ := o.field("spec", "selector", "matchLabels").(map[string]any)
	for key, value := range wanted {
		if pod.field("metadata", "labels", key) != value {
			return false
		}
	}
	return o.field("metadata", "namespace") == pod.field("metadata", "namespace")
}

// collection returns the objects below a path, or of that kind in all
// namespaces, by name.
func (a *API) collection(of string) []*object {
	var names []string
	for at := range a.objects {
		dir := path.Dir(at)
		if before, below, ok := strings.Cut(dir, "/namespaces/"); ok && dir != of {
			_, kind, _ := strings.Cut(below, "/")
			dir = before + "/" + kind
		}
		if dir == of {
			names = append(names, at)
		}
	}
	slices.Sort(names)
	all := make([]*object, len(names))
	for i, at := range names {
		all[i] = a.objects[at]
	}
	return all
}

// list answers for a whole collection; it knows the selectors for pods of a node and for ConfigMaps with one label.
func (a *API) list(target *url.URL) ([]byte, error) {
	node, byNode := strings.CutPrefix(target.Query().Get("fieldSelector"), "spec.nodeName=")
	name, byName := strings.CutPrefix(target.Query().Get("fieldSelector"), "metadata.name=")
	label, value, byLabel := strings.Cut(target.Query().Get("labelSelector"), "=")
	byLabel = byLabel && strings.HasSuffix(target.Path, "/configmaps")
	items := []json.RawMessage{}
	for _, o := range a.collection(target.Path) {
		if byNode && o.field("spec", "nodeName") != node || byName && o.field("metadata", "name") != name || byLabel && o.field("metadata", "labels", label) != value {
			continue
		}
		text, err := o.json()
		if err != nil {
			return nil, err
		}
		items = append(items, text)
	}
	return json.Marshal(map[string]any{"items": items})
}

// evict does what pkg/registry/core/pod/storage/eviction.go does. That a pod
// has several budgets it answers as a success, too.
func (a *API) evict(at string, body []byte) ([]byte, error) {
	var eviction struct{ DeleteOptions json.RawMessage }
	if err := json.Unmarshal(body, &eviction); err != nil {
		return nil, &kube.StatusError{Code: http.StatusBadRequest, Message: err.Error()}
	}
	pod := a.objects[at]
	if pod == nil {
		return nil, &kube.StatusError{Code: http.StatusNotFound, Message: at + " not found"}
	}
	var budgets []*object
	for _, b := range a.collection("/apis/policy/v1/poddisruptionbudgets") {
		if b.protects(pod) {
			budgets = append(budgets, b)
		}
	}
	a.Evictions++
	switch {
	case len(budgets) > 1:
		return []byte(`{"kind":"Status","status":"Failure","code":500,"message":"This pod has more than one PodDisruptionBudget, ` +
			`which the eviction subresource does not support."}`), nil
	case len(budgets) == 1 && fmt.Sprint(budgets[0].field("status", "disruptionsAllowed")) == "0":
		return nil, &kube.StatusError{
			Code: http.StatusTooManyRequests, Message: "Cannot evict pod as it would violate the pod's disruption budget.",
		}
	}
	a.replace(at, pod)
	if _, err := a.remove(at, eviction.DeleteOptions); err != nil {
		return nil, err
	}
	a.countHealthy() // the budget has one disruption less
	return []byte(`{"kind":"Status","status":"Success","code":201}`), nil
}

// replace starts a pod elsewhere if a ReplicaSet wants it.
func (a *API) replace(at string, pod *object) {
	for _, owner := range pod.list("metadata", "ownerReferences") {
		if owner, ok := owner.(map[string]any); ok && owner["kind"] == "ReplicaSet" {
			next := pod.clone()
			setField(next.fields, []string{"metadata", "uid"}, at+"-next")
			setField(next.fields, []string{"spec", "nodeName"}, "elsewhere")
			setField(next.fields, []string{"status", "phase"}, "Pending")
			setField(next.fields, []string{"status", "conditions"}, ready("False"))
			a.objects[at+"-next"] = next
			a.starts[at+"-next"] = time.Now().Add(replacementStarts)
		}
	}
}

// remove deletes an object. It stays for its grace period and its finalizers.
func (a *API) remove(at string, options []byte) ([]byte, error) {
	o := a.objects[at]
	if o == nil {
		return nil, &kube.StatusError{Code: http.StatusNotFound, Message: at + " not found"}
	}
	var want struct{ Preconditions struct{ UID string } }
	if len(options) > 0 {
		if err := json.Unmarshal(options, &want); err != nil {
			return nil, &kube.StatusError{Code: http.StatusBadRequest, Message: err.Error()}
		}
	}
	if uid := want.Preconditions.UID; uid != "" && uid != o.field("metadata", "uid") {
		return nil, &kube.StatusError{Code: http.StatusConflict, Message: "the UID in the precondition does not match"}
	}
	if _, ending := a.ends[at]; !ending {
		grace, _ := o.field("spec", "terminationGracePeriodSeconds").(float64)
		a.ends[at] = time.Now().Add(time.Duration(grace) * time.Second)
		setField(o.fields, []string{"metadata", "deletionTimestamp"}, time.Now().Format(time.RFC3339))
		a.bump(o)
	}
	a.settle()
	return o.json()
}

// field returns a field of the object, nil if it has none.
func (o *object) field(names ...string) any {
	var at any = o.fields
	for _, name := range names {
		fields, _ := at.(map[string]any)
		at = fields[name]
	}
	return at
}

func (o *object) list(names ...string) []any {
	list, _ := o.field(names...).([]any)
	return list
}

// ready returns the conditions of a pod.
func ready(status string) []any {
	return []any{map[string]any{"type": "Ready", "status": status}}
}
