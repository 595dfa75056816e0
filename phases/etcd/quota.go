// SPDX-License-Identifier: Apache-2.0

package etcd

import (
	"cmp"
	"slices"

	"github.com/muster-project/muster/internal/daemon/etcd"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/phases"
	"github.com/muster-project/muster/plan"
)

// RaiseQuota returns the tasks that restart the members with a larger quota, one after the other, if a database is
// nearly full. They precede all others and have no lane: a host keeps its slot until its node is Ready, which needs
// a write, and any member with the former quota blocks all writes.
func RaiseQuota(c phases.Cluster, members []etcd.Member) ([]plan.Task, error) {
	if !slices.ContainsFunc(members, etcd.Member.NearlyFull) {
		return nil, nil
	}
	var tasks []plan.Task
	var before []plan.ID
	for _, m := range members {
		h, _ := c.Host(m.Name)
		if !m.Healthy || !c.Facts[h.Name].Member || m.DBQuota >= cmp.Or(c.EtcdQuota, etcd.DefaultQuotaBytes) {
			continue
		}
		file, err := configFile(c, h)
		if err != nil {
			return nil, err
		}
		t := plan.Task{Host: h.Name, Phase: Phase{}.Name(), Part: "quota", Needs: before}
		t.Steps = slices.Concat(step.List{file}, Spared(c, h), step.List{run(c, h), Healthy()})
		tasks, before = append(tasks, t), []plan.ID{t.ID()}
	}
	return tasks, nil
}
