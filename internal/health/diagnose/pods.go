// SPDX-License-Identifier: Apache-2.0

package diagnose

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"strings"

	"github.com/muster-project/muster/internal/health/fault"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/kube/workload"
)

// podsOf returns the pods of a Deployment.
func (h prober) podsOf(ctx context.Context, as kube.Credentials, namespace, deployment string) ([]workload.Pod, error) {
	var pods []workload.Pod
	err := kube.Each(kube.Reader(ctx, h.API, as), kube.In(kube.Pods, namespace), func(p workload.Pod) {
		if strings.HasPrefix(p.Metadata.Name, deployment+"-") {
			pods = append(pods, p)
		}
	})
	return pods, err
}

// pods returns why a Deployment's pods do not run, from the first one with a
// reason.
func (h prober) pods(as kube.Credentials, namespace, deployment string) link {
	return func(ctx context.Context) *Finding {
		pods, err := h.podsOf(ctx, as, namespace, deployment)
		if err != nil {
			return found(fault.APIChecks, fmt.Sprintf("the API server does not list the pods of %s: %v", namespace, err))
		}
		if len(pods) == 0 {
			return found(fault.PodWaiting, fmt.Sprintf("no pod has been created for %s/%s", namespace, deployment))
		}
		for _, p := range pods {
			for _, c := range p.Status.ContainerStatuses {
				if c.Crashed() {
					return h.crashing(ctx, as, p, c)
				}
			}
		}
		for _, p := range pods {
			if f := h.waiting(ctx, as, p); f != nil {
				return f
			}
		}
		return nil
	}
}

// crashing returns the log of a container that fails repeatedly.
func (h prober) crashing(ctx context.Context, as kube.Credentials, p workload.Pod, c workload.Container) *Finding {
	log := h.podLog(ctx, as, p, c)
	where := fmt.Sprintf("%s on %s", p.Metadata.Name, p.Spec.NodeName)
	if mentions(log, "plugin/loop") != "" {
		return found(fault.DNSLoop, where+" exited because it queries itself: the host's resolv.conf points to a local name server", log...)
	}
	if mentions(log, noSpace) != "" {
		return found(fault.DiskFull, where+" ended: "+noSpace, log...)
	}
	return found(fault.PodCrashing, fmt.Sprintf("%s ended %s", where, workload.Times(max(c.RestartCount, 1))), log...)
}

// podLog reads a container's log from the API, of the previous run if that
// failed, or from the files on this host.
func (h prober) podLog(ctx context.Context, as kube.Credentials, p workload.Pod, c workload.Container) []string {
	query := url.Values{"container": {c.Name}, "tailLines": {"50"}}
	if c.Restarted() {
		query.Set("previous", "true")
	}
	body, err := h.API.Call(ctx, as, kube.Call{
		Method: http.MethodGet, Path: kube.Object(kube.Pods, p.Metadata.Namespace, p.Metadata.Name) + "/log?" + query.Encode(),
	})
	if err == nil {
		return last(string(body), p.Metadata.Name)
	}
	files, _ := filepath.Glob(h.Path(fmt.Sprintf("/var/log/pods/%s_%s_%s/%s/*.log", p.Metadata.Namespace, p.Metadata.Name, p.Metadata.UID, c.Name)))
	for i := len(files) - 1; i >= 0; i-- {
		if data, err := os.ReadFile(files[i]); err == nil && len(data) > 0 {
			return last(criLog(string(data)), p.Metadata.Name)
		}
	}
	return []string{fmt.Sprintf("its log cannot be read: %v", err)}
}

// criLog removes time, stream and tag from the lines of a container's log file.
func criLog(data string) string {
	var text strings.Builder
	for line := range strings.Lines(data) {
		if words := strings.SplitN(line, " ", 4); len(words) == 4 {
			text.WriteString(words[3])
		}
	}
	return text.String()
}

// waiting returns why a pod has not started. It reads its events first, because
// only they have containerd's message.
func (h prober) waiting(ctx context.Context, as kube.Credentials, p workload.Pod) *Finding {
	var says []string
	for _, c := range p.Status.ContainerStatuses {
		if w := c.State.Waiting; w != nil {
			says = append(says, strings.TrimSuffix(w.Reason+": "+w.Message, ": "))
		}
	}
	for _, c := range p.Status.Conditions {
		if c.Status != "True" && c.Message != "" {
			says = append(says, c.Message)
		}
	}
	if len(says) == 0 {
		return nil
	}
	where := p.Metadata.Name
	if p.Spec.NodeName != "" {
		where += " on " + p.Spec.NodeName
	}
	events := h.events(ctx, as, p)
	code := classify(strings.Join(events, "\n"), fault.PodWaiting)
	return found(code, where+" has not started: "+says[0], append(says[1:], events...)...)
}

// events returns the last warnings about a pod.
func (h prober) events(ctx context.Context, as kube.Credentials, p workload.Pod) []string {
	path := kube.Where(kube.In(kube.Events, p.Metadata.Namespace), "type=Warning,involvedObject.name="+p.Metadata.Name)
	events, err := kube.List[struct{ Reason, Message string }](kube.Reader(ctx, h.API, as), path)
	if err != nil {
		return []string{fmt.Sprintf("its events cannot be read: %v", err)}
	}
	var lines []string
	for _, e := range events {
		lines = append(lines, e.Reason+": "+e.Message)
	}
	return lines[max(len(lines)-3, 0):]
}
