// SPDX-License-Identifier: Apache-2.0

package templates

import (
	"path"
	"strings"

	"github.com/muster-project/muster/internal/pki"
)

// SandboxProperties returns the sandbox of muster's services as NAME=VALUE, for the flag --property of systemd-run.
// The transient unit needs no file of a cluster. systemd creates /run/DIR for it, and deletes that directory when it ends.
func SandboxProperties(dir string) ([]string, error) {
	text, err := render("sandbox-test.tmpl", struct{ Credentials []string }{[]string{"/etc/passwd:" + inPKI(pki.Kubernetes.CertFile())}})
	if err != nil {
		return nil, err
	}
	var properties []string
	for line := range strings.Lines(string(text)) {
		if !strings.HasPrefix(line, "#") {
			// systemd-run expands no specifiers, and systemd would leave the parent directory behind.
			properties = append(properties, strings.ReplaceAll(strings.TrimSpace(line), path.Base(SandboxDir)+"/%N", dir))
		}
	}
	return properties, nil
}
