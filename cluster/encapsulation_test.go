// SPDX-License-Identifier: Apache-2.0

package cluster_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/internal/agent/facts"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/testutil/phasestest"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/templates"
)

func TestEncapsulationFollowsTheNetwork(t *testing.T) {
	for name, c := range map[string]struct {
		network                           string
		exists, recorded, drops, portShut bool
		encapsulates, records, announced  bool
		refused, warned                   string
	}{
		"a new cluster":                     {},
		"a new one whose network drops":     {drops: true, encapsulates: true, records: true, announced: true},
		"which needs the port of VXLAN":     {drops: true, portShut: true, refused: "8472/udp"},
		"a later run, with a host to join":  {exists: true, recorded: true, encapsulates: true, records: true},
		"a cluster from before":             {exists: true, drops: true, refused: "installed without encapsulation"},
		"the file has cross-subnet":         {network: "encapsulation: cross-subnet", drops: true, warned: "drops packets with pods' addresses"},
		"the file has cross-subnet later":   {network: "encapsulation: cross-subnet", exists: true, recorded: true},
		"the file has always":               {network: "encapsulation: always", encapsulates: true},
		"host-gw":                           {network: "backend: host-gw", drops: true, refused: "host-gw never encapsulates"},
		"host-gw in a cluster that records": {network: "backend: host-gw", exists: true, recorded: true, refused: facts.EncapsulationFile},
	} {
		t.Run(name, func(t *testing.T) {
			inv, err := inventory.Parse(strings.NewReader(file + "network: {" + c.network + "}\n"))
			if err != nil {
				t.Fatal(err)
			}
			planner, s := &cluster.Cluster{Inventory: inv, Artifacts: phasestest.Built()}, running()
			for host, f := range s.Facts {
				if f.Encapsulates = c.recorded; !c.exists || host == "w-2" {
					f.Cluster, f.Encapsulates = "", false
				}
				s.Facts[host] = f
			}
			way := facts.Way{From: "cp-1", To: "w-2", Port: templates.VXLANPort, Network: "udp", Spare: true}
			if c.drops {
				s.DropsPods = []facts.Way{way}
			}
			if c.portShut {
				s.Blocked = []facts.Way{way}
			}
			p, err := planner.Plan(s, cluster.Converge{})
			if c.refused != "" || err != nil {
				if c.refused == "" || !strings.Contains(fmt.Sprint(err), c.refused) {
					t.Errorf("error: %v", err)
				}
				return
			}
			files := map[string]string{}
			for _, task := range p.Tasks {
				for _, s := range task.Steps {
					if f, is := s.(step.File); is && task.Host == "w-2" {
						if files[f.Path] = f.Data; f.Path == facts.EncapsulationFile && files[facts.ClusterFile] != "" {
							t.Error("the choice is recorded after the mark")
						}
					}
				}
			}
			got := fmt.Sprint(strings.Contains(files[templates.FlannelNetConfPath], `"DirectRouting": false`), files[facts.EncapsulationFile] != "", planner.AnnounceEncapsulation(s) != "")
			if want := fmt.Sprint(c.encapsulates, c.records, c.announced); got != want {
				t.Errorf("encapsulates, records, announced: %s, want %s", got, want)
			}
			if warnings := planner.Warnings(s, planner.Inventory.Names(), nil); !strings.Contains(fmt.Sprint(warnings), c.warned) || c.warned == "" && len(warnings) > 0 {
				t.Errorf("warnings: %v", warnings)
			}
		})
	}
}
