// SPDX-License-Identifier: Apache-2.0

package secrets_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/muster-project/muster/internal/agent/facts"
	"github.com/muster-project/muster/internal/pki/encryption"
	"github.com/muster-project/muster/internal/step/certstep"
	"github.com/muster-project/muster/internal/testutil/phasestest"
	"github.com/muster-project/muster/phases"
	"github.com/muster-project/muster/phases/all"
	"github.com/muster-project/muster/phases/secrets"
	"github.com/muster-project/muster/plan"
)

const oldKey = "20251222-000000"

// running is a cluster of three control planes, whose API servers have these keys.
func running(t *testing.T, keys ...[]string) phases.Cluster {
	t.Helper()
	c := phasestest.Cluster(t, "hosts:",
		"- {name: cp-1, address: 192.0.2.1, roles: [control-plane, etcd]}",
		"- {name: cp-2, address: 192.0.2.2, roles: [control-plane, etcd]}",
		"- {name: cp-3, address: 192.0.2.3, roles: [control-plane, etcd]}",
		"- {name: w-1, address: 192.0.2.4, roles: [worker]}")
	c.Time = time.Date(2026, 12, 22, 0, 0, 0, 0, time.UTC)
	c.Facts = map[string]facts.Facts{"w-1": {Cluster: "demo"}}
	for i, k := range keys {
		c.Facts[fmt.Sprintf("cp-%d", i+1)] = facts.Facts{
			Cluster: "demo", Serves: true, Served: true, Signs: true, Member: true, Database: true, EncryptionKeys: k, Encrypts: k != nil,
		}
	}
	return c
}

// files are the contents of the file in the order of the tasks, by part.
func files(tasks []plan.Task) string {
	var all []string
	for _, t := range tasks {
		for _, s := range t.Steps {
			switch s := s.(type) {
			case certstep.EncryptionKeys:
				all = append(all, fmt.Sprintf("%s %s %v", t.Host, t.Part, s.Keys))
			case certstep.RetireKeys:
				all = append(all, fmt.Sprintf("%s %s %v", t.Host, t.Part, s.Keys))
			}
		}
	}
	return strings.Join(all, "\n")
}

func TestStages(t *testing.T) {
	const (
		id     = encryption.None
		newKey = "20261222-000000"
		first  = `cp-1 create [identity 20261222-000000]
cp-1 read [identity 20261222-000000]
cp-2 read [identity 20261222-000000]
cp-3 read [identity 20261222-000000]
cp-1 write [20261222-000000 identity]
cp-2 write [20261222-000000 identity]
cp-3 write [20261222-000000 identity]
cp-1 rewrite [20261222-000000]
cp-2 retire [20261222-000000]
cp-3 retire [20261222-000000]`
	)
	rotation := strings.ReplaceAll(first, id, oldKey)
	_, fromWrite, _ := strings.Cut(rotation, "cp-3 read ["+oldKey+" "+newKey+"]\n")
	settled := []string{oldKey}
	for _, test := range []struct {
		name          string
		keys          [][]string
		apply, rotate string
	}{
		{"an earlier version", [][]string{nil, nil, nil}, first, "run `muster apply`"},
		{"settled", [][]string{settled, settled, settled}, "", rotation},
		{"cut off while the key was copied", [][]string{{oldKey, newKey}, settled, settled}, rotation, rotation},
		{"cut off while it began to encrypt", [][]string{{newKey, oldKey}, {oldKey, newKey}, {oldKey, newKey}}, fromWrite, fromWrite},
		{
			"cut off before the old key was removed everywhere", [][]string{{newKey}, {newKey}, {newKey, oldKey}}, "",
			"cp-1 retire [20261222-000000]\ncp-2 retire [20261222-000000]\ncp-3 retire [20261222-000000]",
		},
		{"a control plane does not answer", [][]string{nil, nil}, "", "run `muster apply`"},
		{"a control plane does not answer", [][]string{settled, settled}, "", "cp-3 cannot be reached"},
	} {
		c := running(t, test.keys...)
		tasks, err := secrets.Phase{}.Plan(c)
		if got := files(tasks); err != nil || got != test.apply {
			t.Errorf("%s: apply plans\n%s\n%v, want\n%s", test.name, got, err, test.apply)
		}
		tasks, err = secrets.Rotate(c)
		got := files(tasks)
		if err != nil {
			got = err.Error()
		}
		if got != test.rotate && (err == nil || !strings.Contains(got, test.rotate)) {
			t.Errorf("%s: rotate plans\n%s\nwant\n%s", test.name, got, test.rotate)
		}
		if p := (plan.Plan{Tasks: tasks}); err == nil && p.Check() != nil {
			t.Errorf("%s: %v", test.name, p.Check())
		}
	}
}

// No key encrypts before all API servers have started with it, and each stage waits for the
// one before on all hosts.
func TestKeysWaitForAllServers(t *testing.T) {
	c := running(t, nil, nil, nil)
	p, err := all.Plan(c)
	if err != nil {
		t.Fatal(err)
	}
	needs := map[plan.ID]map[plan.ID]bool{} // in the end
	var follow func(id plan.ID) map[plan.ID]bool
	byID := map[plan.ID]plan.Task{}
	for _, task := range p.Tasks {
		byID[task.ID()] = task
	}
	follow = func(id plan.ID) map[plan.ID]bool {
		if needs[id] == nil {
			needs[id] = map[plan.ID]bool{}
			for _, n := range byID[id].Needs {
				needs[id][n] = true
				for deeper := range follow(n) {
					needs[id][deeper] = true
				}
			}
		}
		return needs[id]
	}
	for later, before := range map[string]string{"secrets/write": "secrets/read", "secrets/retire": "secrets/write", "secrets/read": "cert/authorities"} {
		for _, host := range []string{"cp-2", "cp-3"} {
			for _, other := range []string{"cp-1", "cp-2", "cp-3"} {
				on := other
				if before == "cert/authorities" {
					on = "cp-1"
				}
				if id := plan.ID(host + "/" + later); !follow(id)[plan.ID(on+"/"+before)] {
					t.Errorf("%s does not wait for %s/%s", id, on, before)
				}
			}
		}
	}
	for _, other := range []string{"cp-1", "cp-2", "cp-3"} {
		if !follow("cp-1/secrets/write")[plan.ID(other+"/control-plane")] {
			t.Errorf("the new key encrypts before the API server of %s has it", other)
		}
	}
}

// Whoever changes one control plane, or one worker, leaves no API server without a key that
// others use.
func TestPartOfAClusterIsNoPartOfAStage(t *testing.T) {
	c := running(t, nil, nil, nil)
	for _, test := range []struct {
		host string
		want int // control planes with all stages
	}{{"w-1", 0}, {"cp-2", 3}} {
		p, err := all.Plan(c)
		if err != nil {
			t.Fatal(err)
		}
		writes := 0
		for _, task := range all.Join(c, p, []string{test.host}).Tasks {
			if task.Phase == "secrets" && task.Part == "write" {
				writes++
			}
		}
		if writes != test.want {
			t.Errorf("apply %s: %d API servers begin to encrypt, want %d", test.host, writes, test.want)
		}
	}
}

// A file that is lost is not replaced by a new key: the Secrets need the former one.
func TestLostKeysAreAnError(t *testing.T) {
	c := running(t, nil, nil, nil)
	f := c.Facts["cp-2"]
	f.Encrypts = true
	c.Facts["cp-2"] = f
	if _, err := all.Plan(c); err == nil || !strings.Contains(err.Error(), "cp-2: the keys for Secrets in etcd are lost") {
		t.Errorf("got %v", err)
	}
}
