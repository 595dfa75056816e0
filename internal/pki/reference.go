// SPDX-License-Identifier: Apache-2.0

package pki

import (
	"encoding/base64"
	"fmt"
	"strings"
)

// Reference returns the text that stands for the certificates of a CA in an API object. The
// object is planned before the CA exists, and stays the same when the CA is replaced.
func (c CA) Reference() string { return "muster-ca:" + string(c) }

// FillReferences replaces each Reference in an API object by the certificates of that CA in
// base64, as the API has them in fields of bytes. read returns a file below the PKI directory.
func FillReferences(object string, read func(file string) ([]byte, error)) (string, error) {
	for _, ca := range CAs() {
		if !strings.Contains(object, ca.Reference()) {
			continue
		}
		certificates, err := read(ca.CertFile())
		if err != nil {
			return "", fmt.Errorf("read the %s CA for an API object: %w", ca, err)
		}
		object = strings.ReplaceAll(object, ca.Reference(), base64.StdEncoding.EncodeToString(certificates))
	}
	return object, nil
}
