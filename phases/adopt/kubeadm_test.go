// SPDX-License-Identifier: Apache-2.0

package adopt_test

import (
	"encoding/json"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/muster-project/muster/internal/agent/facts"
	"github.com/muster-project/muster/internal/testutil/phasestest"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases"
	"github.com/muster-project/muster/phases/adopt"
)

// world is a cluster of kubeadm with an inventory that fits it.
type world struct {
	lines   []string
	facts   map[string]facts.Facts
	objects *adopt.Objects
}

// newWorld returns the cluster of testdata, which has the defaults of kubeadm, with more control planes.
func newWorld(t *testing.T, controlPlanes int) *world {
	t.Helper()
	w := &world{facts: map[string]facts.Facts{}, lines: []string{"network: {services: [10.96.0.0/12], encapsulation: always}", "api: {endpoint: '10.77.0.11:6443'}", "hosts:"}}
	read := func(file, name, address string, into any) {
		text, err := os.ReadFile("testdata/" + file)
		if err == nil {
			err = json.Unmarshal([]byte(strings.NewReplacer("NAME", name, "ADDRESS", address).Replace(string(text))), into)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	read("objects.json", "", "", &w.objects)
	add := func(file, name, address, roles string) {
		var f facts.Facts
		var n adopt.Node
		read(file, name, address, &f)
		read("node.json", name, address, &n)
		w.facts[name], w.objects.Nodes = f, append(w.objects.Nodes, n)
		w.lines = append(w.lines, fmt.Sprintf("- {name: %s, address: %s, roles: [%s]}", name, address, roles))
	}
	for i := 1; i <= controlPlanes; i++ {
		add("control-plane.json", fmt.Sprint("cp-", i), fmt.Sprint("10.77.0.1", i), "control-plane, etcd, worker")
	}
	add("worker.json", "w-1", "10.77.0.21", "worker")
	add("worker.json", "w-2", "10.77.0.22", "worker")
	return w
}

func (w *world) cluster(t *testing.T) phases.Cluster {
	t.Helper()
	c := phasestest.Cluster(t, w.lines...)
	c.Facts, c.Time = adopt.AsMembers(c.Inventory, w.facts), time.Date(2026, 12, 26, 0, 0, 0, 0, time.UTC)
	return c
}

func (w *world) kubeadm(host string) *facts.Kubeadm { return w.facts[host].Kubeadm }

func (w *world) argument(program, name, value string) {
	w.kubeadm("cp-1").Arguments[program][name] = value
}

func (w *world) edit(old, text string) {
	w.lines = []string{strings.Replace(strings.Join(w.lines, "\n"), old, text, 1)}
}

// begun marks all hosts, and removes manifests of one.
func (w *world) begun(host string, ended ...string) {
	for name, f := range w.facts {
		f.Cluster, f.Adopting = "demo", true
		w.facts[name] = f
	}
	for _, program := range ended {
		delete(w.kubeadm(host).Arguments, program)
	}
}

const apiServer = inventory.APIServer
