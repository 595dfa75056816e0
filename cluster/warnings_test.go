// SPDX-License-Identifier: Apache-2.0

package cluster_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/apistep"
	"github.com/muster-project/muster/plan"
)

func TestEventsOfNodesWhileAStepWaits(t *testing.T) {
	const blocked, full = "ServicesBlocked: a firewall rejects them", "FreeDiskSpaceFailed: full"
	for name, c := range map[string]struct {
		step step.Step
		want []string
	}{
		"a node":     {apistep.NodeReady{Node: "w-1"}, []string{"Event of node w-1: " + blocked}},
		"CoreDNS":    {apistep.Rollout{Name: "coredns"}, []string{"Event of node w-2: " + full, "Event of node w-1, w-2: " + blocked}},
		"no subject": {apistep.Ready{}, nil},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				reads := 0
				var shown []string
				listener, end := cluster.WatchEvents(t.Context(), func(context.Context) cluster.NodeEvents {
					reads++
					return cluster.NodeEvents{"w-1": {blocked}, "w-2": {blocked, full}}
				}, func(e plan.Event) {
					if e.Step.State == step.Warning {
						shown = append(shown, e.Step.Cause)
					}
				})
				report := func(state step.State) {
					listener(plan.Event{Kind: plan.StepReported, Task: plan.Task{Host: "w-1", Steps: step.List{c.step}}, Step: step.Event{Text: c.step.String(), State: state}})
				}
				time.Sleep(time.Minute)
				if synctest.Wait(); reads > 0 {
					t.Error("Events are read although no step waits")
				}
				report(step.Waiting)
				time.Sleep(time.Minute)
				report(step.Failed)
				failed := &plan.Error{Host: "w-1", Step: c.step.String(), Cause: errors.New("not in time")}
				end(errors.Join(failed))
				if !slices.Equal(shown, c.want) || !slices.Equal(failed.Evidence, c.want) {
					t.Errorf("shown %q, evidence %q", shown, failed.Evidence)
				}
			})
		})
	}
}

// eventsAPI has the items of the lists of Events, by namespace.
type eventsAPI map[string]string

func (e eventsAPI) Get(_ context.Context, path string) ([]byte, error) {
	return []byte(`{"items": [` + e[strings.Split(path, "/")[4]] + `]}`), nil
}

func TestWarningsNameAPodThatCannotStart(t *testing.T) {
	const pod = `{"involvedObject": {"namespace": "kube-system", "name": "coredns-1"}, `
	got, err := cluster.WarningLines(t.Context(), eventsAPI{
		"default":     `{"involvedObject": {"name": "w-1"}, "reason": "InvalidDiskCapacity", "message": "0"}`,
		"kube-system": pod + `"reason": "FailedMount", "message": "mount failed\nexit status 32"}, ` + pod + `"reason": "FailedScheduling", "message": "taint"}`,
	})
	if want := []string{"Event of pod/coredns-1: FailedMount: mount failed exit status 32"}; err != nil || !slices.Equal(got, want) {
		t.Errorf("got %q, %v", got, err)
	}
}
