// SPDX-License-Identifier: Apache-2.0

package phases_test

import (
	"reflect"
	"testing"

	"github.com/muster-project/muster/internal/agent/facts"
	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases"
	"github.com/muster-project/muster/templates"
)

// What `muster apply` and new hosts make of CAs that are being replaced.
func TestCurrentRotation(t *testing.T) {
	type generations = []pki.Generation
	both, former, next := pki.Generations(), generations{pki.Former}, generations{pki.New}
	state := func(trusted generations, signs pki.Generation) facts.Facts {
		r := pki.Replacement{Trusted: trusted, Signs: signs}
		return facts.Facts{Rotation: map[pki.CA]pki.Replacement{pki.Kubernetes: r, pki.Etcd: r}}
	}
	for _, test := range []struct {
		name     string
		one, two facts.Facts
		want     generations // nil without a rotation
	}{
		{"none", facts.Facts{}, facts.Facts{}, nil},
		{"the new CAs exist and are not trusted", state(former, pki.Former), facts.Facts{}, nil},
		{"both are trusted", state(both, pki.Former), state(both, pki.Former), both},
		{"a control plane joins", state(both, pki.New), facts.Facts{}, both},
		{"one control plane signs by the new one", state(both, pki.New), state(both, pki.Former), both},
		{"one has dropped the previous one", state(next, pki.New), state(both, pki.New), next},
		{"one has dropped the new one", state(former, pki.Former), state(both, pki.Former), former},
		{"all have dropped the previous one", state(next, pki.New), state(next, pki.New), nil},
	} {
		got := phases.CurrentRotation(map[string]facts.Facts{"cp-1": test.one, "cp-2": test.two})
		if !reflect.DeepEqual(got.Trust, test.want) || (len(got.CAs) == 2) != (test.want != nil) || got.Reissue != "" || len(got.Sign) > 0 {
			t.Errorf("%s: %+v, want %v", test.name, got, test.want)
		}
	}
}

func TestReadsCAsAgain(t *testing.T) {
	for _, test := range []struct {
		release string
		emulate templates.Emulation
		want    bool
	}{{"1.35.4", "", false}, {"1.36.8", "1.35", false}, {"1.36.8", "", true}, {"1.37.3", "1.36", true}} {
		c := phases.Cluster{Inventory: inventory.Inventory{Kubernetes: test.release}, Emulate: test.emulate}
		if got := c.ReadsCAsAgain(); got != test.want {
			t.Errorf("%s with the features of %q: %t", test.release, test.emulate, got)
		}
	}
}
