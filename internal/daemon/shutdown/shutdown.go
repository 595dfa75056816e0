// SPDX-License-Identifier: Apache-2.0

// Package shutdown removes a node's pods from their Services before a shutdown of
// the host ends them.
//
// The kubelet ends pods as soon as logind announces a shutdown. Their endpoints
// stay until the API server learns that the pods have ended. What the kubelet has
// not reported when it stops, the API server learns a minute later, when it
// considers the node lost; until then a part of all connections goes to pods that
// no longer exist. So the kubelet is stopped for a moment, the pods are taken out of
// their Services, and then the kubelet continues. The host waits for both.
//
// Pods that a controller replaces are deleted, as a drain does: an endpoint whose pod
// is being deleted gets no new connections as long as there are others. Reporting them
// as not ready would not do: the kubelet reports them as ready again, just when it ends
// them. That is done only with pods that would be lost if they were deleted.
package shutdown

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/poll"
	"github.com/muster-project/muster/templates"
)

// Notice is how long the proxiers have to stop sending to the node's pods. It is
// a part of templates.ShutdownDelay.
const Notice = 4 * time.Second

// removal is how long the kubelet has to remove ended pods from the API. It is a part
// of templates.ShutdownDelay, too.
const removal = 3 * time.Second

// Guard handles shutdowns of the host.
type Guard struct {
	Node string
	API  kube.API
	As   kube.Credentials // the kubelet's: it may report its own pods
	Host Host
	Logf func(format string, args ...any)

	left atomic.Bool // Leave was called in this shutdown
}

// Host is the host's service manager.
type Host interface {
	// Shutdowns sends true when a shutdown begins and false when it is cancelled,
	// until ctx ends or the connection is lost.
	Shutdowns(ctx context.Context) (<-chan bool, error)
	// Delay makes a shutdown wait until release is called.
	Delay() (release func(), err error)
	// Hold stops the kubelet's process until resume is called.
	Hold() (resume func(), err error)
	// KubeletDelays reports whether the kubelet makes a shutdown wait.
	KubeletDelays() (bool, error)
	// Stopping reports whether the host is shutting down.
	Stopping() (bool, error)
}

// Run handles shutdowns until ctx ends.
func (g *Guard) Run(ctx context.Context) {
	g.retry(ctx, "follow the host's shutdowns", g.follow)
}

// retry repeats attempt until it succeeds or ctx ends. It logs an error that differs from the one before.
func (g *Guard) retry(ctx context.Context, what string, attempt func(context.Context) error) {
	last := ""
	for ctx.Err() == nil {
		err := attempt(ctx)
		if err == nil || ctx.Err() != nil {
			return
		}
		if err.Error() != last {
			last = err.Error()
			g.Logf("%s: %v; trying again", what, err)
		}
		poll.Sleep(ctx, 5*time.Second)
	}
}

func (g *Guard) follow(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	shutdowns, err := g.Host.Shutdowns(ctx)
	if err != nil {
		return err
	}
	release, err := g.Host.Delay()
	if err != nil {
		return err
	}
	defer func() { release() }()
	for begins := range shutdowns {
		if begins {
			g.Leave(ctx)
			release()
			continue
		}
		g.left.Store(false)
		if release, err = g.Host.Delay(); err != nil {
			release = func() {}
			return err
		}
	}
	return errors.New("the connection to logind ended")
}

// Leave takes all pods out of their Services, waits until the proxiers have been
// notified, and repeats the first until the kubelet has ended the pods. It returns when
// the kubelet has removed those that were deleted, since a StatefulSet does not replace
// a pod before that.
func (g *Guard) Leave(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, templates.ShutdownDelay) // the host does not wait longer
	defer cancel()
	g.Logf("the host shuts down: taking its pods out of their Services")
	resume, err := g.Host.Hold()
	if err != nil {
		g.Logf("hold the kubelet: %v", err)
		resume = func() {}
	}
	resume = sync.OnceFunc(resume)
	defer resume()
	begun := time.Now()
	if err := g.closeNode(ctx); err != nil {
		g.Logf("keep new pods away: %v", err)
	}
	var ended time.Time // the pods, by the kubelet
	last := ""
	for ctx.Err() == nil {
		deleted, err := g.withdraw(ctx, withdrawal)
		if err != nil && err.Error() != last {
			last = err.Error()
			g.Logf("take pods out of their Services: %v", err)
		}
		if !ended.IsZero() && (deleted == 0 || time.Since(ended) >= removal) {
			break
		}
		if time.Since(begun) >= Notice {
			resume()
			if busy, err := g.Host.KubeletDelays(); ended.IsZero() && (err != nil || !busy) {
				ended = time.Now()
			}
		}
		poll.Sleep(ctx, 250*time.Millisecond)
	}
	g.left.Store(true)
}

// closeNode reports the node as the kubelet will do when it continues, and returns when
// the scheduler passes over it. Pods that replace the deleted ones would be assigned to
// this node otherwise, where the kubelet rejects them, and they would stay in the list.
func (g *Guard) closeNode(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, Notice/2)
	defer cancel()
	path := kube.Object(kube.Nodes, "", g.Node)
	if _, err := g.API.Call(ctx, g.As, notReady(path)); err != nil {
		return fmt.Errorf("report that the node is not ready: %w", err)
	}
	err := poll.Until(ctx, func(ctx context.Context) (bool, error) {
		node, err := kube.Read[struct{ Spec struct{ Taints []taint } }](kube.Reader(ctx, g.API, g.As), path)
		return slices.Contains(node.Spec.Taints, taint{"node.kubernetes.io/not-ready", "NoSchedule"}), err
	})
	if err != nil {
		return fmt.Errorf("wait until the controller manager has tainted the node: %w", err)
	}
	return nil
}

type taint struct{ Key, Effect string }

// LeaveLate is for a host that shuts down without logind's announcement, for
// example after Ctrl-Alt-Del. The kubelet has stopped by then, its pods have not: it
// starts them again when the host returns, so none is deleted.
func (g *Guard) LeaveLate(ctx context.Context) {
	stopping, err := g.Host.Stopping()
	if err != nil || !stopping || g.left.Load() {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, Notice)
	defer cancel()
	if _, err := g.withdraw(ctx, unready); err != nil {
		g.Logf("take pods out of their Services: %v", err)
		return
	}
	<-ctx.Done()
}

type pod struct {
	Metadata kube.Meta
	Spec     struct{ RestartPolicy string }
	Status   struct {
		Phase      string
		Conditions kube.Conditions
	}
}

// serves reports whether new connections may go to the pod.
func (p pod) serves() bool {
	if p.Metadata.Deleting() {
		return false
	}
	for _, c := range p.Status.Conditions {
		if c.Type == "Ready" {
			return c.Status == "True"
		}
	}
	return false
}

// replaced reports whether a controller creates another pod elsewhere when this one is
// deleted. A job would count a deleted pod as a failure that it may not ignore. Those of a
// DaemonSet may unmount the volumes of others, for which the kubelet ends them last. The
// owner of a static pod's mirror is the node.
func (p pod) replaced() bool {
	kind := p.controller()
	return kind != "" && kind != "Node" && kind != "DaemonSet" && p.Spec.RestartPolicy == "Always"
}

// controller returns the kind of the pod's controller, or "" if it has none.
func (p pod) controller() string {
	for _, owner := range p.Metadata.OwnerReferences {
		if owner.Controller {
			return owner.Kind
		}
	}
	return ""
}

func (p pod) path() string {
	return kube.Object(kube.Pods, p.Metadata.Namespace, p.Metadata.Name)
}

// withdraw sends the call that change returns for each of the node's pods that serves.
// It returns how many others were deleted and are still there.
func (g *Guard) withdraw(ctx context.Context, change func(pod) kube.Call) (deleted int, err error) {
	ctx, cancel := context.WithTimeout(ctx, Notice)
	defer cancel()
	pods, err := g.pods(ctx)
	if err != nil {
		return 0, err
	}
	var errs []error
	for _, p := range pods {
		if p.Metadata.Deleting() {
			deleted++
		}
		if p.serves() {
			errs = append(errs, g.send(ctx, change(p)))
		}
	}
	return deleted, errors.Join(errs...)
}

func (g *Guard) pods(ctx context.Context) ([]pod, error) {
	pods, err := kube.List[pod](kube.Reader(ctx, g.API, g.As), kube.PodsOn(g.Node))
	if err != nil {
		return nil, fmt.Errorf("list the node's pods: %w", err)
	}
	return pods, nil
}

// send changes a pod. It returns no error for one that no longer exists.
func (g *Guard) send(ctx context.Context, change kube.Call) error {
	if _, err := g.API.Call(ctx, g.As, change); !kube.IsNotFound(err) {
		return err
	}
	return nil
}

// withdrawal deletes a pod that is replaced, and reports another one as not ready.
func withdrawal(p pod) kube.Call {
	if p.replaced() {
		return kube.Call{Method: http.MethodDelete, Path: p.path()}
	}
	return unready(p)
}

// unready sets the condition that decides whether a pod is an endpoint of its Services.
func unready(p pod) kube.Call { return notReady(p.path()) }

// notReady reports a pod or a node as not ready.
func notReady(path string) kube.Call {
	return kube.Call{
		Method: http.MethodPatch, Path: path + "/status", ContentType: "application/strategic-merge-patch+json",
		Body: fmt.Appendf(nil, `{"status":{"conditions":[{"type":"Ready","status":"False","reason":"NodeShutdown",`+
			`"message":"the host shuts down","lastTransitionTime":%q}]}}`, time.Now().UTC().Format(time.RFC3339)),
	}
}
