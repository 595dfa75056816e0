// SPDX-License-Identifier: Apache-2.0

package all_test

import (
	"slices"
	"testing"

	"github.com/muster-project/muster/internal/step/hoststep"
	"github.com/muster-project/muster/internal/testutil/phasestest"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases/all"
	"github.com/muster-project/muster/plan"
)

// No service of a host is restarted before the programs there have checked all settings of the inventory file.
func TestSettingsAreCheckedFirst(t *testing.T) {
	p := whole(t, phasestest.Cluster(t, clusters()["settings"]...))
	checks := make(map[string][]plan.ID)
	var names []string
	for _, task := range p.Tasks {
		for _, s := range task.Steps {
			if a, is := s.(hoststep.Accepted); is {
				checks[task.Host] = append(checks[task.Host], task.ID())
				names = append(names, task.Host+" "+a.Name)
			}
		}
	}
	slices.Sort(names)
	want := []string{"cp-1 kube-apiserver", "cp-1 kube-controller-manager", "cp-1 kube-scheduler", "cp-1 kubelet", "w-1 kubelet"}
	if !slices.Equal(names, want) {
		t.Errorf("checks of %v, want %v", names, want)
	}
	for _, task := range p.Tasks {
		for _, check := range checks[task.Host] {
			if task.Lane != "" && !slices.Contains(task.Needs, check) {
				t.Errorf("%s does not wait for %s", task.ID(), check)
			}
		}
	}
}

// Programs of another version check their configuration before the backup, also if the inventory file has no settings.
func TestNewVersionsCheckTheirConfiguration(t *testing.T) {
	const policy = "apiVersion: audit.k8s.io/v1\nkind: Policy\nrules: [{level: Request}]\n"
	for _, changes := range []bool{false, true} {
		c, nodes := running(t, phasestest.OneAndTwo())
		c.API.Audit = inventory.TextFile{Path: "policy.yaml", Text: policy}
		has, want := c.Kubernetes, []string(nil)
		if changes {
			has = "1.35.1"
			want = []string{"cp-1 kube-controller-manager", "cp-1 kube-scheduler", "cp-1 kubelet", "cp-1 the new kube-apiserver", "w-1 kubelet", "w-2 kubelet"}
		}
		for name, f := range c.Facts {
			f.Kubelet, f.APIServer.Version = has, has
			if f.Serves {
				f.Encrypts, f.EncryptionKeys = true, []string{"key-1"}
			}
			c.Facts[name] = f
		}
		p := all.Upgrade{Nodes: nodes}.Order(c, whole(t, c))
		staging := p.Tasks[:slices.IndexFunc(p.Tasks, func(t plan.Task) bool { return t.ID() == "cp-1/upgrade/backup" })]
		var got []string
		hasPolicy := false
		for _, task := range staging {
			for _, s := range task.Steps {
				if a, is := s.(hoststep.Accepted); is {
					got, hasPolicy = append(got, task.Host+" "+a.Name), hasPolicy || a.Files["audit.yaml"] == policy
				}
			}
		}
		slices.Sort(got)
		if !slices.Equal(got, want) || hasPolicy != changes {
			t.Errorf("from %s: checks of %q, want %q; of the audit policy: %t", has, got, want, hasPolicy)
		}
	}
}
