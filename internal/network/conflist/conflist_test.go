// SPDX-License-Identifier: Apache-2.0

package conflist_test

import (
	"strings"
	"testing"

	"github.com/muster-project/muster/internal/network/conflist"
)

func TestMerge(t *testing.T) {
	list := func(plugins string) string { return `{"cniVersion":"1.0.0","name":"n","plugins":[` + plugins + `]}` }
	const bridge, mesh = `{"type":"bridge","mtu":1450}`, `{"type":"istio-cni","b":1,"a":2}`
	sorted := list(`{"mtu":1450,"type":"bridge"},` + mesh)
	for present, want := range map[string]string{
		"":                     list(bridge),
		`{"plugins":[{"ty`:     list(bridge),
		list(bridge + ",null"): list(bridge),
		list(mesh):             list(bridge + "," + mesh),
		sorted:                 sorted,

		list(`{"type":"bridge","mtu":9000},` + mesh): list(bridge + "," + mesh),
	} {
		got, err := conflist.Merge([]byte(present), []byte(list(bridge)))
		if err != nil || strings.Join(strings.Fields(string(got)), "") != want {
			t.Errorf("%s: got %s, %v", present, got, err)
		}
	}
}
