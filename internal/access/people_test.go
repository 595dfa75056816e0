// SPDX-License-Identifier: Apache-2.0

package access

import (
	"fmt"
	"testing"
)

func TestCertificateUsers(t *testing.T) {
	lines := `"user":{"username":"alice","groups":["dev","system:authenticated"],"extra":{"authentication.kubernetes.io/credential-id":["X509SHA256=0a"
"user":{"username":"system:node:w-1","groups":["system:nodes"],"extra":{"authentication.kubernetes.io/credential-id":["X509SHA256=0a"
"user":{"username":"muster:super-admin","groups":["system:masters"],"extra":{"authentication.kubernetes.io/credential-id":["X509SHA256=0a"
`
	if got := people(lines); len(got) != 1 || fmt.Sprintf("%s %s %s", got[0].User, got[0].Groups, got[0].Fingerprint) != "alice [dev] 0a" {
		t.Errorf("got %+v", got)
	}
}
