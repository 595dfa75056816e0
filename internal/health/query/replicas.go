// SPDX-License-Identifier: Apache-2.0

package query

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/muster-project/muster/backup"
	"github.com/muster-project/muster/internal/backupcopy/replica"
	"github.com/muster-project/muster/remote"
	"github.com/muster-project/muster/templates"
)

// Replicas is what one host keeps of the backups of others. Problem also has why the index cannot be read.
type Replicas struct {
	Host string
	replica.Index
}

// Has reports whether the host has a replica of a backup.
func (r Replicas) Has(e backup.Entry) bool {
	return slices.ContainsFunc(r.Backups, func(other backup.Entry) bool { return other.Backup == e.Backup })
}

// Reason returns why the host may lack a backup.
func (r Replicas) Reason() string {
	return cmp.Or(r.Problem, "`journalctl -u "+templates.ReplicaService+"` there has the reason")
}

// AllReplicas asks the hosts side by side, and returns the answers in their order.
func AllReplicas(ctx context.Context, r Runner, hosts []string) []Replicas {
	all := make([]Replicas, len(hosts))
	var asked sync.WaitGroup
	for i, host := range hosts {
		asked.Go(func() { all[i] = ReplicasOf(ctx, r, host) })
	}
	asked.Wait()
	return all
}

// ReplicasOf returns the replicas of one host.
func ReplicasOf(ctx context.Context, r Runner, host string) Replicas {
	var index replica.Index
	out, err := r.Run(ctx, host, "cat", templates.ReplicaDir+"/"+replica.IndexFile)
	if _, missing := errors.AsType[*remote.ExitError](err); missing {
		index.Problem = "it has fetched no backup yet: run `muster apply`, and then `muster backup create`"
		return Replicas{host, index}
	}
	if err == nil {
		err = json.Unmarshal(out, &index)
	}
	if err != nil {
		index = replica.Index{Problem: fmt.Sprintf("list its replicas: %v", err)}
	}
	return Replicas{host, index}
}

// WithReplicas adds the replicas to the backups of control planes, and returns all, the newest first. What a control
// plane says about a name counts more than what another host does.
func WithReplicas(own []Backup, cluster string, replicas []Replicas) []Backup {
	all := slices.Clone(own)
	for _, r := range replicas {
		for _, e := range r.Backups {
			if e.Cluster != cluster || !backup.IsFile(e.Backup.Name) {
				continue
			}
			i := slices.IndexFunc(all, func(b Backup) bool { return b.Backup.Name == e.Backup.Name })
			found := Backup{Entry: e, On: r.Host, Replicas: []string{r.Host}, dir: templates.ReplicaDir}
			switch {
			case i < 0:
				all = append(all, found)
			case all[i].Backup != e.Backup:
			case !all[i].Restorable: // its file was damaged later
				all[i] = found
			default:
				all[i].Replicas = append(all[i].Replicas, r.Host)
			}
		}
	}
	slices.SortStableFunc(all, func(a, b Backup) int { return b.Created.Compare(a.Created) })
	return all
}

// IsReplica reports whether the file is not that of the control plane which has created it.
func (b Backup) IsReplica() bool { return b.dir == templates.ReplicaDir }

// Places returns the backup once for each host that has it.
func (b Backup) Places() []Backup {
	all := []Backup{b}
	for _, host := range b.Replicas {
		if host != b.On {
			all = append(all, Backup{Entry: b.Entry, On: host, dir: templates.ReplicaDir})
		}
	}
	return all
}
