// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/muster-project/muster/addons"
	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/internal/poll"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/templates"
)

// listers is how many lists the client requests at the same time.
const listers = 200

// failure is what one did to the cluster.
type failure struct {
	name      string
	protected bool // by muster's objects
	sample
	evicted map[string]int // pods that were not on a lost rack, by Deployment
	marked  int            // nodes that ran all the time, and were marked as not ready
	note    string         // on what else happened
}

// An avalanche causes a failure and returns a note. It stops the racks in stops; the pods of those in loses are not healthy.
type avalanche struct {
	name         string
	stops, loses []*rack
	cause        func(context.Context) (string, error)
}

func (b *bench) failures(ctx context.Context) ([]failure, error) {
	if err := b.grow(ctx, b.options.failing/b.options.rack); err != nil {
		return nil, err
	}
	lost := avalanche{"a rack is lost", b.racks[:1], b.racks[:1], func(ctx context.Context) (string, error) { return b.silence(ctx, b.racks[:1], shortTimeout) }}
	lists := avalanche{name: "a client lists all pods", cause: b.list}
	all := avalanche{name: "all nodes are silent, and return at once", stops: b.racks, cause: func(ctx context.Context) (string, error) { return b.silence(ctx, b.racks, defaultTimeout) }}
	// The lists are not the first: the API server estimates their cost from a count of the pods that is up to a minute old.
	found, err := b.each(ctx, true, lost, lists, all)
	if err != nil || !b.options.compare {
		return found, err
	}
	if err := b.unprotect(ctx); err != nil {
		return nil, err
	}
	more, err := b.each(ctx, false, lists, all) // for one rack, muster has Kubernetes' settings
	return append(found, more...), err
}

func (b *bench) each(ctx context.Context, protected bool, all ...avalanche) ([]failure, error) {
	var found []failure
	for _, a := range all {
		f, err := b.one(ctx, a)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", a.name, err)
		}
		f.protected = protected
		found = append(found, f)
		b.Logf("%s (protected: %t): %s; healthy pods evicted: %v, %d healthy nodes not ready; %s", f.name, protected, f.sample, f.evicted, f.marked, f.note)
	}
	return found, nil
}

func (b *bench) one(ctx context.Context, a avalanche) (failure, error) {
	f := failure{name: a.name, evicted: make(map[string]int)}
	if err := b.awaitPods(ctx); err != nil {
		return f, err
	}
	before, err := b.pods(ctx)
	if err != nil {
		return f, err
	}
	begun := time.Now()
	if f.sample, err = b.during(ctx, func() (err error) { f.note, err = a.cause(ctx); return err }); err != nil {
		return f, err
	}
	after, err := b.pods(ctx)
	if err != nil {
		return f, err
	}
	for uid, pod := range before {
		if after[uid] == nil && !has(a.loses, pod.Spec.NodeName) {
			f.evicted[pod.Labels["app"]]++
		}
	}
	nodes, err := b.api.CoreV1().Nodes().List(ctx, metav1.ListOptions{})
	if err != nil {
		return f, err
	}
	for _, n := range nodes.Items {
		if c := readiness(n); !has(a.stops, n.Name) && (c.Status != corev1.ConditionTrue || c.LastTransitionTime.After(begun)) {
			f.marked++
		}
	}
	return f, nil
}

func has(racks []*rack, node string) bool {
	return slices.ContainsFunc(racks, func(r *rack) bool { return slices.Contains(r.nodes, node) })
}

// pods returns the pods that are not being deleted.
func (b *bench) pods(ctx context.Context) (map[types.UID]*corev1.Pod, error) {
	list, err := b.api.CoreV1().Pods(namespace).List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, err
	}
	all := make(map[types.UID]*corev1.Pod)
	for _, p := range list.Items {
		if p.DeletionTimestamp == nil {
			all[p.UID] = &p
		}
	}
	return all, nil
}

// silence ends racks until the first pods with a timeout would be evicted, and then starts all of them at once.
func (b *bench) silence(ctx context.Context, racks []*rack, timeout time.Duration) (string, error) {
	for _, r := range racks {
		r.kill()
	}
	heartbeat := templates.HeartbeatOf(planned)
	if err := b.wait(ctx, heartbeat.Grace+2*heartbeat.Monitor+timeout+5*time.Second); err != nil {
		return "", err
	}
	begun := time.Now()
	for _, r := range racks {
		if err := b.start(ctx, r); err != nil {
			return "", err
		}
	}
	err := b.awaitNodes(ctx)
	if late := new(poll.TimeoutError); errors.As(err, &late) {
		return "**" + late.Error() + "**", nil
	}
	return fmt.Sprintf("ready %.0f s after the return", time.Since(begun).Seconds()), err
}

// list requests all pods as JSON, without pages and without pauses, except those that the server asks for.
func (b *bench) list(ctx context.Context) (string, error) {
	config, err := clientcmd.BuildConfigFromFlags("", b.Kubeconfig())
	if err != nil {
		return "", err
	}
	if config.CertData, config.KeyData, err = pki.Issue(ctx, b.ca, pki.Admin("lister")); err != nil {
		return "", err
	}
	client, err := rest.HTTPClientFor(config)
	if err != nil {
		return "", err
	}
	defer client.CloseIdleConnections()
	if !get(ctx, client, config.Host+"/api/v1/pods") { // a client that is refused would be no load
		return "", errors.New("the client gets no list even alone")
	}
	listing, cancel := context.WithTimeout(ctx, b.options.window)
	defer cancel()
	var answered atomic.Int64
	var clients sync.WaitGroup
	for range listers {
		clients.Go(func() {
			for listing.Err() == nil {
				if get(listing, client, config.Host+"/api/v1/pods") {
					answered.Add(1)
				} else {
					_ = b.wait(listing, time.Second) // as Retry-After has it; the error is that of the end
				}
			}
		})
	}
	clients.Wait()
	return fmt.Sprintf("it got %d lists", answered.Load()), ctx.Err()
}

func get(ctx context.Context, client *http.Client, url string) bool {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return false
	}
	answer, err := client.Do(request)
	if err != nil {
		return false
	}
	defer answer.Body.Close()
	_, err = io.Copy(io.Discard, answer.Body)
	return err == nil && answer.StatusCode == http.StatusOK
}

// unprotect deletes muster's objects of API Priority and Fairness, and the label of the control plane.
func (b *bench) unprotect(ctx context.Context) error {
	addon, err := addons.FlowControl()
	errs := []error{err}
	flow := b.api.FlowcontrolV1()
	for _, o := range slices.Backward(addon.Objects) {
		remove := flow.PriorityLevelConfigurations().Delete
		if o.Kind == "FlowSchema" {
			remove = flow.FlowSchemas().Delete
		}
		errs = append(errs, remove(ctx, o.Name, metav1.DeleteOptions{}))
	}
	label := fmt.Appendf(nil, `{"metadata":{"labels":{%q:null}}}`, inventory.UncountedLabel)
	_, err = b.api.CoreV1().Nodes().Patch(ctx, plane, types.MergePatchType, label, metav1.PatchOptions{})
	return errors.Join(append(errs, err)...)
}
