// SPDX-License-Identifier: Apache-2.0

package workload

import (
	"encoding/json"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"sigs.k8s.io/yaml"
)

// Budgets select as Kubernetes' own selectors do.
func FuzzSelector(f *testing.F) {
	for _, seed := range []string{
		`null`, `{}`, `{"matchLabels":{"app":"cart"}}`, `{"matchLabels":{"app":""}}`,
		`{"matchExpressions":[{"key":"app","operator":"In","values":["cart","db"]}]}`,
		`{"matchExpressions":[{"key":"app","operator":"NotIn","values":["db"]},{"key":"tier","operator":"Exists"}]}`,
		`{"matchLabels":{"app":"cart"},"matchExpressions":[{"key":"tier","operator":"DoesNotExist"}]}`,
	} {
		for _, pod := range []string{`{}`, `{"app":"cart"}`, `{"app":"db","tier":"1"}`, `{"tier":""}`} {
			f.Add([]byte(seed), []byte(pod))
		}
	}
	f.Fuzz(func(t *testing.T, text, pod []byte) {
		var upstream *metav1.LabelSelector
		var set labels.Set
		if json.Unmarshal(text, &upstream) != nil || json.Unmarshal(pod, &set) != nil {
			return
		}
		selector, err := metav1.LabelSelectorAsSelector(upstream)
		if err != nil {
			return // the API server accepts no budget with it
		}
		var b Budget
		if err := json.Unmarshal(text, &b.Spec.Selector); err != nil || b.Spec.Selector.Matches(set) != selector.Matches(set) {
			t.Errorf("%s on %s: got %t, %v", text, pod, b.Spec.Selector.Matches(set), err)
		}
	})
}

func parse[T any](t *testing.T, text string) T {
	t.Helper()
	var v T
	if err := yaml.Unmarshal([]byte(text), &v); err != nil {
		t.Fatal(err)
	}
	return v
}

// The cases are those of EvictionREST.Create (pkg/registry/core/pod/storage/eviction.go).
func TestRefuses(t *testing.T) {
	const (
		ready   = "status: {phase: Running, conditions: [{type: Ready, status: 'True'}]}"
		unready = "status: {phase: Running, conditions: [{type: Ready, status: 'False'}]}"
		pending = "status: {phase: Pending}"
		all     = "status: {disruptionsAllowed: 0, currentHealthy: 2, desiredHealthy: 2, expectedPods: 2}"
		one     = "status: {disruptionsAllowed: 1, currentHealthy: 2, desiredHealthy: 1, expectedPods: 2}"
		waits   = "status: {disruptionsAllowed: 0, currentHealthy: 1, desiredHealthy: 1, expectedPods: 2}"
		broken  = "status: {disruptionsAllowed: 0, currentHealthy: 0, desiredHealthy: 1, expectedPods: 2}"
		always  = "spec: {unhealthyPodEvictionPolicy: AlwaysAllow}\n"
		failed  = "status: {conditions: [{type: DisruptionAllowed, status: 'False', reason: SyncFailed, message: no scale}]}"
	)
	for _, c := range []struct {
		name, pod, budget string
		now, forever      bool
	}{
		{"all pods have to be healthy", ready, all, true, true},
		{"one may be evicted", ready, one, false, false},
		{"another one is not ready", ready, waits, true, false},
		{"the pod that is not ready", unready, waits, false, false},
		{"one of too few", unready, broken, true, false},
		{"one of too few, which the policy allows", unready, always + broken, false, false},
		{"a pod that has not started", pending, all, false, false},
		{"a pod that ends", "metadata: {deletionTimestamp: '2026-03-01T12:00:00Z'}\n" + ready, all, false, false},
		{"no scale", ready, failed, true, true},
		{"the controller has not seen its pods yet", ready, "status: {}", true, false},
	} {
		now, forever := parse[Budget](t, c.budget).Refuses(parse[Pod](t, c.pod))
		if now != c.now || forever != c.forever {
			t.Errorf("%s: got %t, %t", c.name, now, forever)
		}
	}
}

func TestWorkload(t *testing.T) {
	for want, metadata := range map[string]string{
		"Deployment shop/cart":      "{labels: {pod-template-hash: 5d4f}, ownerReferences: [{kind: ReplicaSet, name: cart-5d4f, controller: true}]}",
		"ReplicaSet shop/cart-5d4f": "{ownerReferences: [{kind: ReplicaSet, name: cart-5d4f, controller: true}]}",
		"ReplicaSet shop/other":     "{labels: {pod-template-hash: 5d4f}, ownerReferences: [{kind: ReplicaSet, name: other, controller: true}]}",
		"StatefulSet shop/db":       "{ownerReferences: [{kind: Backup, name: x}, {kind: StatefulSet, name: db, controller: true}]}",
		"":                          "{ownerReferences: [{kind: Backup, name: x}]}",
	} {
		p := parse[Pod](t, "metadata: "+metadata)
		p.Metadata.Namespace = "shop"
		if got := p.Workload(); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
