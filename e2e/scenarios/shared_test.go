// SPDX-License-Identifier: Apache-2.0

//go:build vm

package scenarios

import (
	"testing"
	"time"

	"github.com/muster-project/muster/internal/lab"
)

// The parts of these tests share a cluster, which each leaves healthy. A scenario that needs nothing
// special of its machines or its install belongs here.

// TestOneMachine has the scenarios for a cluster of one machine.
//
//verify:uses cmd/internal/ui
func TestOneMachine(t *testing.T) {
	u := newUser(t, lab.Spec{Name: "e2e-one", Machines: []lab.Machine{{Name: "cp-1", Roles: []string{"control-plane", "etcd", "worker"}}}})
	bare := u.states(t, "cp-1")
	u.muster(t, "init")
	u.muster(t, "sample")
	inOrder(t, []part{
		{"ui", u.webPages},
		{"healthy again", func(t *testing.T) { u.runsAgain(t, time.Minute) }},
		{"stuck", u.stuckNamespace},
		{"settings", u.changedSettings},
		{"reset leaves nothing", func(t *testing.T) { u.reset(t, bare) }},
	})
}

// TestTwoWorkers has the scenarios for a control plane and two workers, each with a pod of the sample.
func TestTwoWorkers(t *testing.T) {
	u := newUser(t, lab.Spec{Name: "e2e-two", Machines: lab.Standard(1, 2, 0, 1536)})
	u.edit(t, "\nhosts:\n", "\npodEvictionTimeout: 1m\nhosts:\n")
	t.Log(u.muster(t, "init"))
	u.muster(t, "sample")
	u.hello(t)
	inOrder(t, []part{{"rolling", u.rolling}, {"the pods are spread again", u.spreadSample}, {"a worker fails", u.workerFails}})
}
