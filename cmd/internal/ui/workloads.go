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

	"github.com/muster-project/muster/internal/health/diagnose/objects"
	"github.com/muster-project/muster/internal/kube"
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

// workload has the used fields of all kinds of controllers of pods.
type workload struct {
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

func (w workload) replicas() cell { return share(w.Status.ReadyReplicas, w.Spec.Replicas) }
func (w workload) daemons() cell  { return share(w.Status.NumberReady, w.Status.DesiredNumberScheduled) }

func (w workload) job() cell {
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

func (w workload) schedule() cell {
	if w.Spec.Suspend {
		return is(warn, "suspended")
	}
	return text(w.Spec.Schedule)
}

func workloadsPage(r *request) {
	namespace := r.askNamespace()
	for _, kind := range []struct {
		name, collection, column string
		state                    func(workload) cell
	}{
		{"Deployments", kube.Deployments, "Ready", workload.replicas},
		{"StatefulSets", kube.StatefulSets, "Ready", workload.replicas},
		{"DaemonSets", kube.DaemonSets, "Ready", workload.daemons},
		{"Jobs", kube.Jobs, "State", workload.job},
		{"CronJobs", kube.CronJobs, "Schedule", workload.schedule},
	} {
		list[workload](kube.In(kind.collection, namespace), nil).show(r, kind.name, func(s *section, found partial[workload]) {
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

func eventsPage(r *request) { events(r, r.askNamespace(), nil) }

// eventsOf adds the events of the object that the request names.
func eventsOf(r *request, kind string) {
	events(r, r.query.Get("namespace"), url.Values{"fieldSelector": {"involvedObject.kind=" + kind + ",involvedObject.name=" + r.query.Get("name")}})
}

func events(r *request, namespace string, query url.Values) {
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
