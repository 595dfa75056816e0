// SPDX-License-Identifier: Apache-2.0

package pod

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"time"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/errtree"
	"github.com/muster-project/muster/internal/health/diagnose"
	"github.com/muster-project/muster/internal/health/fault"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/internal/poll"
)

// The objects of TryWork. The pod meets the restricted Pod Security Standard. It fits any node, so that the scheduler runs
// all its plugins and extenders, and never starts, as its volume does not exist.
const (
	workMetadata = `"metadata": {"name": %[1]q, "labels": {"` + testLabel + `": "true"}}`
	workSpec     = `"spec": {"tolerations": [{"operator": "Exists"}], "terminationGracePeriodSeconds": 0, "volumes": [{"name": "none", "configMap": {"name": %[1]q}}],
"automountServiceAccountToken": false, "containers": [{
		"name": "test", "image": "muster.invalid/none:0", "imagePullPolicy": "Never", "volumeMounts": [{"name": "none", "mountPath": "/none"}],
"resources": {"requests": {"cpu": "0", "memory": "0"}, "limits": {"cpu": "10m", "memory": "16Mi"}}, ` + restricted + `}]}`
	restricted = `"securityContext": {
		"runAsNonRoot": true, "allowPrivilegeEscalation": false, "capabilities": {"drop": ["ALL"]}, "seccompProfile": {"type": "RuntimeDefault"}}`
	workPod        = `{"apiVersion": "v1", "kind": "Pod", ` + workMetadata + `, ` + workSpec + `}`
	workReplicas   = `"replicas": 0, "selector": {"matchLabels": {"app": %[1]q}}, "template": {"metadata": {"labels": {"app": %[1]q}}, ` + workSpec + `}`
	workReplicaSet = `{"apiVersion": "apps/v1", "kind": "ReplicaSet", ` + workMetadata + `, "spec": {` + workReplicas + `}}`
	workDeployment = `{"apiVersion": "apps/v1", "kind": "Deployment", ` + workMetadata + `, "spec": {"paused": true, ` + workReplicas + `}}`
)

// actTime is how long a controller and the scheduler may take. A new leader needs 15 s, and then its caches.
const actTime = 45 * time.Second

// retryTime is how long a program has for an object before it gets another. The scheduler loses a write if its
// connection closes, as it does when the scheduler finds a renewed certificate, and returns to that pod only after five
// minutes (k8s.io/kubernetes/pkg/scheduler/util, Retriable).
const retryTime = 15 * time.Second

// TryWork does through the API what users do, and returns what fails. A pod has to pass admission, a
// ReplicaSet and a Deployment without replicas have to be stored and seen by their controllers, and the scheduler has to bind a
// pod, or find that no node has room for it. No container runs, and the objects are deleted.
func TryWork(ctx context.Context, h *host.Host, as kube.Credentials) []diagnose.Finding {
	w := work{client{h, as}}
	var all []diagnose.Finding
	if err := w.renewLease(ctx); kube.IsWebhookDown(err) {
		all = append(all, *diagnose.LeasesBlocked(err))
	}
	// A policy that denies this pod shows that admission works. Most webhooks exempt kube-system.
	if err := w.create(ctx, kube.In(kube.Pods, "default")+"?dryRun=All", workPod, NewName()); kube.IsWebhookDown(err) {
		all = append(all, *diagnose.NotCreated("pod", err))
	} else if err != nil && !denied(err) {
		return []diagnose.Finding{*diagnose.NotCreated("pod", err)}
	}
	if w.deniesAdmins(ctx) {
		all = append(all, *diagnose.About("", fault.AdminsDenied, "the group "+pki.GroupAdmins+" of the operators' kubeconfigs has lost its rights"))
	}
	idle := map[string]bool{}
	for _, one := range []actor{
		{"kube-controller-manager", "ReplicaSet", kube.In(kube.ReplicaSets, kube.System), workReplicaSet},
		{"kube-controller-manager", "Deployment", kube.In(kube.Group("apps/v1")+"/deployments", kube.System), workDeployment},
		{"kube-scheduler", "pod", kube.In(kube.Pods, kube.System), workPod},
	} {
		if idle[one.program] || len(idle) > 0 && ctx.Err() != nil {
			continue
		}
		if f := w.try(ctx, one); f != nil {
			idle[one.program] = true
			all = append(all, *f)
		}
	}
	return slices.CompactFunc(all, func(a, b diagnose.Finding) bool { return a.Fault == fault.WebhookDown && b.Fault == a.Fault })
}

type work struct{ client }

// actor is a program, and an object whose status it writes.
type actor struct{ program, kind, collection, object string }

func (w work) create(ctx context.Context, collection, object, name string) error {
	return w.createFrom(ctx, collection, fmt.Appendf(nil, object, name))
}

// renewLease is a dry run of what the controller manager does to stay the leader.
func (w work) renewLease(ctx context.Context) error {
	_, err := w.host.API.Call(ctx, w.as, kube.Call{
		Method: http.MethodPatch, Path: kube.Object(kube.Leases, kube.System, "kube-controller-manager") + "?dryRun=All",
		ContentType: "application/merge-patch+json", Body: []byte("{}"),
	})
	return err
}

// denied reports whether an error is the decision of a webhook, an admission policy or a quota.
func denied(err error) bool {
	status, ok := errors.AsType[*kube.StatusError](err)
	return ok && (status.Code == http.StatusBadRequest || status.Code == http.StatusForbidden || status.Code == http.StatusUnprocessableEntity)
}

func (w work) try(ctx context.Context, a actor) *diagnose.Finding {
	var names []string
	var added time.Time
	add := func(ctx context.Context) error {
		name := NewName()
		names, added = append(names, name), time.Now()
		return w.create(ctx, a.collection, a.object, name)
	}
	defer func() { // what stays is deleted by a later test
		ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), endTime)
		defer cancel()
		for _, name := range names {
			_ = w.remove(ctx, a.collection+"/"+name)
		}
		_ = w.sweep(ctx, a.collection)
	}()
	if err := add(ctx); denied(err) {
		return diagnose.TestDenied(a.program, err)
	} else if err != nil {
		return diagnose.NotCreated(a.kind, err)
	}
	var reported error // by the program
	err := poll.Within(ctx, actTime, func(string) {}, func(ctx context.Context) (string, error) {
		if time.Since(added) >= retryTime {
			_ = add(ctx) // a quota may have room for only one
		}
		waitsFor := w.awaited(ctx, a, names[0])
		if waitsFor == nil || slices.ContainsFunc(names[1:], func(name string) bool { return w.awaited(ctx, a, name) == nil }) {
			return "", nil
		}
		if errtree.Has[conditionError](waitsFor) {
			reported = waitsFor
		}
		return waitsFor.Error(), nil
	})
	switch {
	case err == nil:
		return nil
	case reported != nil:
		return diagnose.CannotAct(a.program, reported)
	}
	return diagnose.Idle(a.program, err)
}

// conditionError is a failure that a program has written to the status of an object.
type conditionError string

func (e conditionError) Error() string { return string(e) }

// awaited returns what an object still lacks, or nil if the program has written its status.
func (w work) awaited(ctx context.Context, a actor, name string) error {
	type acted struct {
		Status struct {
			ObservedGeneration int
			Conditions         []struct{ Reason, Message string }
		}
	}
	object, err := kube.Read[acted](kube.Reader(ctx, w.host.API, w.as), a.collection+"/"+name)
	switch {
	case err != nil:
		return err
	case object.Status.ObservedGeneration == 0 && len(object.Status.Conditions) == 0:
		return fmt.Errorf("a new %s gets no status", a.kind)
	}
	for _, c := range object.Status.Conditions {
		if c.Reason == "SchedulerError" || c.Reason == "Unschedulable" && !noRoom.MatchString(c.Message) {
			return conditionError(c.Message)
		}
	}
	return nil
}

// noRoom matches the reasons for which a working scheduler may place the test pod nowhere: the nodes are full, or a webhook has
// added requests or a selector to it (k8s.io/kubernetes/pkg/scheduler/framework/plugins, noderesources and nodeaffinity).
var noRoom = regexp.MustCompile(`Too many pods|Insufficient |Pod's node affinity`)

// deniesAdmins asks for the rights of operators. All other probes use credentials that need no role.
func (w work) deniesAdmins(ctx context.Context) bool {
	const review = `{"apiVersion": "authorization.k8s.io/v1", "kind": "SubjectAccessReview",
"spec": {"groups": ["` + pki.GroupAdmins + `"], "resourceAttributes": {"verb": "*", "group": "*", "resource": "*"}}}`
	var answer struct{ Status *struct{ Allowed bool } }
	body, err := w.host.API.Call(ctx, w.as, kube.Call{
		Method: http.MethodPost, Path: kube.Group("authorization.k8s.io/v1") + "/subjectaccessreviews", ContentType: "application/json", Body: []byte(review),
	})
	// Without this API no log can be read, which is a finding of its own.
	return err == nil && json.Unmarshal(body, &answer) == nil && answer.Status != nil && !answer.Status.Allowed
}
