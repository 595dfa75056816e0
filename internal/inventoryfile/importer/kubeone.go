// SPDX-License-Identifier: Apache-2.0

package importer

import (
	"cmp"
	"fmt"
	"maps"
	"net"
	"slices"

	"github.com/muster-project/muster/internal/inventoryfile/draft"
	"github.com/muster-project/muster/inventory"
)

// kubeone reads the outputs that kubeone requires.
func (r *reading) kubeone(outputs tree) {
	r.Set(withPort(outputs.text("kubeone_api", "endpoint")), "api", "endpoint")
	r.Set(outputs.texts("kubeone_api", "apiserver_alternative_names"), "api", "names")
	plane := outputs.section("kubeone_hosts", "control_plane")
	r.cluster(plane.text("cluster_name"))
	r.kubeoneHosts(plane, "kubeone_hosts", "cp", inventory.ControlPlane)
	pools := outputs.section("kubeone_static_workers")
	for _, name := range slices.Sorted(maps.Keys(pools)) {
		if pool, ok := asTree(pools[name]); ok {
			r.kubeoneHosts(pool, "kubeone_static_workers", nodeName(name), inventory.Worker)
		}
	}
	for _, name := range []string{"kubeone_api", "kubeone_hosts", "kubeone_static_workers"} {
		r.left(tree{name: outputs.take(name)}, "")
	}
	if len(outputs.section("kubeone_workers")) > 0 {
		r.Leave("kubeone_workers", "muster creates no machines: add the workers as hosts")
	}
	delete(outputs, "kubeone_workers")
}

func withPort(endpoint string) string {
	if _, _, err := net.SplitHostPort(endpoint); err != nil && endpoint != "" {
		return net.JoinHostPort(endpoint, apiPort)
	}
	return endpoint
}

func (r *reading) kubeoneHosts(t tree, output, fallback string, role inventory.Role) {
	private, public, names := t.texts("private_address"), t.texts("public_address"), t.texts("hostnames")
	if len(private) > 0 && len(public) > 0 && len(private) != len(public) {
		r.Leave(output+" public_address", "not every host has one; write them as ssh.host")
		public = nil
	}
	ssh := draft.SSH{User: t.text("ssh_user"), Port: t.number("ssh_port"), Key: t.text("ssh_private_key_file")}
	if hop := t.text("bastion"); hop != "" {
		ssh.Bastion = bastionText(t.text("bastion_user"), hop, t.number("bastion_port"))
	}
	at := func(all []string, i int) string {
		if i < len(all) {
			return all[i]
		}
		return ""
	}
	for i := range max(len(private), len(public)) {
		h := r.host(cmp.Or(nodeName(at(names, i)), fmt.Sprintf("%s-%d", fallback, i+1)), cmp.Or(at(private, i), at(public, i)))
		r.from(h, "output "+output)
		h.Roles, h.SSH = []inventory.Role{role}, ssh
		h.SSH.Host = at(public, i)
	}
}
