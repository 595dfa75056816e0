// SPDX-License-Identifier: Apache-2.0

package faults_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/pki/encryption"
	"github.com/muster-project/muster/phases"
	"github.com/muster-project/muster/phases/leave"
	"github.com/muster-project/muster/plan"
	"github.com/muster-project/muster/templates"
)

// volumeFile stands for the data of a volume: a reset of its host deletes it.
const volumeFile = templates.KubeletDir + "/volume"

var keyFiles = []string{phases.PKI("ca.key"), phases.PKI("sa.key"), encryption.Path}

// badDay has operators run commands after slips. No volume, key or last backup may be gone unless a plan
// has named that, and no machine may get another key.
type badDay struct {
	*injector
	r *rand.Rand
}

func (s suite) testSlips(seed uint64) (passed bool) {
	installed := s.undisturbed("install")
	return s.bubble(fmt.Sprint(seed, " slips"), seed, installed.snapshot, func(i *injector) {
		d := badDay{i, rand.New(rand.NewPCG(seed, 1))}
		i.arm(installed.story, nil)
		d.store()
		keys := d.read(keyFiles...)
		for range 3 {
			i.arm(installed.story, nil)
			d.slip()
			before, named := d.valuables(), d.commands()
			for _, v := range before {
				names := func(l plan.Loss) bool { return l.Kind == v.kind && (v.host == "" || slices.Contains(l.Hosts, v.host)) }
				if !slices.Contains(d.valuables(), v) && !slices.ContainsFunc(named, names) {
					i.t.Fatalf("gone: %v; the plans have named %v", v, named)
				}
			}
			if slices.ContainsFunc(named, func(l plan.Loss) bool { return l.Kind == plan.LossKeys }) {
				return // the cluster has ended
			}
			if slices.ContainsFunc(d.read(keyFiles...), func(key string) bool { return !slices.Contains(keys, key) }) {
				i.t.Fatal("the cluster has another key")
			}
		}
	})
}

// store creates a backup, and a volume on one of the workers.
func (d badDay) store() {
	c, err := d.fleet.Cluster(false)
	d.must(err)
	defer c.Pool.Close()
	_, err = c.CreateBackup(d.t.Context())
	d.must(errors.Join(err, os.WriteFile(d.fleet.Machine("w-2").Root+volumeFile, nil, 0o600)))
	d.fleet.AddObject(kube.Volumes+"/data", "{apiVersion: v1, kind: PersistentVolume, metadata: {name: data}, spec: {nodeAffinity: {required: {nodeSelectorTerms: "+
		"[{matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [w-2]}]}]}}}}")
}

// read returns the contents of the files that match patterns on any machine.
func (d badDay) read(patterns ...string) (all []string) {
	for _, m := range d.fleet.Machines {
		var paths []string
		for _, pattern := range patterns {
			some, _ := filepath.Glob(m.Root + pattern)
			paths = append(paths, some...)
		}
		for _, path := range paths {
			content, err := os.ReadFile(path)
			d.must(err)
			all = append(all, string(content))
		}
	}
	return all
}

type valuable struct {
	kind          plan.LossKind
	host, pattern string
}

// valuables returns what some machine still has.
func (d badDay) valuables() []valuable {
	all := []valuable{{plan.LossVolume, "w-2", volumeFile}, {plan.LossBackups, "", templates.BackupDir + "/*.backup"}}
	for _, file := range keyFiles {
		all = append(all, valuable{plan.LossKeys, "", file})
	}
	return slices.DeleteFunc(all, func(v valuable) bool { return len(d.read(v.pattern)) == 0 })
}

func (d badDay) slip() {
	edit := func(oldNew ...string) {
		d.t.Log("edit", oldNew)
		text, err := os.ReadFile(d.fleet.InventoryPath())
		d.must(errors.Join(err, os.WriteFile(d.fleet.InventoryPath(), []byte(strings.NewReplacer(oldNew...).Replace(string(text))), 0o600)))
	}
	switch d.r.IntN(7) {
	case 0:
		edit("w-2", "w-9")
	case 1:
		edit("w-1", "w-2", "w-2", "w-1")
	case 2: // an older file
		edit("- {name: cp-2", "#", "- {name: cp-3", "#", "- {name: w-2", "#")
	case 3, 4:
		file := keyFiles[d.r.IntN(len(keyFiles))]
		for _, n := range d.r.Perm(3)[:2+d.r.IntN(2)] {
			d.t.Log(d.fleet.Machines[n].Name, "loses", file)
			d.must(os.RemoveAll(d.fleet.Machines[n].Root + file))
		}
	}
}

// commands has one or two operators run a command each, and returns the losses of their plans.
func (d badDay) commands() []plan.Loss {
	named := make([][]plan.Loss, 1+d.r.IntN(2))
	var operators sync.WaitGroup
	for n := range named {
		c, err := d.fleet.Cluster(true)
		d.must(err)
		g := d.goal(c.Inventory.Names())
		operators.Go(func() {
			defer c.Pool.Close()
			time.Sleep(time.Duration(n) * d.duration("second operator", time.Second)) // on the clock of synctest: the seed decides the overlap
			named[n], err = d.run(c, g)
			d.t.Logf("%T%+[1]v: %v", g, err)
		})
	}
	operators.Wait()
	return slices.Concat(named...)
}

func (d badDay) goal(hosts []string) cluster.Goal {
	host := hosts[d.r.IntN(len(hosts))]
	drain := leave.Drain{Timeout: time.Minute, DeleteLocalData: d.r.IntN(3) == 0}
	switch n := d.r.IntN(12); {
	case n < 6:
		return cluster.Remove{Hosts: []string{host}, Drain: drain, Dead: n == 0}
	case n < 10:
		return cluster.Converge{Drain: drain}
	case n < 11:
		return cluster.Replace{Host: host}
	}
	return cluster.Reset{}
}

func (d badDay) run(c *cluster.Cluster, g cluster.Goal) ([]plan.Loss, error) {
	have, err := c.Observe(d.t.Context())
	if err == nil {
		have, err = c.Assess(d.t.Context(), have, g)
	}
	if err != nil {
		return nil, err
	}
	p, err := c.Plan(have, g)
	if err != nil {
		return nil, err
	}
	_, err = c.Run(d.t.Context(), p, nil)
	return p.Losses, err
}
