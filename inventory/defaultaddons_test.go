// SPDX-License-Identifier: Apache-2.0

package inventory_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/muster-project/muster/inventory"
)

func TestAddonsThatTheFileDoesNotName(t *testing.T) {
	const head = "apiVersion: muster/v1\ncluster: demo\nkubernetes: 1.36.3\nhosts: [{name: a, address: 192.0.2.1, roles: [control-plane, etcd, worker]}]\n"
	for _, c := range []struct{ keys, enable, disable, want string }{
		{"", "", "", "network-policies"},
		{"network: {cni: custom}", "", "", ""},
		{"", "", "network-policies", ""},
		{"addons: [ingress] # ours", "", "network-policies", "ingress"},
		{"addons:\n- ingress # ours\n- vpa", "", "network-policies", "ingress vpa"},
		{"addons: {network-policies: {enabled: false}}", "network-policies", "", "network-policies"},
		{"", "logs", "", "local-path[false] logs network-policies"},
		{"addons: [logs]", "local-path", "", "local-path[true] logs network-policies"},
		{"addons: [logs]", "", "logs", "network-policies"},
		{"addons: {logs: {storageClass: fast}}", "", "", "logs network-policies"},
		{"addons: {logs: {}, local-path: {enabled: false}}", "", "", "logs network-policies"},
	} {
		text := []byte(head + c.keys + "\n")
		var err error
		if name := c.enable + c.disable; name != "" {
			if text, err = inventory.SetAddon(text, t.TempDir(), name, c.enable != ""); err != nil {
				t.Fatalf("%+v: %v", c, err)
			}
		}
		for range 2 { // the second time from the normal form
			inv, err := inventory.Parse(strings.NewReader(string(text)))
			var names []string
			for _, a := range inv.Addons {
				if a.Name == "local-path" {
					a.Name += fmt.Sprint(a.Options["default"])
				}
				names = append(names, a.Name)
			}
			if got := strings.Join(names, " "); err != nil || got != c.want {
				t.Fatalf("%+v: %q, %v, from\n%s", c, got, err, text)
			}
			text = inventory.Marshal(inv)
		}
	}
}
