// SPDX-License-Identifier: Apache-2.0

// Package pemcerts checks the CAs that an inventory has.
package pemcerts

import (
	"crypto/x509"
	"encoding/pem"
)

// Count returns the number of certificates in PEM text. ok is false if it has another block, such as a key.
func Count(text []byte) (n int, ok bool) {
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if _, err := x509.ParseCertificate(block.Bytes); block.Type != "CERTIFICATE" || err != nil {
			return n, false
		}
		n++
	}
	return n, true
}
