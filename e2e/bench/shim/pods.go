// SPDX-License-Identifier: Apache-2.0

package main

import (
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/muster-project/muster/internal/daemon/shim/shimtest"
)

// startPod starts a sandbox and a container with output fifos, as Kubernetes has them. It returns those that
// have to be ended, also after an error.
func startPod(c contender, id string) (containers []*shimtest.Container, err error) {
	labels := map[string]string{"io.kubernetes.cri.sandbox-id": id}
	pause, err := c.Start(shimtest.Spec{ID: id, Args: []string{"sleep", "10000"}, Annotations: labels})
	if err != nil {
		return containers, err
	}
	if containers, err = begin(containers, pause); err != nil {
		return containers, err
	}
	spec := shimtest.Spec{ID: id + "-app", Args: []string{"sleep", "10000"}, Annotations: labels}
	for _, to := range []*string{&spec.Stdout, &spec.Stderr} {
		*to = filepath.Join(c.Dir, fmt.Sprintf("%s.%d", id, len(spec.Stdout)))
		if err := shimtest.Fifo(*to); err != nil {
			return containers, err
		}
	}
	app, err := pause.Join(spec)
	if err != nil {
		return containers, err
	}
	return begin(containers, app)
}

// burst is how many pods start at once.
const burst = 50

// startPods returns the time until all pods run, and ends them.
func startPods(c contender, pods, round int) (time.Duration, error) {
	containers, errs := make([][]*shimtest.Container, pods), make([]error, pods)
	begun := time.Now()
	var all sync.WaitGroup
	for n := range pods {
		all.Go(func() { containers[n], errs[n] = startPod(c, fmt.Sprintf("start-%d-%d", round, n)) })
	}
	all.Wait()
	took, err := time.Since(begun), errors.Join(errs...)
	for _, ct := range slices.Concat(containers...) {
		err = errors.Join(err, end(ct))
	}
	return took, err
}

// measureStarts fills result.starts.
func measureStarts(o options, all []contender, results []result) error {
	for round, pods := range append(slices.Repeat([]int{1}, o.rounds), burst, burst, burst) {
		for i, c := range all {
			took, err := startPods(c, pods, round)
			if err != nil {
				return fmt.Errorf("%s: start %d pods: %w", c.name, pods, err)
			}
			results[i].starts[pods] = append(results[i].starts[pods], took)
		}
	}
	return nil
}
