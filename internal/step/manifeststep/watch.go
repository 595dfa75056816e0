// SPDX-License-Identifier: Apache-2.0

package manifeststep

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/kube/workload"
)

// How long a wait goes on for a workload that only the user can repair. Another pod that is starting may be what it needs.
const (
	patience     = time.Minute
	longPatience = 5 * time.Minute
)

// watch explains a wait for workloads, and ends it early if one is stuck.
type watch struct {
	host  *host.Host
	as    kube.Credentials
	grows bool
	// troubled has since when each workload has had a pod that does not just start.
	troubled map[string]time.Time
}

// look returns why the first of some workloads that have not rolled out is not ready, preferring one that is in trouble.
// It returns an error instead if waiting does not help.
func (w *watch) look(ctx context.Context, pending []workload.Workload) (waitsFor string, _ error) {
	const most = 10
	get := kube.Reader(ctx, w.host.API, w.as)
	troubled := map[string]time.Time{}
	defer func() { w.troubled = troubled }()
	for _, one := range pending[:min(len(pending), most)] {
		if !one.Observed() && one.Kind != workload.Job {
			waitsFor = cmp.Or(waitsFor, one.String()+": its controller has not seen the change yet")
			continue
		}
		problem, err := workload.Explain(get, one)
		if err != nil {
			return err.Error(), nil //nolint:nilerr // the next round asks again
		}
		if one.Status.Conditions.True("Failed") {
			return "", errors.New("the Job has failed: " + describe(get, problem))
		}
		if !problem.Final && (problem.Pod == nil || problem.Pod.Starting()) {
			waitsFor = cmp.Or(waitsFor, problem.String())
			continue
		}
		since := cmp.Or(w.troubled[one.String()], time.Now())
		if w.stuck(get, one, problem, time.Since(since)) {
			return "", fmt.Errorf("%s; next: %s", describe(get, problem), problem.Remedy)
		}
		if len(troubled) == 0 {
			waitsFor = describe(get, problem)
		}
		troubled[one.String()] = since
	}
	return waitsFor, nil
}

// stuck reports whether a problem that has lasted for some time will stay.
func (w *watch) stuck(get kube.Get, of workload.Workload, problem workload.Problem, lasted time.Duration) bool {
	unscheduled := problem.Pod != nil && problem.Pod.Status.Conditions.Of("PodScheduled").Status == "False"
	switch {
	case lasted < patience, !problem.Final && (!unscheduled || w.grows):
		return false
	case lasted >= longPatience:
		return true
	case unscheduled && len(problem.Pod.Claims()) > 0: // a volume may be being provisioned
		return false
	}
	others, err := workload.ListPods(get, kube.Where(kube.In(kube.Pods, of.Metadata.Namespace), kube.Unfinished))
	return err == nil && !slices.ContainsFunc(others, func(p workload.Pod) bool {
		return p.Ending() || p.Workload() != of.String() && p.Starting() && (!p.Ready() || strings.HasPrefix(p.Workload(), workload.Job+" "))
	})
}

// describe returns a problem with the last lines of the log, if a container has crashed.
func describe(get kube.Get, problem workload.Problem) string {
	if problem.Pod == nil {
		return problem.String()
	}
	const lines = 3
	if log := problem.Pod.CrashLog(get, lines); len(log) > 0 {
		return fmt.Sprintf("%s; its log ends with %.400q", problem, strings.Join(log, " | "))
	}
	return problem.String()
}
