// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"fmt"
	"os/exec"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/muster-project/muster/e2e/bench/labcluster"
	"github.com/muster-project/muster/e2e/program"
	"github.com/muster-project/muster/internal/poll"
)

var hosts = []string{"cp-1", "w-1", "w-2"}

// rest is the pause before each command, in which the test pods of the one before end.
const rest = 4 * time.Second

// results have one time for each round.
type results struct{ login, apply, status, gate []time.Duration }

func measure(ctx context.Context, c *labcluster.Cluster, rounds int) (r results, err error) {
	if _, err := c.Timed(ctx, "init"); err != nil {
		return r, err
	}
	muster := func(command string) func() error {
		return func() error {
			_, err := c.Timed(ctx, command)
			return err
		}
	}
	timed := func(do func() error) time.Duration {
		if err != nil {
			return 0
		}
		poll.Sleep(ctx, rest) // do fails if ctx has ended
		begun := time.Now()
		err = do()
		return time.Since(begun)
	}
	for round := 0; round < rounds && err == nil; round++ {
		r.login = append(r.login, timed(func() error { return logIn(ctx, c) }))
		r.apply = append(r.apply, timed(muster("apply")))
		r.status = append(r.status, timed(muster("status")))
		if err == nil {
			err = c.Configure(fmt.Sprintf("sysctl: {vm.swappiness: %d}", round+1), "") // an earlier value would count as an outdated inventory
		}
		r.gate = append(r.gate, (timed(muster("apply"))-r.apply[round])/time.Duration(len(hosts)))
	}
	return r, err
}

func logIn(ctx context.Context, c *labcluster.Cluster) error {
	var all errgroup.Group
	for _, name := range hosts {
		all.Go(func() error {
			ssh, err := c.Lab.SSH(name)
			if err == nil {
				_, err = program.Output(exec.CommandContext(ctx, ssh[0], append(ssh[1:], "true")...))
			}
			return err
		})
	}
	return all.Wait()
}
