// SPDX-License-Identifier: Apache-2.0

package query

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"

	"github.com/muster-project/muster/internal/daemon/etcd"
	"github.com/muster-project/muster/remote"
	"github.com/muster-project/muster/templates"
)

// Etcd is a cluster's etcd. Its methods run muster-etcd on the first host whose member
// answers.
type Etcd struct {
	Runner Runner
	Hosts  []string // with a member, in the order in which they are asked
}

// Members returns all members and how each one is.
func (e Etcd) Members(ctx context.Context) (etcd.MemberList, error) {
	host, list, err := e.survey(ctx)
	if err != nil || len(list.Members) != 1 || list.Members[0].Healthy || list.Members[0].Problem != "" {
		return list, err
	}
	// A muster-etcd for a single control plane lists its member without the state.
	health, err := RunEtcd[etcd.Health](ctx, e.Runner, host, "health")
	if health.Member == "" {
		return etcd.MemberList{}, fmt.Errorf("read the health of etcd: %w", err)
	}
	m := &list.Members[0]
	m.Healthy, m.Problem, m.Leader, m.Version = health.Healthy, health.Problem, health.LeaderID == m.ID, health.Version
	m.DBSize, m.DBSizeInUse = health.DBSize, health.DBSizeInUse
	return list, nil
}

// survey returns the members and the host that listed them.
func (e Etcd) survey(ctx context.Context) (string, etcd.MemberList, error) {
	type answer struct {
		host string
		list etcd.MemberList
	}
	a, err := First(ctx, e.Hosts, func(ctx context.Context, host string) (answer, error) {
		list, err := RunEtcd[etcd.MemberList](ctx, e.Runner, host, "members")
		return answer{host, list}, err
	})
	if err != nil {
		return "", etcd.MemberList{}, fmt.Errorf("list the members of etcd: %w", err)
	}
	return a.host, a.list, nil
}

// WhatIfRemoved returns whether etcd keeps its quorum without a member, which is named
// as its host, and how many losses it would tolerate then.
func (e Etcd) WhatIfRemoved(ctx context.Context, member string) (etcd.WhatIf, error) {
	host, _, err := e.survey(ctx)
	if err != nil {
		return etcd.WhatIf{}, err
	}
	report, err := RunEtcd[etcd.WhatIf](ctx, e.Runner, host, "what-if", "remove", member)
	if report.Member != "" {
		return report, nil // muster-etcd reports a refusal by its exit code, too
	}
	return report, err
}

// Defragment returns unused space of the members' databases to their file systems, one
// member at a time and the leader last. Members with little unused space are left as they
// are, unless force is set. Beside an error there may be members that are done.
func (e Etcd) Defragment(ctx context.Context, force bool) (etcd.Change, error) {
	host, _, err := e.survey(ctx)
	if err != nil {
		return etcd.Change{}, err
	}
	args := []string{"defrag"}
	if force {
		args = append(args, "--force")
	}
	return RunEtcd[etcd.Change](ctx, e.Runner, host, args...)
}

// RunEtcd runs muster-etcd on a host and returns its report. Some commands print one
// although their exit code is not 0.
func RunEtcd[T any](ctx context.Context, r Runner, host string, args ...string) (T, error) {
	var report T
	out, err := r.Run(ctx, host, append(append([]string{templates.BinDir + "/muster-etcd"}, args...), "-o", "json")...)
	if err != nil {
		err = fmt.Errorf("%s: %w", host, err)
	}
	if len(out) == 0 && err != nil {
		return report, err
	}
	if fault := json.Unmarshal(out, &report); fault != nil {
		return report, errors.Join(err, fmt.Errorf("%s: decode the report of muster-etcd: %w", host, fault))
	}
	return report, err
}

// InstalledEtcd returns the version of etcd on each host whose muster-etcd can be started. It is no
// fact of the host, as facts are those that the bundle's muster-node knows, and a former
// bundle has to be recognised too.
func InstalledEtcd(ctx context.Context, e Etcd) map[string]string {
	const exitUsage = 2
	all := make(map[string]string)
	var mu sync.Mutex
	var asked sync.WaitGroup
	for _, host := range e.Hosts {
		asked.Go(func() {
			program, err := RunEtcd[etcd.Program](ctx, e.Runner, host, "version")
			if exit := new(remote.ExitError); errors.As(err, &exit) && exit.Code == exitUsage {
				program.Etcd = etcd.Unreported
			}
			if program.Etcd != "" {
				mu.Lock()
				defer mu.Unlock()
				all[host] = program.Etcd
			}
		})
	}
	asked.Wait()
	return all
}

// Recovery returns whether the member of a host is a cluster of its own, and where the
// host has the data from before.
func (e Etcd) Recovery(ctx context.Context, host string) (etcd.Recovery, error) {
	return RunEtcd[etcd.Recovery](ctx, e.Runner, host, "what-if", "recover")
}

// Voters counts the members that have a vote, and names those that do not answer.
func Voters(members []etcd.Member) (up, all int, down []string) {
	for _, m := range members {
		switch {
		case m.Learner:
			continue
		case m.Healthy:
			up++
		default:
			down = append(down, m.Label())
		}
		all++
	}
	return up, all, down
}
