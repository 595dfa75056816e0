// SPDX-License-Identifier: Apache-2.0

// Package access issues and lists the certificates with which people log in to a cluster, and writes their kubeconfigs.
package access

import (
	"context"
	"encoding/base64"
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/muster-project/muster/internal/agent/facts"
	"github.com/muster-project/muster/internal/hostconn"
	"github.com/muster-project/muster/internal/kube/kubeconfig"
	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/internal/units"
	"github.com/muster-project/muster/inventory"
)

// Cluster is a cluster with the connections to its hosts.
type Cluster struct {
	Inventory inventory.Inventory
	Pool      *hostconn.Pool
	// Warn reports a problem that is no error.
	Warn func(text string)
}

// unrecordedValidity is that of an administrator's certificate that the cluster could not record. It is enough to
// repair a cluster whose API takes no writes.
const unrecordedValidity = time.Hour

// Credentials returns an administrator's entry for a kubeconfig, called name. It keeps the certificate
// that the file at path has for this cluster under that name while that is valid for some time, and not
// revoked. Otherwise, and with an empty path, it creates a key and has a control plane sign its certificate,
// as everybody may who is root there. If the cluster cannot record that certificate, it is valid for an hour.
func (c *Cluster) Credentials(ctx context.Context, path, name string) (kubeconfig.Entry, error) {
	entry, err := c.entry(ctx, name)
	if err != nil {
		return kubeconfig.Entry{}, err
	}
	if path != "" {
		if entry.Cert, entry.Key, err = kubeconfig.Existing(path, name, entry.CA); err != nil {
			return kubeconfig.Entry{}, err
		}
	}
	revoked, unrecorded := c.revokedPeople(ctx)
	request := revoked.Reissue(pki.Admin(hostconn.Name()))
	if reusable(entry, request, revoked, unrecorded == nil) {
		if unrecorded == nil {
			unrecorded = c.logins().Add(ctx, entry.Cert) // an earlier release may have issued it
		}
		if unrecorded != nil {
			c.Warn(fmt.Sprintf("your certificate is kept, and may be revoked or missing in `muster certs logins`: %v", unrecorded))
		}
		return entry, nil
	}
	if unrecorded == nil {
		if entry.Cert, entry.Key, err = pki.Issue(ctx, c.Pool, request); err != nil {
			return kubeconfig.Entry{}, err
		}
		if unrecorded = c.logins().Add(ctx, entry.Cert); unrecorded == nil {
			return entry, nil
		}
	}
	c.Warn(fmt.Sprintf("your certificate is valid for only an hour, because the cluster cannot record it: %v; run `muster kubeconfig` again when the API works", unrecorded))
	request.Validity = unrecordedValidity
	entry.Cert, entry.Key, err = pki.Issue(ctx, c.Pool, request)
	return entry, err
}

// reusable reports whether the certificate of an entry can serve for a request. known is whether revoked could be read.
func reusable(entry kubeconfig.Entry, request pki.Request, revoked pki.Revoked, known bool) bool {
	login, err := pki.ParseLogin(entry.Cert)
	// While there are two CAs, the certificate may be of the one that is dropped.
	if err != nil || pki.Several(entry.CA) || revoked.Refuses(login) || login.Until.Sub(login.Issued) <= unrecordedValidity {
		return false
	}
	if !known && slices.Contains(login.Groups, pki.GroupAdmins) {
		request.Organization = login.Groups
	}
	return pki.Matches(entry.Cert, entry.Key, entry.CA, request, time.Now()) == nil
}

// Login returns an entry for a kubeconfig with a certificate for the request, see
// pki.Person. If the person has sent a CSR (PEM), the certificate is for its key, which the
// entry does not have. Otherwise Login creates a key. It fails if the cluster cannot record the certificate.
func (c *Cluster) Login(ctx context.Context, name string, request pki.Request, csr []byte) (kubeconfig.Entry, error) {
	entry, err := c.entry(ctx, name)
	if err != nil {
		return entry, err
	}
	revoked, err := c.revokedPeople(ctx)
	if err != nil {
		return kubeconfig.Entry{}, err
	}
	request = revoked.Reissue(request)
	if len(csr) == 0 {
		entry.Cert, entry.Key, err = pki.Issue(ctx, c.Pool, request)
	} else {
		entry.Cert, err = c.Pool.Sign(ctx, request, csr)
	}
	if err != nil {
		return kubeconfig.Entry{}, err
	}
	if err := c.logins().Add(ctx, entry.Cert); err != nil {
		return kubeconfig.Entry{}, fmt.Errorf("record the certificate of %s: %w; no login is issued until the API takes writes: see `muster status`", request.CommonName, err)
	}
	return entry, nil
}

// OIDC returns an entry for a kubeconfig that has no secret: kubectl logs in through the
// provider of the inventory.
func (c *Cluster) OIDC(ctx context.Context, name string) (kubeconfig.Entry, error) {
	entry, err := c.entry(ctx, name)
	entry.Plugin = oidcPlugin(c.Inventory.API.OIDC)
	return entry, err
}

// claimScopes are the scopes of standard claims that can be a user's name
// (OpenID Connect Core 1.0, section 5.4), and of the object ID of Entra ID.
var claimScopes = map[string]string{"email": "email", "preferred_username": "profile", "name": "profile", "nickname": "profile", "oid": "profile"}

// oidcPlugin returns the command line of kubelogin (https://github.com/int128/kubelogin).
func oidcPlugin(o inventory.OIDC) *kubeconfig.Plugin {
	args := []string{"oidc-login", "get-token", "--oidc-issuer-url=" + o.Issuer, "--oidc-client-id=" + o.ClientID}
	if o.ClientSecret != "" {
		args = append(args, "--oidc-client-secret="+o.ClientSecret)
	}
	scopes := slices.Clone(o.Scopes)
	if scope := claimScopes[o.UsernameClaim]; scope != "" && !slices.Contains(scopes, scope) {
		scopes = append([]string{scope}, scopes...)
	}
	for _, scope := range scopes {
		args = append(args, "--oidc-extra-scope="+scope)
	}
	if o.CA.Text != "" {
		args = append(args, "--certificate-authority-data="+base64.StdEncoding.EncodeToString([]byte(o.CA.Text)))
	}
	return &kubeconfig.Plugin{
		Command: "kubectl", Args: args,
		Hint: "The login needs kubectl's plugin oidc-login: run `kubectl krew install oidc-login`, or see https://github.com/int128/kubelogin",
	}
}

// entry returns an entry without credentials.
func (c *Cluster) entry(ctx context.Context, name string) (kubeconfig.Entry, error) {
	ca, err := c.Pool.Authority(ctx, pki.Kubernetes)
	if err != nil {
		return kubeconfig.Entry{}, err
	}
	return kubeconfig.Entry{Name: name, Server: "https://" + c.endpoint(ctx), CA: ca}, nil
}

// endpoint returns api.endpoint. If that is the address of a control plane that has left the cluster or does not
// answer, it returns that of another one.
func (c *Cluster) endpoint(ctx context.Context) string {
	planes, given := c.Inventory.WithRole(inventory.ControlPlane), c.Inventory.API.Endpoint
	of := func(h inventory.Host) string { return netip.AddrPortFrom(h.Address, units.APIPort).String() }
	i := slices.IndexFunc(planes, func(h inventory.Host) bool { return of(h) == given })
	if i < 0 || len(planes) == 1 {
		return given
	}
	for _, h := range slices.Concat(planes[i:], planes[:i]) {
		if _, err := c.Pool.Run(ctx, h.Name, "cat", facts.ClusterFile); err == nil {
			return of(h)
		}
	}
	return given
}
