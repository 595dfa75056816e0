// SPDX-License-Identifier: Apache-2.0

package kubeconfig

import (
	"bytes"
	"encoding/pem"
)

// sameCluster reports whether two lists of CAs, PEM, are of one cluster: they have one in
// common. While a cluster replaces its CA, it has two.
func sameCluster(a, b []byte) bool {
	if bytes.Equal(a, b) {
		return true
	}
	for {
		var one *pem.Block
		if one, a = pem.Decode(a); one == nil {
			return false
		}
		for rest := b; ; {
			var other *pem.Block
			if other, rest = pem.Decode(rest); other == nil {
				break
			}
			if bytes.Equal(one.Bytes, other.Bytes) {
				return true
			}
		}
	}
}
