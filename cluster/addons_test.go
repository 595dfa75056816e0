// SPDX-License-Identifier: Apache-2.0

package cluster_test

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/internal/testutil/phasestest"
	"github.com/muster-project/muster/inventory"
)

// printing is a host whose programs all print this text.
type printing string

func (p printing) Run(context.Context, string, ...string) ([]byte, error) { return []byte(p), nil }

// An empty directory in place of a user's volume would look like one that was restored.
func TestAddonVolumes(t *testing.T) {
	var items []string
	for _, claim := range [][2]string{{"kube-system", "registry"}, {"kube-system", "database"}, {"shop", "registry"}} {
		items = append(items, fmt.Sprintf(`{"metadata": {"annotations": {"local.path.provisioner/selected-node": "w-1"}},
			"spec": {"claimRef": {"namespace": %q, "name": %q}, "local": {"path": "/%[1]s_%[2]s"}}}`, claim[0], claim[1]))
	}
	inv := inventory.Inventory{Addons: []inventory.Addon{{Name: "local-path"}, {Name: "registry"}}}
	got, err := cluster.AddonVolumes(t.Context(), inv, []string{"cp-1"}, printing(`{"items": [`+strings.Join(items, ",")+`]}`))
	if err != nil || fmt.Sprint(got) != "map[w-1:[/kube-system_registry]]" {
		t.Errorf("%v, %v", got, err)
	}
}

// A switchover stops the first site before the second one needs its add-ons.
func TestBundleLacksAnAddon(t *testing.T) {
	s := secondSite(t, stacked(1, 0)...)
	s.Inventory.Addons = []inventory.Addon{{Name: "metrics-server"}}
	b := phasestest.Built()
	delete(b, "metrics-server")
	s.Artifacts = b
	for _, g := range []cluster.Goal{cluster.Converge{}, cluster.Standby{}, s.restore()} {
		if _, err := s.Cluster.Plan(s.State, g); err == nil || !strings.Contains(err.Error(), "the bundle has no metrics-server") {
			t.Errorf("%T: %v", g, err)
		}
	}
}

// The install would wait for their pods until its time is over.
func TestAddonsOfANewCluster(t *testing.T) {
	for missing, change := range map[string]func(*inventory.Inventory){
		"the pod network":              func(inv *inventory.Inventory) { inv.Network.CNI = inventory.CustomCNI },
		"the cloud controller manager": func(inv *inventory.Inventory) { inv.Settings.CloudProvider = inventory.External },
	} {
		s := newSim(t, stacked(1, 1)...)
		s.Inventory.Addons = []inventory.Addon{{Name: "metrics-server"}}
		change(&s.Inventory)
		refused := func(have cluster.State) bool {
			_, err := s.Plan(have, cluster.Converge{})
			return err != nil && strings.Contains(err.Error(), "until you have installed "+missing)
		}
		if running, bare := refused(s.State), refused(cluster.State{}); running || !bare {
			t.Errorf("without %s: refused for a running cluster: %t, for a new one: %t", missing, running, bare)
		}
	}
}
