// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"
)

// admit returns the name of a client, or why its request is refused. Nodes pull without the API, which may be down.
func (s *store) admit(ctx context.Context, c *tls.ConnectionState, reads bool) (name string, _ error) {
	if c == nil || len(c.VerifiedChains) == 0 {
		return "", errors.New("the registry needs a client certificate of the cluster: `muster kubeconfig` issues one")
	}
	cert := c.PeerCertificates[0]
	groups := cert.Subject.Organization
	switch {
	case reads && slices.Contains(groups, "system:nodes"):
		return cert.Subject.CommonName, nil
	case !reads && !slices.ContainsFunc(groups, func(g string) bool { return slices.Contains(s.publishers, g) }):
		return "", fmt.Errorf("only clients with a certificate of a group among %s may change images", strings.Join(s.publishers, ", "))
	}
	return cert.Subject.CommonName, s.checkRevocation(ctx, cert)
}

const reviewPath = "/apis/authorization.k8s.io/v1/subjectaccessreviews"

// review is a SubjectAccessReview.
type review struct {
	Spec struct {
		User                  string              `json:"user"`
		Groups                []string            `json:"groups"`
		Extra                 map[string][]string `json:"extra"`
		NonResourceAttributes map[string]string   `json:"nonResourceAttributes"`
	} `json:"spec"`
	Status struct {
		Allowed bool `json:"allowed"`
	} `json:"status"`
}

// checkRevocation asks whether the API server would answer a request that it allows to every certificate
// but the revoked ones (templates/authorization.go).
func (s *store) checkRevocation(ctx context.Context, cert *x509.Certificate) error {
	var r review
	r.Spec.User = cert.Subject.CommonName
	r.Spec.Groups = append(slices.Clip(cert.Subject.Organization), "system:authenticated")
	r.Spec.Extra = map[string][]string{"authentication.kubernetes.io/credential-id": {fmt.Sprintf("X509SHA256=%x", sha256.Sum256(cert.Raw))}}
	r.Spec.NonResourceAttributes = map[string]string{"verb": "get", "path": "/version"}
	body, err := json.Marshal(r)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, 15*time.Second)
	defer cancel()
	if body, err = s.record.call(ctx, http.MethodPost, reviewPath, body); err == nil {
		err = json.Unmarshal(body, &r)
	}
	if err != nil {
		return fmt.Errorf("the registry cannot check the client's certificate with the API: %w", err)
	}
	if !r.Status.Allowed {
		return fmt.Errorf("the certificate of %s is revoked", r.Spec.User)
	}
	return nil
}
