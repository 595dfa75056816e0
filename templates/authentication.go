// SPDX-License-Identifier: Apache-2.0

package templates

import (
	"fmt"
	"strings"

	"github.com/muster-project/muster/internal/pki"
)

// Authentication is the API server's AuthenticationConfiguration. It allows anonymous
// requests only for the health checks. The API server reloads AuthenticationPath when the
// file changes, but refuses another list of anonymous requests until it is restarted
// (k8s.io/kubernetes/pkg/kubeapiserver/options, BuiltInAuthenticationOptions.ApplyTo).
type Authentication struct {
	Issuer Issuer // none if its URL is empty
}

// Issuer is an OpenID Connect provider whose ID tokens the API server accepts.
type Issuer struct {
	URL, ClientID              string
	UsernameClaim, GroupsClaim string
	CA                         string // PEM; empty: the CAs of the host
}

// Render returns the YAML document for AuthenticationPath.
func (a Authentication) Render() ([]byte, error) {
	i := a.Issuer
	if i.URL != "" {
		n := need{what: AuthenticationPath}
		if err := n.str("ClientID", i.ClientID).str("UsernameClaim", i.UsernameClaim).str("GroupsClaim", i.GroupsClaim).err(); err != nil {
			return nil, err
		}
	}
	users, err := celList(pki.ReservedUsers())
	if err != nil {
		return nil, err
	}
	return render("authentication.yaml.tmpl", struct {
		Issuer
		PersonalUser, PersonalGroups string
	}{i, personal("user.username") + " && !(user.username in " + users + ")", "user.groups.all(group, " + personal("group") + ")"})
}

// personal returns the CEL expression that is true for names without a reserved prefix.
func personal(name string) string {
	var terms []string
	for _, prefix := range pki.ReservedPrefixes() {
		terms = append(terms, fmt.Sprintf("!%s.startsWith(%q)", name, prefix))
	}
	return strings.Join(terms, " && ")
}

// celList returns a CEL list of strings. CEL has the same escapes as quote
// (https://github.com/google/cel-spec/blob/master/doc/langdef.md#string-and-bytes-values).
func celList(items []string) (string, error) {
	quoted := make([]string, len(items))
	for i, item := range items {
		var err error
		if quoted[i], err = quote(item); err != nil {
			return "", err
		}
	}
	return "[" + strings.Join(quoted, ", ") + "]", nil
}
