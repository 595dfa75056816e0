// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"fmt"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/types"

	"github.com/muster-project/muster/templates"
)

// A probe is a write of an administrator. It is not repeated.
const (
	probeInterval = 200 * time.Millisecond
	probeTimeout  = 5 * time.Second
	// probeObjects is so many that no two probes write the same one. The API server would repeat them after each
	// conflict, and never recover from that load once they overlap.
	probeObjects = int(probeTimeout/probeInterval) + 5
)

func probeName(n int) string { return fmt.Sprint("probe-", n%probeObjects) }

// sample is what was measured during some time.
type sample struct {
	latencies []time.Duration // of all probes, sorted; one that failed counts as probeTimeout
	failed    int
	refused   int // those of them that got an error before probeTimeout
	// plane and computer are the shares of time in which the CPU of the control plane, and those of this computer, were busy.
	plane, computer float64
	// serverMiB is the resident set of the API server at the end, and othersMiB that of both etcds, the controller
	// manager and the scheduler.
	serverMiB, othersMiB int
}

func (s sample) percentile(p int) time.Duration {
	if len(s.latencies) == 0 {
		return 0
	}
	return s.latencies[(len(s.latencies)*p+99)/100-1]
}

func (s *sample) add(took time.Duration, ok bool) {
	if !ok {
		s.failed++
		if took < probeTimeout {
			s.refused++
		}
		took = probeTimeout
	}
	s.latencies = append(s.latencies, took)
}

// during measures while a function runs.
func (b *bench) during(ctx context.Context, f func() error) (s sample, err error) {
	before, err := b.usage(ctx)
	if err != nil {
		return s, err
	}
	var probes sync.WaitGroup
	var lock sync.Mutex
	done := make(chan struct{})
	probes.Go(func() {
		for n := 0; ; n++ {
			probes.Go(func() {
				took, ok := b.probe(ctx, probeName(n))
				lock.Lock()
				defer lock.Unlock()
				s.add(took, ok)
			})
			select {
			case <-done:
				return
			case <-time.After(probeInterval):
			}
		}
	})
	err = f()
	close(done)
	probes.Wait()
	if err != nil {
		return s, err
	}
	slices.Sort(s.latencies)
	after, err := b.usage(ctx)
	s.plane, s.computer = after.plane.since(before.plane), after.computer.since(before.computer)
	s.serverMiB, s.othersMiB = after.serverKiB>>10, after.othersKiB>>10
	return s, err
}

func (b *bench) probe(ctx context.Context, name string) (took time.Duration, ok bool) {
	begun := time.Now()
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	patch := fmt.Appendf(nil, `{"data":{"time":"%d"}}`, begun.UnixNano())
	err := b.api.CoreV1().RESTClient().Patch(types.MergePatchType).Namespace(namespace).Resource("configmaps").Name(name).Body(patch).MaxRetries(0).Do(ctx).Error()
	return time.Since(begun), err == nil
}

// ticks are those of the CPUs of a machine since its boot.
type ticks struct{ idle, all int }

// parseTicks reads the first line of /proc/stat (proc_stat(5)).
func parseTicks(text string) (ticks, error) {
	var user, nice, system, idle, wait, irq, soft int
	if _, err := fmt.Sscanf(text, "cpu %d %d %d %d %d %d %d", &user, &nice, &system, &idle, &wait, &irq, &soft); err != nil {
		return ticks{}, fmt.Errorf("parse /proc/stat: %w", err)
	}
	return ticks{idle + wait, user + nice + system + idle + wait + irq + soft}, nil
}

// since returns the share of time in which the CPUs were busy.
func (t ticks) since(before ticks) float64 {
	return 1 - float64(t.idle-before.idle)/float64(max(t.all-before.all, 1))
}

type usage struct {
	plane, computer      ticks
	serverKiB, othersKiB int
}

func (b *bench) usage(ctx context.Context) (u usage, err error) {
	units := []string{templates.APIServerService, templates.EtcdService, templates.EventsService, templates.ControllerManagerService, templates.SchedulerService}
	out, err := b.Lab.Run(ctx, plane, `set -e; read -r line </proc/stat; echo $line; for u in `+strings.Join(units, " ")+`; do
		read -r p </sys/fs/cgroup/system.slice/$u/cgroup.procs
		while read -r key value rest; do [ $key != VmRSS: ] || echo $value; done </proc/$p/status; done`)
	if err != nil {
		return u, err
	}
	stat, sizes, _ := strings.Cut(out, "\n")
	var etcd, events, controllers, scheduler int
	if _, err := fmt.Sscan(sizes, &u.serverKiB, &etcd, &events, &controllers, &scheduler); err != nil {
		return u, fmt.Errorf("parse the memory of the control plane in %q: %w", sizes, err)
	}
	u.othersKiB = etcd + events + controllers + scheduler
	if u.plane, err = parseTicks(stat); err != nil {
		return u, err
	}
	own, err := os.ReadFile("/proc/stat")
	if err != nil {
		return u, err
	}
	u.computer, err = parseTicks(string(own))
	return u, err
}
