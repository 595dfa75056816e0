// SPDX-License-Identifier: Apache-2.0

package adopt_test

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/muster-project/muster/internal/agent/facts"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/adoptstep"
	"github.com/muster-project/muster/internal/step/apistep"
	"github.com/muster-project/muster/internal/step/certstep"
	"github.com/muster-project/muster/internal/step/hoststep"
	"github.com/muster-project/muster/internal/testutil/golden"
	"github.com/muster-project/muster/phases/adopt"
	"github.com/muster-project/muster/phases/all"
	"github.com/muster-project/muster/plan"
	"github.com/muster-project/muster/templates"
)

func (w *world) plan(t *testing.T) plan.Plan {
	t.Helper()
	p, err := adopt.Adoption{Drained: []string{"w-2"}}.Plan(w.cluster(t))
	if err != nil {
		t.Fatal(err)
	}
	return p
}

func TestPlan(t *testing.T) {
	w := newWorld(t, 1)
	w.kubeadm("cp-1").Encryption = facts.KubeadmEncryption{Path: "/etc/keys.yaml", Keys: []string{"aescbc:key1"}}
	var text strings.Builder
	for _, task := range w.plan(t).Tasks {
		fmt.Fprintln(&text, task.ID(), "after", task.Needs)
		for _, s := range task.Steps {
			switch s := s.(type) {
			case certstep.EncryptionKeys:
				fmt.Fprintln(&text, "  keys", s.Keys)
			case adoptstep.Takeover, step.Unit, adoptstep.Masked, adoptstep.FlannelPods, adoptstep.Inherit, adoptstep.ImportedKeys, apistep.Drain, step.NoObject, adoptstep.ReleasedLabel:
				fmt.Fprintln(&text, " ", s)
			}
		}
	}
	golden.Equal(t, "plan.txt", []byte(text.String()))
}

// having returns the tasks with a step whose text has some words.
func having(t *testing.T, p plan.Plan, host, words string) []plan.Task {
	t.Helper()
	tasks := slices.DeleteFunc(slices.Clone(p.Tasks), func(task plan.Task) bool {
		return host != "" && task.Host != host || !slices.ContainsFunc(task.Steps, func(s step.Step) bool { return strings.Contains(s.String(), words) })
	})
	if len(tasks) == 0 {
		t.Fatalf("no task of %q has %q", host, words)
	}
	return tasks
}

// needs reports whether a task waits for another one, directly or not.
func needs(p plan.Plan, later, earlier plan.ID) bool {
	waits := map[plan.ID]bool{later: true}
	for range p.Tasks {
		for _, task := range p.Tasks {
			for _, id := range task.Needs {
				waits[id] = waits[id] || waits[task.ID()]
			}
		}
	}
	return later != earlier && waits[earlier]
}

// The order in which each mixed state of the cluster works.
func TestOrder(t *testing.T) {
	p := newWorld(t, 3).plan(t)
	if !needs(p, "cp-2/etcd/install", "cp-1/cni/install") || needs(p, "w-1/runtime/install", "cp-1/cni/install") {
		t.Error("members of etcd, and only they, have to get their programs in turn")
	}
	type steps struct{ host, words string }
	for _, order := range [][2]steps{
		{{"", "copy of kubeadm's files"}, {"", "snapshot of etcd"}},
		{{"", "snapshot of etcd"}, {"", "certificate "}},
		{{"", "muster:kube-apiserver-to-kubelet"}, {"", "apiserver-kubelet-client.crt"}},
		{{"cp-1", "Secrets"}, {"cp-3", "Secrets"}},
		{{"", "give way to units kube-controller-manager"}, {"", "unit kubelet.service"}},
		{{"w-1", "unit flanneld"}, {"w-1", "keep their addresses"}},
		{{"w-1", "unit muster-proxier"}, {"w-2", "unit flanneld"}},
		{{"w-2", "unit muster-proxier"}, {"cp-1", "unit flanneld"}},
		{{"", "replace on w-1 have ended"}, {"w-1", "unit muster-proxier"}},
		{{"", "kubelet has its serving certificate"}, {"", "and kube-apiserver.service"}},
		{{"cp-1", "and kube-apiserver.service"}, {"cp-2", "and kube-apiserver.service"}},
		{{"cp-2", "and kube-apiserver.service"}, {"cp-3", "and kube-apiserver.service"}},
		{{"", "and kube-apiserver.service"}, {"", "remove " + templates.AdoptingPath}},
		{{"w-1", "remove " + templates.AdoptingPath}, {"cp-1", "remove " + templates.AdoptingPath}},
	} {
		for _, earlier := range having(t, p, order[0].host, order[0].words) {
			for _, later := range having(t, p, order[1].host, order[1].words) {
				if !needs(p, later.ID(), earlier.ID()) {
					t.Errorf("%s does not wait for %s: %v", later.ID(), earlier.ID(), order)
				}
			}
		}
	}
}

// The apply afterwards restarts neither etcd nor an API server nor a runtime.
func TestOnlyTwoFilesAreTemporary(t *testing.T) {
	w := newWorld(t, 1)
	install, err := all.Plan(w.cluster(t))
	if err != nil {
		t.Fatal(err)
	}
	final := make(map[string]string)
	files := func(p plan.Plan, each func(name, data string)) {
		for _, task := range p.Tasks {
			for _, s := range task.Steps {
				if f, is := s.(step.File); is {
					each(task.Host+":"+f.Path, f.Data)
				}
			}
		}
	}
	files(install, func(name, data string) { final[name] = data })
	var differ []string
	files(w.plan(t), func(name, data string) {
		if final[name] != data || strings.Contains(data, "state: new") {
			differ = append(differ, name)
		}
	})
	if want := []string{"cp-1:/etc/systemd/system/kube-controller-manager.service", "cp-1:" + templates.KubeletConfigPath}; !reflect.DeepEqual(differ, want) {
		t.Errorf("got %q, want %q", differ, want)
	}
}

// A server that has ended is started first, by steps that need neither an API server nor all members.
func TestContinuesWithTheServerThatIsDown(t *testing.T) {
	for size, host := range map[int]string{1: "cp-1", 3: "cp-2"} {
		w := newWorld(t, size)
		w.begun(host, facts.Etcd)
		first := w.plan(t).Tasks[0]
		at := slices.IndexFunc(first.Steps, func(s step.Step) bool { _, is := s.(adoptstep.Takeover); return is })
		if first.Host != host || at < 0 || slices.ContainsFunc(first.Steps[:at], func(s step.Step) bool { _, waits := s.(step.Condition); return waits }) {
			t.Errorf("it begins with %s: %v", first.ID(), first.Steps)
		}
	}
}

func TestAnotherNetworkStays(t *testing.T) {
	w := newWorld(t, 1)
	w.edit("encapsulation: always", "cni: custom, proxy: none")
	for _, task := range w.plan(t).Tasks {
		for _, s := range task.Steps {
			switch s.(type) {
			case adoptstep.DaemonSetReleased, adoptstep.FlannelPods, adoptstep.NoFlannelHostPorts, hoststep.Cleared:
				t.Errorf("%s: %s", task.ID(), s)
			}
			if strings.Contains(s.String(), "daemonsets") {
				t.Errorf("%s: %s", task.ID(), s)
			}
		}
	}
}
