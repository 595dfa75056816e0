// SPDX-License-Identifier: Apache-2.0

package daemon

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/muster-project/muster/internal/daemon/proxier/neighbours"
)

func TestFirewallsThatTheInstallerHasOpenedAreNoFinding(t *testing.T) {
	others := []neighbours.Finding{{Where: "chain input of nftables table inet filter"}, {Where: "bridge cni0"}}
	all := append([]neighbours.Finding{
		{Where: "chain INPUT of nftables table ip filter"},
		{Where: "chain FORWARD of nftables table ip6 filter"},
		{Where: "chain filter_INPUT of nftables table inet firewalld"},
	}, others...)
	rules := filepath.Join(t.TempDir(), "firewall.json")
	look := withoutOpened(rules, func() ([]neighbours.Finding, error) { return slices.Clone(all), nil })
	if got, err := look(); err != nil || !slices.Equal(got, all) {
		t.Errorf("without the installer's rules: %v, %v", got, err)
	}
	if err := os.WriteFile(rules, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if got, err := look(); err != nil || !slices.Equal(got, others) {
		t.Errorf("with them: %v, %v", got, err)
	}
}
