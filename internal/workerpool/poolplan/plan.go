// SPDX-License-Identifier: Apache-2.0

package poolplan

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"github.com/muster-project/muster/internal/agent/facts"
	"github.com/muster-project/muster/internal/bundle"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/workerpool"
	"github.com/muster-project/muster/internal/workerpool/revision"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases"
	"github.com/muster-project/muster/phases/addons"
	"github.com/muster-project/muster/phases/all"
	"github.com/muster-project/muster/plan"
)

// Phase is that of the tasks.
const Phase = "pools"

// Append returns a plan that ends by storing the revision on the named control planes. So a
// change that fails on any host does not reach new members.
func Append(p plan.Plan, c phases.Cluster, in Inputs, hosts []string) (plan.Plan, error) {
	steps, err := store(c, in)
	if err != nil {
		return plan.Plan{}, fmt.Errorf("plan the nodes of pools: %w", err)
	}
	var before []plan.ID
	for _, t := range p.Tasks {
		if !addons.ForManifests(t) { // whose pods may wait for members
			before = append(before, t.ID())
		}
	}
	p.Tasks = slices.Clip(p.Tasks)
	for _, name := range hosts {
		p.Tasks = append(p.Tasks, plan.Task{Host: name, Phase: Phase, Part: "revision", Steps: steps, Needs: before})
	}
	return p, nil
}

func store(c phases.Cluster, in Inputs) (step.List, error) {
	r := revision.New(c.Inventory, c.Source)
	used := recorder{c.Artifacts, map[string]bundle.Artifact{}}
	c.Artifacts = used
	blobs, err := memberBlobs(c)
	if err != nil {
		return nil, err
	}
	for _, name := range slices.Sorted(maps.Keys(used.found)) {
		r.Artifacts = append(r.Artifacts, used.found[name])
	}
	var steps step.List
	r.Blobs = slices.Sorted(maps.Keys(blobs))
	for _, sum := range r.Blobs {
		steps = append(steps, step.Staged{Blob: blobs[sum]})
	}
	for _, a := range in.Archives {
		path := workerpool.ImagesDir + "/" + a.Blob.SHA256
		steps = append(steps, step.Install{Path: path, Mode: 0o600, Blob: a.Blob})
		r.Images = append(r.Images, path)
	}
	for _, p := range c.Pools {
		if p.Driver.Path != "" {
			steps = append(steps, step.File{Path: workerpool.DriverPath(p.Name), Mode: 0o700, Data: p.Driver.Text, Private: p.Driver.Private})
		}
	}
	if in.Secrets != nil {
		text, err := json.Marshal(in.Secrets)
		if err != nil {
			return nil, err
		}
		steps = append(steps, step.File{Path: workerpool.SecretsPath, Mode: 0o600, Data: string(text)})
	}
	text, err := json.Marshal(r)
	return append(steps, step.File{Path: workerpool.RevisionPath, Mode: 0o600, Data: string(text)}), err
}

// memberBlobs plans a cluster of the control planes and one imagined member of each pool, and returns what the members fetch.
func memberBlobs(c phases.Cluster) (map[string]step.Blob, error) {
	c.Inventory = revision.ForMembers(c.Inventory)
	c.Hosts = slices.DeleteFunc(c.Hosts, func(h inventory.Host) bool { return !h.Has(inventory.ControlPlane) && !h.Has(inventory.Etcd) })
	c.Facts = maps.Clone(c.Facts)
	for _, p := range c.Pools {
		m := workerpool.Member{Name: p.Name + "-00000000"}
		for _, subnet := range p.Subnets {
			m.Machine.Addresses = append(m.Machine.Addresses, subnet.Addr())
		}
		h, err := m.Host(c.Cluster(), p)
		if err != nil {
			return nil, err
		}
		c.Hosts = append(c.Hosts, h)
		c.Facts[h.Name] = facts.Facts{Arch: p.Arch}
	}
	whole, err := all.Plan(c)
	if err != nil {
		return nil, err
	}
	var steps step.List
	for _, t := range whole.Tasks {
		if h, _ := c.Host(t.Host); h.Pool != "" {
			steps = append(steps, t.Steps...)
		}
	}
	for _, h := range c.Nodes() {
		agent, err := c.On(h).Install("muster-node", "") // which a host gets before its first step
		if err != nil {
			return nil, err
		}
		steps = append(steps, agent...)
	}
	blobs := map[string]step.Blob{}
	for _, s := range steps {
		if f, fetches := s.(step.Fetcher); fetches {
			for _, b := range f.Blobs() {
				blobs[b.Compressed] = b
			}
		}
	}
	return blobs, nil
}

// recorder keeps the artifacts that are looked up.
type recorder struct {
	phases.Artifacts
	found map[string]bundle.Artifact
}

func (r recorder) Lookup(name string) (bundle.Artifact, error) {
	a, err := r.Artifacts.Lookup(name)
	if err == nil {
		r.found[name] = a
	}
	return a, err
}
