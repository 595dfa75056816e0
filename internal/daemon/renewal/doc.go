// SPDX-License-Identifier: Apache-2.0

// Package renewal renews the certificates of a cluster's hosts without an operator.
//
// A Renewer runs on every host, several times a day. Control planes sign with their own
// copies of the CA keys. Other hosts send a CSR to the Signer of a control plane, and
// prove by mutual TLS that they have the certificate that it replaces.
//
// # Renewal
//
// muster-renew.timer on every host renews the certificates that /etc/muster/certificates.json lists, when a third of
// their life is left (package internal/daemon/renewal). The list has the same steps as the plan. Control planes have the CA keys
// and sign for themselves; muster-signer on each of them signs for the others. A client presents the certificate to be
// replaced in the TLS handshake, and selects by the server name which CA it trusts, as a host with only etcd has no
// other than etcd's. The signer does not copy the names of the old certificate. It signs what the plan has written for
// that host in /etc/muster/hosts/HOST.json, if the old certificate is exactly that. A join writes this file on each
// control plane, and a removal deletes it. If another machine has the name now, certificates from before are refused.
//
// A certificate and its key are links into one directory, which one rename replaces: no program ever finds one with the
// other's former one. Programs that read them again need no restart. systemd binds the files of flanneld,
// muster-reconciler and muster-proxier into their sandboxes, where they stay the old ones, so these services have their
// certificates among their inputs and are restarted.
package renewal
