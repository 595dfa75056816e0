// SPDX-License-Identifier: Apache-2.0

package ui

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/muster-project/muster/internal/health/diagnose"
	"github.com/muster-project/muster/internal/health/diagnose/objects"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/kube/workload"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/remote/ssh"
)

// Limits of a list that is read from the API.
const (
	mostObjects  = 5000
	mostRequests = 40
)

// list returns the source of the objects at a path. Their types have no fields for data or variables of the
// environment, so these reach no page.
func list[T any](path string, query url.Values) source[partial[T]] {
	return source[partial[T]]{key: []string{"list", path, query.Encode()}, read: func(ctx context.Context, c Cluster) (partial[T], error) {
		return readList[T](ctx, c.API(ctx), path, query)
	}}
}

// readList requests fewer objects at a time if they are large: any user of the cluster can create such.
func readList[T any](ctx context.Context, api objects.Getter, path string, query url.Values) (found partial[T], _ error) {
	limit, next := 500, ""
	for requests := 0; requests < mostRequests && len(found.items) < mostObjects; requests++ {
		page := url.Values{"limit": {strconv.Itoa(limit)}}
		maps.Copy(page, query)
		items, more, err := objects.Page[T](ctx, api, path, page, next)
		switch {
		case errors.Is(err, ssh.ErrTooLong) && limit > 5:
			limit /= 10
			continue
		case err != nil && len(found.items) == 0:
			return found, err
		case err != nil:
			found.missing = errorLines(err)
			return found, nil
		}
		found.items, limit = append(found.items, items...), min(2*limit, 500)
		if next = more; next == "" {
			return found, nil
		}
	}
	found.missing = []string{fmt.Sprintf("Only the first %d were read: choose a namespace.", len(found.items))}
	return found, nil
}

// askNamespace adds the form of a list of objects, and returns its namespace, which is empty for all.
func (r *request) askNamespace() string {
	r.ask(field{Name: "namespace", Label: "Namespace"}, filter())
	return r.query.Get("namespace")
}

func (r *request) namespaceLink(m kube.Meta) cell {
	return linked(m.Namespace, r.to(r.path, "namespace", m.Namespace))
}

// controller has the used fields of all kinds of controllers of pods.
type controller struct {
	Metadata kube.Meta
	Spec     struct {
		Replicas int
		Selector struct{ MatchLabels map[string]string }
		Schedule string
		Suspend  bool
		Template struct {
			Spec struct{ Containers []struct{ Image string } }
		}
	}
	Status struct {
		ReadyReplicas, NumberReady, DesiredNumberScheduled int
		Conditions                                         kube.Conditions
	}
}

func (w controller) replicas() cell { return share(w.Status.ReadyReplicas, w.Spec.Replicas) }
func (w controller) daemons() cell {
	return share(w.Status.NumberReady, w.Status.DesiredNumberScheduled)
}

func (w controller) job() cell {
	switch {
	case w.Status.Conditions.Of("Failed").Status == "True":
		return is(bad, "failed")
	case w.Status.Conditions.Of("Complete").Status == "True":
		return is(good, "complete")
	case w.Spec.Suspend:
		return is(warn, "suspended")
	}
	return text("not complete yet")
}

func (w controller) schedule() cell {
	if w.Spec.Suspend {
		return is(warn, "suspended")
	}
	return text(w.Spec.Schedule)
}

// unavailable adds how many workloads are available, and why the first others are not.
func unavailable(s *section, w workload.Summary) {
	available := share(w.Total-w.Unavailable, w.Total)
	if w.Unavailable > 0 {
		available.State = warn
	}
	s.tile("Workloads available", available, "")
	for _, p := range w.Problems {
		s.finding(warn, nil, diagnose.Finding{Says: p.String(), Remedy: p.Remedy})
	}
}

func workloadsPage(r *request) {
	namespace := r.askNamespace()
	summary := source[workload.Summary]{key: []string{"summary"}, read: func(ctx context.Context, c Cluster) (workload.Summary, error) {
		api := c.API(ctx)
		return workload.Summarize(func(path string) ([]byte, error) { return api.Get(ctx, path) }, step.FieldManager)
	}}
	summary.show(r, "Your workloads in all namespaces", unavailable)
	for _, kind := range []struct {
		name, collection, column string
		state                    func(controller) cell
	}{
		{"Deployments", kube.Deployments, "Ready", controller.replicas},
		{"StatefulSets", kube.StatefulSets, "Ready", controller.replicas},
		{"DaemonSets", kube.DaemonSets, "Ready", controller.daemons},
		{"Jobs", kube.Jobs, "State", controller.job},
		{"CronJobs", kube.CronJobs, "Schedule", controller.schedule},
	} {
		list[controller](kube.In(kind.collection, namespace), nil).show(r, kind.name, func(s *section, found partial[controller]) {
			var rows [][]cell
			for _, w := range found.items {
				name := text(w.Metadata.Name)
				if labels := pairs(w.Spec.Selector.MatchLabels); len(labels) > 0 {
					name.URL = r.to("pods", "namespace", w.Metadata.Namespace, "labels", strings.Join(labels, ","))
				}
				var images []string
				for _, c := range w.Spec.Template.Spec.Containers {
					images = append(images, c.Image)
				}
				rows = append(rows, []cell{name, r.namespaceLink(w.Metadata), kind.state(w), text(ago(w.Metadata.CreationTimestamp, s.at)), {Text: strings.Join(images, ", "), Wide: true}})
			}
			r.table(s, "Name, Namespace, "+kind.column+", Created, Images", worstFirst(rows), found.warn(s, "There are none."))
		})
	}
}

// event has the used fields of an Event. Which of its times is set depends on the API by which it was written.
type event struct {
	Metadata                 kube.Meta
	InvolvedObject           struct{ Kind, Namespace, Name string }
	Type, Reason, Message    string
	Count                    int
	LastTimestamp, EventTime time.Time
	Series                   struct {
		Count            int
		LastObservedTime time.Time
	}
}

func (e event) last() time.Time {
	return cmp.Or(e.Series.LastObservedTime, e.LastTimestamp, e.EventTime, e.Metadata.CreationTimestamp)
}

func eventsPage(r *request) { showEvents(r, events(r.askNamespace(), nil)) }

// eventsOf adds the events of the object that the request names.
func eventsOf(r *request, kind string) { showEvents(r, r.objectEvents(kind)) }

func (r *request) objectEvents(kind string) source[partial[event]] {
	return events(r.query.Get("namespace"), url.Values{"fieldSelector": {"involvedObject.kind=" + kind + ",involvedObject.name=" + r.query.Get("name")}})
}

// warnings returns those about the pod that the request names, as far as they have been read. The last one is at the end.
func (r *request) warnings() []string {
	found, _ := r.objectEvents("Pod").start(r, r.cluster, false).value.(partial[event])
	var all []string
	for _, e := range slices.Backward(found.items) {
		if e.Type == "Warning" {
			all = append(all, e.Reason+": "+e.Message)
		}
	}
	return all
}

func events(namespace string, query url.Values) source[partial[event]] {
	all := list[event](kube.In(kube.Events, namespace), query)
	read := all.read
	all.read = func(ctx context.Context, c Cluster) (partial[event], error) {
		found, err := read(ctx, c)
		for i, e := range found.items {
			found.items[i].Message = clean(e.Message) // once, as thousands take a second
		}
		slices.SortStableFunc(found.items, func(a, b event) int { return b.last().Compare(a.last()) })
		return found, err
	}
	return all
}

func showEvents(r *request, all source[partial[event]]) {
	all.show(r, "Events", func(s *section, found partial[event]) {
		var rows [][]cell
		for _, e := range found.items {
			o, kind := e.InvolvedObject, text(e.Type)
			object := text(o.Kind + " " + kube.Meta{Namespace: o.Namespace, Name: o.Name}.String())
			if o.Kind == "Pod" || o.Kind == "Service" {
				object.URL = r.to(strings.ToLower(o.Kind), "namespace", o.Namespace, "name", o.Name)
			}
			if e.Type == "Warning" {
				kind.State = warn
			}
			rows = append(rows, []cell{text(ago(e.last(), s.at)), kind, object, text(e.Reason), text(max(e.Count, e.Series.Count, 1)), {Text: e.Message, Wide: true}})
		}
		r.table(s, "Last, Type, Object, Reason, Count, Message", rows, found.warn(s, "There are none. The API server keeps events for an hour."))
	})
}
