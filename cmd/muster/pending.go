// SPDX-License-Identifier: Apache-2.0

package main

import (
	"fmt"
	"slices"
	"time"

	"github.com/muster-project/muster/cluster"
)

// Before a run has a view, a command says what it waits for once it has waited
// this long, and again after each further time of silence.
const pendingAfter = 10 * time.Second

// logPending logs the hosts that have not let muster in yet, and those that are getting
// muster-node, until stop is called. These are lines: the person may be asked for a password meanwhile.
func (s *session) logPending() (stop func()) {
	log := func(pending func() []string, format string) (stop func()) {
		return logNames(pending, pendingAfter, silence, func(names string) {
			fmt.Fprintf(s.err, "%6.1fs  %s\n", time.Since(s.begun).Seconds(), fmt.Sprintf(format, names)) //nolint:errcheck // progress that is not read is no fault
		})
	}
	stopSilent := log(func() []string {
		pending, installing := s.Pool.Pending(), s.Pool.Installing()
		return slices.DeleteFunc(pending, func(name string) bool { return slices.Contains(installing, name) })
	}, "waiting for %s to answer")
	stopInstalling := log(s.Pool.Installing, "copying muster-node to %s")
	return func() {
		stopSilent()
		stopInstalling()
	}
}

// logNames logs names that are pending after some time, and then again and
// again, but not into a question on the terminal.
func logNames(pending func() []string, first, again time.Duration, log func(names string)) (stop func()) {
	end, ended := make(chan struct{}), make(chan struct{})
	go func() {
		defer close(ended)
		for wait := time.After(first); ; wait = time.After(again) {
			select {
			case <-end:
				return
			case <-wait:
				if names := pending(); len(names) > 0 && len(prompting) == 0 {
					log(cluster.ShortList(names))
				}
			}
		}
	}()
	return func() {
		close(end)
		<-ended
	}
}
