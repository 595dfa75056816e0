// SPDX-License-Identifier: Apache-2.0

package kube_test

import (
	"encoding/json"
	"errors"
	"reflect"
	"testing"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	kjson "sigs.k8s.io/json"

	"github.com/muster-project/muster/internal/kube"
)

// strict decodes as the API server does: a field that the type lacks, or has in another case, is an error.
func strict[T any](t *testing.T, text []byte) (object T) {
	t.Helper()
	unknown, err := kjson.UnmarshalStrict(text, &object)
	if err := errors.Join(append(unknown, err)...); err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	return object
}

// passThrough returns an upstream value after it was read into one of our types, and written again.
func passThrough[Ours, Upstream any](t *testing.T, value Upstream) Upstream {
	t.Helper()
	text, err := json.Marshal(value)
	var ours Ours
	if err == nil {
		err = json.Unmarshal(text, &ours)
	}
	if err == nil {
		text, err = json.Marshal(ours)
	}
	if err != nil {
		t.Fatal(err)
	}
	return strict[Upstream](t, text)
}

func TestTypesHaveTheFieldsOfUpstream(t *testing.T) {
	now := metav1.NewTime(time.Unix(1800000000, 0))
	meta := metav1.ObjectMeta{
		Namespace: "shop", Name: "web", UID: "1", ResourceVersion: "2", Generation: 3, CreationTimestamp: now, DeletionTimestamp: &now,
		Labels: map[string]string{"app": "web"}, Annotations: map[string]string{"note": "text"}, Finalizers: []string{"example.org/hold"},
		OwnerReferences: []metav1.OwnerReference{{APIVersion: "apps/v1", Kind: "ReplicaSet", Name: "web", UID: "4", Controller: new(true)}},
		ManagedFields:   []metav1.ManagedFieldsEntry{{Manager: "kubectl", Operation: metav1.ManagedFieldsOperationApply, Subresource: "scale"}},
	}
	if got := passThrough[kube.ManagedMeta](t, meta); !reflect.DeepEqual(got, meta) {
		t.Errorf("got %+v, want %+v", got, meta)
	}
	condition := corev1.NodeCondition{Type: corev1.NodeReady, Status: corev1.ConditionTrue, Reason: "KubeletReady", Message: "ready", LastTransitionTime: now}
	if got := passThrough[kube.Condition](t, condition); got != condition {
		t.Errorf("got %+v, want %+v", got, condition)
	}
}

func TestUpstreamReadsWrittenObjects(t *testing.T) {
	const text = "a \"quote\", a \x7f and a\nline"
	meta, at := kube.Meta{Namespace: "shop", Name: "web", UID: "1"}, time.Unix(1800000000, 0)
	if got := strict[corev1.ConfigMap](t, kube.ConfigMap{Metadata: meta, Data: map[string]string{"key": text}}.JSON()); got.Kind != "ConfigMap" || got.Data["key"] != text {
		t.Errorf("got %+v", got)
	}
	secret := kube.Secret{Metadata: meta, SecretType: "kubernetes.io/tls", Data: map[string][]byte{"key": []byte(text)}}
	if got := strict[corev1.Secret](t, secret.JSON()); got.Kind != "Secret" || got.Type != corev1.SecretTypeTLS || string(got.Data["key"]) != text {
		t.Errorf("got %+v", got)
	}
	if got := strict[coordinationv1.Lease](t, kube.Lease{Metadata: meta}.Renewed(at)); got.Kind != "Lease" || !got.Spec.RenewTime.Time.Equal(at) {
		t.Errorf("got %+v", got)
	}
	if got := strict[policyv1.Eviction](t, kube.Evict(meta).Body); got.Name != "web" || *got.DeleteOptions.Preconditions.UID != "1" {
		t.Errorf("got %+v", got)
	}
	if got := strict[metav1.DeleteOptions](t, kube.DeleteUnchanged("/", "1", "2").Body); *got.Preconditions.UID != "1" || *got.Preconditions.ResourceVersion != "2" {
		t.Errorf("got %+v", got)
	}
	patch := kube.PatchOf("/", kube.PatchMeta{ResourceVersion: "2", Annotations: map[string]*string{"note": new(text)}})
	if got := strict[corev1.Node](t, patch.Body); got.ResourceVersion != "2" || got.Annotations["note"] != text {
		t.Errorf("got %+v", got)
	}
}
