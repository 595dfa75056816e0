// SPDX-License-Identifier: Apache-2.0

// Package roots lets Traefik trust Mozilla's CAs, for a BackendTLSPolicy with wellKnownCACertificates: its image
// has no file with CAs. The recipe imports it; as a package of this module it keeps the requirement in go.mod.
package roots

import _ "golang.org/x/crypto/x509roots/fallback" // Mozilla's CAs
