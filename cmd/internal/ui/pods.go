// SPDX-License-Identifier: Apache-2.0

package ui

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"net/url"
	"strconv"
	"strings"

	"github.com/muster-project/muster/internal/health/diagnose"
	"github.com/muster-project/muster/internal/health/diagnose/objects"
	"github.com/muster-project/muster/internal/health/inspect"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/kube/workload"
	"github.com/muster-project/muster/internal/terminal"
	"github.com/muster-project/muster/remote"
)

func podsPage(r *request) {
	namespace, query := r.query.Get("namespace"), url.Values{}
	r.ask(field{Name: "namespace", Label: "Namespace"}, field{Name: "labels", Label: "Labels"}, field{Name: "host", Label: "Host"}, filter())
	if labels := r.query.Get("labels"); labels != "" {
		query.Set("labelSelector", labels)
	}
	if r.host.Name != "" {
		query.Set("fieldSelector", "spec.nodeName="+r.host.Name)
	}
	list[workload.Pod](kube.In(kube.Pods, namespace), query).show(r, "Pods", func(s *section, found partial[workload.Pod]) {
		var rows [][]cell
		for _, p := range found.items {
			m := p.Metadata
			rows = append(rows, []cell{
				linked(m.Name, r.to("pod", "namespace", m.Namespace, "name", m.Name)), r.namespaceLink(m.Meta), podState(p), text(p.Restarts()),
				r.hostLink(p.Spec.NodeName), text(p.Status.PodIP), text(ago(m.CreationTimestamp, s.at)),
			})
		}
		r.table(s, "Pod, Namespace, State, Restarts, Host, Address, Created", worstFirst(rows), found.warn(s, "There are none."))
	})
}

func podState(p workload.Pod) cell {
	switch {
	case p.Metadata.Deleting():
		return is(warn, "terminating")
	case p.Ready():
		return is(good, "ready")
	case p.Status.Phase == "Succeeded":
		return text("completed")
	case p.Status.Phase == "Failed":
		return is(bad, cmp.Or(p.Status.Reason, "failed"))
	case p.Spec.NodeName == "":
		return is(bad, "not scheduled")
	case p.Starting():
		return is(warn, "not ready")
	}
	for _, c := range p.Containers() {
		if how := containerState(c); how.State == bad {
			return how
		}
	}
	return is(bad, "not ready")
}

func containerState(c workload.Container) cell {
	switch waiting, exit := c.State.Waiting, c.State.Terminated; {
	case waiting != nil && (waiting.Reason == "ContainerCreating" || waiting.Reason == "PodInitializing"):
		return is(warn, waiting.Reason)
	case waiting != nil:
		return is(bad, waiting.Reason)
	case exit != nil && exit.ExitCode == 0:
		return text("completed")
	case exit != nil:
		return is(bad, exit.String())
	case c.Ready:
		return is(good, "ready")
	}
	return is(warn, "not ready")
}

func podPage(r *request) {
	namespace, name := r.query.Get("namespace"), r.query.Get("name")
	r.Title = "Pod " + namespace + "/" + name
	list[workload.Pod](kube.In(kube.Pods, namespace), objects.Named(name)).show(r, "Containers", func(s *section, found partial[workload.Pod]) {
		if len(found.items) == 0 {
			s.note(warn, "There is no such pod.")
			return
		}
		p := found.items[0]
		s.tile("State", podState(p), "")
		s.tile("Host", r.hostLink(p.Spec.NodeName), "")
		s.tile("Address", text(p.Status.PodIP), "")
		s.tile("Created", text(ago(p.Metadata.CreationTimestamp, s.at)), date(p.Metadata.CreationTimestamp))
		if cause := p.NotReady(r.warnings()); cause != nil && p.Status.Phase != "Succeeded" {
			s.finding(podState(p).State, nil, diagnose.Finding{Says: cause.Says, Remedy: cause.Remedy})
		}
		var rows [][]cell
		for _, c := range p.Containers() {
			of := []string{"namespace", namespace, "name", name, "container", c.Name}
			var before, shell cell
			if exit := c.LastState.Terminated; exit != nil && c.Restarted() {
				before = linked("Log until "+exit.String(), r.to("log", append(of, "previous", "true")...))
			} else if c.Crashed() {
				before = linked("Log until "+c.State.Terminated.String(), r.to("log", of...))
			}
			if c.State.Running != nil {
				shell = linked("Shell", r.to("shell", of...))
			}
			rows = append(rows, []cell{text(c.Name), containerState(c), text(c.RestartCount), linked("Log", r.to("log", of...)), before, shell})
		}
		r.table(s, "Container, State, Restarts, Log, Before the last restart, Shell", rows, "No container has been started.")
	})
	eventsOf(r, "Pod")
}

func (r *request) container() inspect.Container {
	return inspect.Container{Namespace: r.query.Get("namespace"), Pod: r.query.Get("name"), Name: r.query.Get("container")}
}

func (r *request) podLink() link {
	of := r.container()
	return link{Text: of.Pod, URL: r.to("pod", "namespace", of.Namespace, "name", of.Pod)}
}

func containerName(c inspect.Container) string {
	return fmt.Sprintf("%s/%s, container %s", c.Namespace, c.Pod, c.Name)
}

func logPage(r *request) {
	of, previous := r.container(), r.query.Has("previous")
	r.Title, r.Parent = "Log of "+containerName(of), r.podLink()
	if previous {
		r.Title += ", before its last restart"
	}
	r.ask(filter())
	showLog(r, []string{"log", containerName(of), strconv.FormatBool(previous)}, func(ctx context.Context, c Cluster) (string, error) {
		log, err := c.PodLog(ctx, of, logLines, previous)
		if previous && strings.HasPrefix(log, "unable to retrieve container logs") { // it has ended again, and the kubelet keeps one exit
			return c.PodLog(ctx, of, logLines, false)
		}
		return log, err
	})
}

func shellPage(r *request) {
	r.Title, r.Parent, r.Terminal = "Shell in "+containerName(r.container()), r.podLink(), "terminal?"+r.query.Encode()
}

// terminal serves the WebSocket of a shell's page.
func (s *server) terminal(w http.ResponseWriter, web *http.Request) {
	r := &request{server: s, query: web.URL.Query()}
	if err := r.resolve(page{path: "terminal", needs: []string{"namespace", "name", "container"}}); err != nil {
		http.Error(w, err.Error(), http.StatusNotFound)
		return
	}
	s.shells.RLock()
	defer s.shells.RUnlock()
	done := func() {}
	defer func() { done() }()
	err := terminal.Serve(w, web, func(ctx context.Context, size remote.Size) (remote.Terminal, error) {
		c, closeCluster, err := s.Open(r.cluster)
		if err != nil {
			return nil, err
		}
		done = closeCluster
		s.Logf("%s: a shell begins in pod %s", r.cluster.Name, containerName(r.container()))
		return c.Shell(ctx, r.container(), size)
	})
	if err != nil {
		s.Logf("%s: the shell in pod %s may still run: %q", r.cluster.Name, containerName(r.container()), err) // a pod must not print lines here
	}
}
