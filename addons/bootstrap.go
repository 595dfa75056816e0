// SPDX-License-Identifier: Apache-2.0

package addons

import "github.com/muster-project/muster/internal/pki"

// BootstrapRBAC lets people administer, kubelets renew their client
// certificates, and the API server reach kubelets. Nothing here approves the
// serving certificates of kubelets: their names have to be checked first.
//
// It has to be applied as pki.SuperAdmin: the rights of pki.Admin come from it.
// Proxiers need nothing here: the API server itself binds the user
// system:kube-proxy to system:node-proxier, which since 1.33 includes
// ServiceCIDRs (bootstrappolicy/policy.go).
func BootstrapRBAC() (Addon, error) {
	objects, err := load("bootstrap.yaml", struct{ Admins, KubeletClient, Nodes string }{
		pki.GroupAdmins, pki.UserKubeletClient, pki.GroupNodes,
	})
	if err != nil {
		return Addon{}, err
	}
	return Addon{Name: "bootstrap", Objects: objects}, nil
}

// FlannelRBAC is what flanneld, which runs as its node and in pki.GroupFlannel,
// needs of the API beyond what a node has.
func FlannelRBAC() (Addon, error) {
	objects, err := load("flannel.yaml", struct{ Group string }{pki.GroupFlannel})
	if err != nil {
		return Addon{}, err
	}
	return Addon{Name: "flannel", Objects: objects}, nil
}
