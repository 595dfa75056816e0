// SPDX-License-Identifier: Apache-2.0

// The examples of package fleet in commit 2e888a9e. They only have to compile, and are never changed.

package released_test

import (
	"context"
	"errors"
	"log"
	"time"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/fleet"
	"github.com/muster-project/muster/phases/leave"
)

func ExampleFleet_Apply() {
	clusters, err := fleet.List{Paths: []string{"clusters/"}}.Clusters()
	waves, invalid := fleet.ParseStrategy("canary,50%,100%")
	if err := errors.Join(err, invalid); err != nil {
		log.Fatal(err)
	}
	f := fleet.Fleet{Clusters: clusters, AtOnce: 8}
	proposal, err := f.Propose(context.Background(), cluster.Converge{Drain: leave.Drain{Timeout: cluster.DefaultDrainTimeout}}, waves)
	if err != nil {
		log.Fatal(err)
	}
	for _, r := range f.Apply(context.Background(), proposal, time.Minute, nil).Results {
		log.Println(r.Cluster.Name, r.State, r.Err)
	}
}
