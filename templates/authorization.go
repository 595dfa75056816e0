// SPDX-License-Identifier: Apache-2.0

package templates

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/muster-project/muster/internal/pki"
)

// Files of the API server's authorization (--authorization-config). It reloads
// AuthorizationPath when the file changes (pkg/kubeapiserver/authorizer/reload.go), so
// it need not be restarted.
const (
	AuthorizationPath = "/etc/kubernetes/authorization.yaml"
	NoWebhookPath     = "/etc/kubernetes/no-webhook.conf"
)

// Authorization is the API server's AuthorizationConfiguration. It is equivalent to
// --authorization-mode=Node,RBAC, and also refuses revoked credentials.
//
// Kubernetes has no authorizer that only denies requests. So the configuration has a
// webhook that is never called: its first match conditions select the revoked
// credentials, and the evaluation of its last one always fails, which denies the
// request with the failure policy Deny (k8s.io/apiserver/pkg/apis/apiserver/v1,
// WebhookConfiguration.MatchConditions). The client receives status 500, not 403. Other
// requests cost the evaluation of these expressions, or nothing if no credentials are
// revoked.
type Authorization struct {
	Revoked pki.Revoked
}

// Render returns the YAML document for AuthorizationPath.
func (a Authorization) Render() ([]byte, error) {
	selects, err := a.selects()
	if err != nil {
		return nil, fmt.Errorf("render %s: %w", AuthorizationPath, err)
	}
	return render("authorization.yaml.tmpl", struct {
		Selects    [][]string
		Kubeconfig string
	}{selects, NoWebhookPath})
}

// credentialID is the extra field of a user in which the API server has the fingerprint
// of the client's certificate (k8s.io/apiserver/pkg/authentication/request/x509).
const credentialID = "authentication.kubernetes.io/credential-id"

// maxList is the length of a list in an expression. The API server does not start with an expression of more than 100,000
// characters (github.com/google/cel-go/parser, ExpressionSizeCodePointLimit), so longer lists are spread over several webhooks.
const maxList = 90_000

// Of a credential ID, the first 80 bits of the fingerprint are compared.
const (
	idPrefix = len("X509SHA256=")
	idLength = idPrefix + 20
)

// selects returns the match conditions of each webhook. A credential is revoked if it meets all conditions of any one.
func (a Authorization) selects() ([][]string, error) {
	names, errNames := isOneOf(a.Revoked.Names)
	reused, errReused := isOneOf(a.Revoked.Reused)
	ofMachines, errMachines := presentsOneOf(a.Revoked.Certificates)
	ofPeople, errPeople := presentsOneOf(a.Revoked.Logins)
	users, errUsers := issuedEarlier(a.Revoked.Users)
	var webhooks [][]string
	for _, condition := range slices.Concat(names, ofPeople, users) {
		webhooks = append(webhooks, []string{condition})
	}
	for _, presents := range ofMachines {
		for _, named := range reused {
			webhooks = append(webhooks, []string{named, presents})
		}
	}
	return webhooks, cmp.Or(errNames, errReused, errMachines, errPeople, errUsers)
}

// presentsOneOf returns CEL expressions of which one is true for each of the certificates.
func presentsOneOf(fingerprints []string) ([]string, error) {
	var sums []string
	for _, sum := range fingerprints {
		sums = append(sums, strings.ToLower(sum[:min(len(sum), idLength-idPrefix)]))
	}
	lists, err := celLists(sums)
	var all []string
	for _, list := range lists {
		all = append(all, fmt.Sprintf("%q in request.extra && request.extra[%[1]q].exists(id, id.size() >= %d && id.substring(%d, %[2]d) in %[4]s)", credentialID, idLength, idPrefix, list))
	}
	return all, err
}

// issuedEarlier returns CEL expressions of which one is true for each certificate that the users had when they were
// revoked. It is false for a token with the same name, which an identity provider has issued.
func issuedEarlier(users []pki.RevokedUser) ([]string, error) {
	const perExpression = 100 // which stay far below maxList
	var all []string
	for some := range slices.Chunk(users, perExpression) {
		var conditions []string
		for _, u := range some {
			name, err := quote(u.Name)
			if err != nil {
				return nil, err
			}
			conditions = append(conditions, fmt.Sprintf("request.user == %s && !(%q in request.groups)", name, u.Later))
		}
		all = append(all, fmt.Sprintf(`(%s) && %q in request.extra && request.extra[%[2]q].exists(id, id.startsWith("X509SHA256="))`, strings.Join(conditions, " || "), credentialID))
	}
	return all, nil
}

// isOneOf returns CEL expressions of which one is true for each of the users and groups. A node has several names that differ only
// before the last colon, so prefixes and nodes are listed separately.
func isOneOf(names []string) ([]string, error) {
	prefixes := map[string][]string{}
	for _, name := range names {
		i := strings.LastIndex(name, ":") + 1
		prefixes[name[i:]] = append(prefixes[name[i:]], name[:i])
	}
	nodes := map[string][]string{} // by the list of their prefixes
	for _, node := range slices.Sorted(maps.Keys(prefixes)) {
		lists, err := celLists(prefixes[node])
		if err != nil {
			return nil, err
		}
		for _, list := range lists {
			nodes[list] = append(nodes[list], node)
		}
	}
	var all []string
	for _, begin := range slices.Sorted(maps.Keys(nodes)) {
		lists, err := celLists(nodes[begin])
		if err != nil {
			return nil, err
		}
		for _, end := range lists {
			all = append(all, fmt.Sprintf("([request.user] + request.groups).exists(n, %s.exists(p, n.startsWith(p) && n.substring(p.size()) in %s))", begin, end))
		}
	}
	return all, nil
}

// celLists returns CEL lists of about maxList characters that have all items.
func celLists(items []string) ([]string, error) {
	var lists, list []string
	size := 0
	for i, item := range items {
		quoted, err := quote(item)
		if err != nil {
			return nil, err
		}
		list = append(list, quoted)
		size += len(quoted) + 1
		if size >= maxList || i == len(items)-1 {
			lists = append(lists, "["+strings.Join(list, ",")+"]")
			list, size = nil, 0
		}
	}
	return lists, nil
}

// NoWebhook is the kubeconfig of the webhook that is never called; see Authorization.
// The API server requires a valid one.
type NoWebhook struct{}

// Render returns the YAML document for NoWebhookPath.
func (NoWebhook) Render() ([]byte, error) { return render("no-webhook.conf.tmpl", struct{}{}) }
