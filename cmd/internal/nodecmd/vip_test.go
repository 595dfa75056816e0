// SPDX-License-Identifier: Apache-2.0

package nodecmd

import (
	"net/netip"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/muster-project/muster/templates"
)

// The service of a host that is no control plane any more, or has no certificate,
// ends before it touches an address.
func TestVIPInvalidConfig(t *testing.T) {
	config := filepath.Join(t.TempDir(), "vip.json")
	for host, want := range map[string]string{
		"cp-9": `"cp-9", is not one of its control planes`,
		"cp-1": "vip.crt: no such file",
	} {
		data, err := templates.VIP{
			Host: host, Addresses: []netip.Addr{netip.MustParseAddr("192.0.2.10")},
			Hosts: []templates.VIPHost{{Name: "cp-1", Address: netip.MustParseAddr("192.0.2.11")}},
		}.Render()
		if err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(config, data, 0o600); err != nil {
			t.Fatal(err)
		}
		if err := run(t.Context(), []string{"vip", "--config", config, "--pki", t.TempDir()}, nil, nil); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q in it", host, err, want)
		}
	}
}
