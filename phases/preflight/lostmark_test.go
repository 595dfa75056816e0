// SPDX-License-Identifier: Apache-2.0

package preflight

import (
	"strings"
	"testing"

	"github.com/muster-project/muster/internal/agent/facts"
	"github.com/muster-project/muster/internal/testutil/phasestest"
	"github.com/muster-project/muster/templates"
)

func TestHostWithoutItsMarkKeepsItsData(t *testing.T) {
	inv := phasestest.Cluster(t, phasestest.OneAndTwo()...).Inventory
	all := map[string]facts.Facts{"cp-1": {MarkLost: true, Left: []facts.Data{{Path: templates.EtcdDataDir}}}}
	if found := Check(inv, all, nil); len(found) != 1 || !strings.HasPrefix(found[0].Remedy, "`echo cluster: demo >/etc/muster/cluster` on cp-1") {
		t.Errorf("%+v", found)
	}
	if fixes, _ := Fixes(inv, all); len(fixes) > 0 {
		t.Errorf("the fixes are %v", fixes)
	}
}
