// SPDX-License-Identifier: Apache-2.0

package stuck_test

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"strings"
	"testing"
	"time"

	"github.com/muster-project/muster/internal/health/diagnose"
	"github.com/muster-project/muster/internal/health/diagnose/diagnosetest"
	"github.com/muster-project/muster/internal/health/diagnose/stuck"
	"github.com/muster-project/muster/internal/testutil/golden"
)

// api is an API server in memory: its objects, by the path of their list. It sends one object in
// each answer, so that lists have several pages.
type api map[string][]string

func (a api) Get(_ context.Context, target string) ([]byte, error) {
	path, query, _ := strings.Cut(target, "?")
	items, known := a[path]
	if known && items == nil {
		return nil, errors.New("API server: 500: conversion webhook for example.org/v1, Kind=Widget failed")
	}
	next := 0
	if _, from, ok := strings.Cut(query, "continue="); ok {
		if _, err := fmt.Sscan(strings.Split(from, "&")[0], &next); err != nil {
			return nil, err
		}
	}
	if next >= len(items) {
		return []byte(`{"items": null}`), nil
	}
	more := ""
	if next+1 < len(items) {
		more = fmt.Sprint(next + 1)
	}
	return []byte(fmt.Sprintf(`{"metadata": {"continue": %q}, "items": [%s]}`, more, items[next])), nil
}

var now = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)

const (
	nodes = "/api/v1/nodes"
	pods  = "/api/v1/pods"
	pvcs  = "/api/v1/persistentvolumeclaims"
	pvs   = "/api/v1/persistentvolumes"
	ready = `{"metadata": {"name": "w-1"}, "status": {"conditions": [{"type": "Ready", "status": "True"}]}}`
	lost  = `{"metadata": {"name": "w-2"}, "status": {"conditions": [{"type": "Ready", "status": "Unknown"}]}}`
)

// left is an object that was to be deleted an hour ago.
func left(name, more string) string {
	namespace, name, _ := strings.Cut(name, "/")
	if name == "" {
		namespace, name = "", namespace
	}
	meta := fmt.Sprintf(`"namespace": %q, "name": %q, "deletionTimestamp": "2026-03-01T11:00:00Z"`, namespace, name)
	if finalizers, rest, ok := strings.Cut(more, "|"); ok {
		return fmt.Sprintf(`{"metadata": {%s, "finalizers": [%q]}, %s}`, meta, finalizers, rest)
	}
	return fmt.Sprintf(`{"metadata": {%s}, %s}`, meta, more)
}

const widgets = `{"metadata": {"name": "widgets.example.org"}, "spec": {"group": "example.org", "scope": "Namespaced", "names": {"plural": "widgets"},
	"versions": [{"name": "v1alpha1", "served": false}, {"name": "v1", "served": true}]}}`

// row is a cluster in which something is stuck, and what muster says about it.
type row struct {
	fault   string
	has     api
	objects string
	says    string
	remedy  string // a part of it
}

func rows() []row {
	return append([]row{
		{"api-unavailable", api{"/apis/apiregistration.k8s.io/v1/apiservices": {
			`{"metadata": {"name": "v1.apps"}, "status": {"conditions": [{"type": "Available", "status": "True"}]}}`,
			`{"metadata": {"name": "v1beta1.metrics.k8s.io"}, "spec": {"service": {"namespace": "kube-system", "name": "metrics-server"}},
				"status": {"conditions": [{"type": "Available", "status": "False", "message": "endpoints for service/metrics-server in \"kube-system\" have no addresses"}]}}`,
		}}, "apiservice v1beta1.metrics.k8s.io", `Service kube-system/metrics-server, which serves it, does not answer: endpoints for service/metrics-server in "kube-system" have no addresses`,
			"`muster diagnose service kube-system/metrics-server`"},
		{"webhook-unavailable", api{"/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations": {
			`{"metadata": {"name": "policies"}, "webhooks": [{"name": "check.example.org", "failurePolicy": "Fail", "clientConfig": {"service": {"namespace": "policy", "name": "check"}},
				"rules": [{"operations": ["CREATE", "DELETE"], "resources": ["pods"]}]},
				{"name": "hint.example.org", "failurePolicy": "Ignore", "clientConfig": {"service": {"namespace": "policy", "name": "hint"}}}]}`,
		}}, "validatingwebhookconfiguration policies", "Service policy/check has no endpoint for webhook check.example.org, so the API server refuses the requests that the webhook should check",
			"`kubectl delete validatingwebhookconfiguration policies`"},
		{"pod-pending", api{pods: {
			`{"metadata": {"namespace": "shop", "name": "web-1"}, "status": {"phase": "Pending", "conditions": [{"type": "PodScheduled", "status": "False", "message":
				"0/3 nodes are available: 1 node(s) had untolerated taint(s), 2 Insufficient cpu. preemption: 0/3 nodes are available: 3 Preemption is not helpful for scheduling."}]}}`,
		}}, "pod shop/web-1", "no node can run the pod: 0/3 nodes are available: 1 node(s) had untolerated taint(s), 2 Insufficient cpu", "add a node (`muster join HOST`)"},
		{"pod-node-lost", api{pods: {left("shop/db-0", `"spec": {"nodeName": "w-2"}`), left("shop/db-1", `"spec": {"nodeName": "w-2"}`)}},
			"pod shop/db-0, pod shop/db-1", "node w-2 does not report to the API server", "`muster maintenance w-2 on --dead`"},
		{"pod-not-ended", api{pods: {left("shop/db-0", `"spec": {"nodeName": "w-1"}, "status": {"containerStatuses": [{"state": {"running": {}}}]}`)},
			"/api/v1/events": {`{"involvedObject": {"namespace": "shop", "name": "db-0"}, "reason": "FailedKillPod", "message": "context deadline exceeded"}`}},
			"pod shop/db-0", "node w-1 reports to the API server, but has not stopped the pod", "`muster rolling w-1 --reboot`"},
		{"controller-late", api{pods: {left("shop/job-1", `batch.kubernetes.io/job-tracking|"spec": {"nodeName": "w-1"}`)}},
			"pod shop/job-1", "kube-controller-manager has not removed the finalizer batch.kubernetes.io/job-tracking", "`journalctl -u kube-controller-manager`"},
		{"controller-late", api{pods: {left("shop/web-1", `"spec": {"nodeName": "w-9"}`)}}, "pod shop/web-1", "its node does not exist, and Kubernetes has not deleted it", "`muster status`"},
		{"claim-used", api{pvcs: {left("shop/data", `kubernetes.io/pvc-protection|"spec": {}`)}, pods: {
			`{"metadata": {"namespace": "shop", "name": "copy-1"}, "spec": {"nodeName": "w-1", "volumes": [{"name": "d", "persistentVolumeClaim": {"claimName": "data"}}]}, "status": {"phase": "Succeeded"}}`,
		}}, "pvc shop/data", "these pods use the claim: copy-1", "`kubectl -n shop delete pod copy-1`"},
		{"volume-claimed", api{pvs: {left("pv-1", `kubernetes.io/pv-protection|"spec": {"claimRef": {"namespace": "shop", "name": "data"}}, "status": {"phase": "Bound"}`)}},
			"pv pv-1", "the volume is bound to claim shop/data", "`kubectl -n shop delete pvc data`"},
		{"volume-not-removed", api{pvs: {left("pv-1", `external-provisioner.volume.kubernetes.io/finalizer|"spec": {"csi": {"driver": "disk.example.org"}}, "status": {"phase": "Released"}`)}},
			"pv pv-1", "disk.example.org has not deleted the volume", "`kubectl patch pv pv-1 --type=merge -p '{\"metadata\":{\"finalizers\":null}}'`"},
		{"volume-not-removed", api{pvs: {`{"metadata": {"name": "pv-2"}, "status": {"phase": "Failed", "message": "error getting deleter volume plugin"}}`}},
			"pv pv-2", "the storage driver could not delete the volume: error getting deleter volume plugin", ""},
		{"volume-attached", api{"/apis/storage.k8s.io/v1/volumeattachments": {
			left("csi-1", `"spec": {"attacher": "disk.example.org", "nodeName": "w-2", "source": {"persistentVolumeName": "pv-1"}}, "status": {"detachError": {"message": "timeout"}}`),
		}}, "volumeattachment csi-1", "disk.example.org has not detached volume pv-1 from node w-2: timeout", "`muster maintenance w-2 on --dead`"},
	}, otherRows()...)
}

func otherRows() []row {
	namespace := func(conditions string) api {
		return api{"/api/v1/namespaces": {left("shop", `"spec": {"finalizers": ["kubernetes"]}, "status": {"conditions": [`+conditions+`]}`)}}
	}
	condition := func(kind, message string) string {
		return fmt.Sprintf(`{"type": %q, "status": "True", "message": %q}`, kind, message)
	}
	return []row{
		{"load-balancer-left", api{"/api/v1/services": {left("shop/web", `service.kubernetes.io/load-balancer-cleanup|"spec": {}`)}}, "service shop/web", "its load balancer has not been deleted",
			"`kubectl -n shop patch service web "},
		{"owned-left", api{"/apis/apps/v1/deployments": {left("shop/web", `foregroundDeletion|"spec": {}`)}}, "deployment shop/web", "its dependent objects are not deleted yet", ""},
		{"finalizer-left", api{"/apis/apiextensions.k8s.io/v1/customresourcedefinitions": {widgets}, "/apis/example.org/v1/widgets": {
			`{"metadata": {"namespace": "shop", "name": "big", "deletionTimestamp": "2026-03-01T11:00:00Z", "finalizers": ["example.org/cleanup"], "managedFields": [
				{"manager": "kubectl", "fieldsV1": {"f:spec": {}}}, {"manager": "widget-operator", "fieldsV1": {"f:metadata": {"f:finalizers": {".": {}, "v:\"example.org/cleanup\"": {}}}}}]}}`,
		}}, "widgets.example.org shop/big", "no controller has removed the finalizer example.org/cleanup, which widget-operator has set",
			"`kubectl -n shop patch widgets.example.org big --type=merge -p '{\"metadata\":{\"finalizers\":null}}'` deletes the object without the controller's cleanup"},
		{"definition-used", api{"/apis/apiextensions.k8s.io/v1/customresourcedefinitions": {left("widgets.example.org",
			`customresourcecleanup.apiextensions.k8s.io|"spec": {}, "status": {"conditions": [`+condition("Terminating", "CustomResource deletion is in progress")+`]}`)}},
			"crd widgets.example.org", "CustomResource deletion is in progress", ""},
		{"namespace-undiscovered", namespace(condition("NamespaceDeletionDiscoveryFailure", "unable to retrieve the complete list of server APIs: metrics.k8s.io/v1beta1: stale GroupVersion discovery")),
			"namespace shop", "Kubernetes cannot list all kinds of objects: unable to retrieve the complete list of server APIs: metrics.k8s.io/v1beta1: stale GroupVersion discovery", ""},
		{"namespace-refused", namespace(condition("NamespaceDeletionContentFailure", `Internal error occurred: failed calling webhook "check.example.org"`)),
			"namespace shop", `objects in the namespace cannot be deleted: Internal error occurred: failed calling webhook "check.example.org"`, ""},
		{"namespace-not-empty", namespace(condition("NamespaceContentRemaining", "Some resources are remaining: widgets.example.org has 2 resource instances")),
			"namespace shop", "the namespace has objects that are not deleted yet", "reappear in the next namespace of that name"},
		{"namespace-kept", api{"/api/v1/namespaces": {left("shop", `"spec": {"finalizers": ["example.org/tenant"]}`)}}, "namespace shop",
			"no controller has removed the namespace's finalizer example.org/tenant", ""},
		{"controller-late", namespace(""), "namespace shop", "it is empty, and kube-controller-manager has not deleted it", ""},
	}
}

const preface = `# Troubleshooting objects that are stuck

` + "`muster diagnose stuck [NAMESPACE]`" + ` reports the cause and the remedy for:

- objects whose deletion is at least a minute overdue;
- pods that have been Pending for a minute, or for 5 minutes if they have a node and may only be slow to start;
- aggregated APIs and admission webhooks whose server is not running.

It reads only the first 500 objects of each custom resource type.

Remove a finalizer by hand only as a last resort. Each remedy that suggests it also says what is left behind.
On this page, PATCH stands for ` + "`kubectl -n NAMESPACE patch KIND NAME --type=merge -p '{\"metadata\":{\"finalizers\":null}}'`" + `, which muster prints with the real names.
The sample messages come from muster's tests.
`

func names(f diagnose.Finding) string {
	var all []string
	for _, o := range f.Objects {
		all = append(all, o.String())
	}
	return strings.Join(all, ", ")
}

func TestFaults(t *testing.T) {
	said := map[string]*diagnose.Finding{}
	for _, r := range rows() {
		t.Run(r.fault, func(t *testing.T) {
			cluster := api{nodes: {ready, lost}}
			maps.Copy(cluster, r.has)
			got, err := stuck.Diagnose(t.Context(), cluster, "", now)
			if err != nil || len(got.Findings) != 1 || len(got.Unread) > 0 {
				t.Fatalf("want 1 finding: %+v, %v", got, err)
			}
			f := got.Findings[0]
			if string(f.Fault) != r.fault || f.Says != r.says || names(f) != r.objects || !strings.Contains(f.Remedy, r.remedy) {
				t.Errorf("%s: %+v\nwant %+v", names(f), f, r)
			}
			if said[r.fault] == nil {
				said[r.fault] = &f
			}
		})
	}
	if !t.Failed() {
		golden.Equal(t, "../../../../../docs/troubleshooting-stuck.md", diagnosetest.Document(t, preface, stuck.Faults(), said))
	}
}

// What is new, or being deleted for seconds, is not stuck. A kind that cannot be read is named,
// and the others are still judged.
func TestPatience(t *testing.T) {
	recent := strings.ReplaceAll(left("shop/new", `x|"spec": {}`), "11:00:00", "11:59:30")
	got, err := stuck.Diagnose(t.Context(), api{pvcs: {recent}, "/api/v1/services": nil, pods: {
		`{"metadata": {"namespace": "shop", "name": "web-1", "creationTimestamp": "2026-03-01T11:59:30Z"}, "status": {"phase": "Pending"}}`,
		`{"metadata": {"namespace": "shop", "name": "web-2", "creationTimestamp": "2026-03-01T11:57:00Z"}, "spec": {"nodeName": "w-1"}, "status": {"phase": "Pending",
			"containerStatuses": [{"name": "web", "state": {"waiting": {"reason": "ContainerCreating"}}}]}}`,
	}}, "", now)
	if err != nil || len(got.Findings) > 0 || len(got.Unread) != 1 || !strings.HasPrefix(got.Unread[0], "read /api/v1/services: API server: 500") {
		t.Errorf("%+v, %v", got, err)
	}
}

// With a namespace, only its objects are read, and volumes that its claims have.
func TestOneNamespace(t *testing.T) {
	claim := `kubernetes.io/pv-protection|"spec": {"claimRef": {"namespace": %q, "name": "data"}}, "status": {"phase": "Bound"}`
	got, err := stuck.Diagnose(t.Context(), api{
		"/api/v1/namespaces/shop/services": {left("shop/web", `service.kubernetes.io/load-balancer-cleanup|"spec": {}`)},
		"/api/v1/services":                 {left("prod/web", `service.kubernetes.io/load-balancer-cleanup|"spec": {}`)},
		pvs:                                {left("pv-1", fmt.Sprintf(claim, "shop")), left("pv-2", fmt.Sprintf(claim, "prod"))},
	}, "shop", now)
	if err != nil || len(got.Findings) != 2 || names(got.Findings[0]) != "pv pv-1" || names(got.Findings[1]) != "service shop/web" {
		t.Errorf("%+v, %v", got, err)
	}
}

// The finding about a namespace refers to those about its objects.
func TestConfigMapKeepsItsNamespace(t *testing.T) {
	r, err := stuck.Diagnose(t.Context(), api{
		"/api/v1/namespaces":                 {left("shop", `kubernetes|"spec": {}`)},
		"/api/v1/namespaces/shop/configmaps": {left("shop/held", `example.org/cleanup|"spec": {}`)},
	}, "", now)
	if err != nil || len(r.Findings) != 2 || r.Findings[0].Fault != "finalizer-left" || r.Findings[0].Objects[0].String() != "configmap shop/held" {
		t.Errorf("%+v, %v", r, err)
	}
}
