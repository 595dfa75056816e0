// SPDX-License-Identifier: Apache-2.0

package access

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"net/http"
	"net/netip"
	"time"

	"github.com/muster-project/muster/internal/catalogue"
	"github.com/muster-project/muster/internal/health/inspect"
	"github.com/muster-project/muster/internal/hostconn"
	"github.com/muster-project/muster/internal/image"
	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases"
	"github.com/muster-project/muster/remote/ssh"
)

// pushValidity is how long the certificate is valid with which Registry changes the registry.
const pushValidity = 24 * time.Hour

// Registry returns the registry of the add-on. Its connections go through a control plane, and end with ctx.
func (c *Cluster) Registry(ctx context.Context) (image.Registry, error) {
	known, _ := catalogue.Find(catalogue.Registry)
	if _, on := c.Inventory.Addon(known.Name); !on {
		return image.Registry{}, errors.New("the cluster has no registry: run `muster addons enable registry`, then `muster apply`")
	}
	ips, err := phases.Cluster{Inventory: c.Inventory}.ServiceIP(known.ServiceIP)
	if err != nil {
		return image.Registry{}, err
	}
	link, err := c.anyControlPlane(ctx)
	if err != nil {
		return image.Registry{}, err
	}
	client, err := c.publisher(ctx)
	if err != nil {
		return image.Registry{}, err
	}
	client.ServerName = ips[0].String()
	return image.Registry{Host: inventory.ClusterRegistry, Transport: &http.Transport{
		TLSClientConfig: client, MaxIdleConnsPerHost: 4, IdleConnTimeout: time.Minute, TLSHandshakeTimeout: 30 * time.Second,
		DialContext: func(context.Context, string, string) (net.Conn, error) {
			return inspect.Connect(ctx, link, netip.AddrPortFrom(ips[0], 443))
		},
	}}, nil
}

// anyControlPlane connects to a control plane that has this muster's muster-node.
func (c *Cluster) anyControlPlane(ctx context.Context) (*ssh.Conn, error) {
	var errs []error
	for _, name := range c.Inventory.ControlPlanes() {
		if _, err := c.Pool.Host(ctx, name); err != nil {
			errs = append(errs, &hostconn.HostError{Host: name, Err: err})
			continue
		}
		return c.Pool.Link(ctx, name)
	}
	return nil, errors.Join(errs...)
}

// publisher returns the configuration of a client that may change images.
func (c *Cluster) publisher(ctx context.Context) (*tls.Config, error) {
	request := pki.Admin(hostconn.Name())
	request.Validity = pushValidity
	login, err := c.entry(ctx, "")
	if err == nil { // the key never leaves this process, so the cluster needs no record of it
		login.Cert, login.Key, err = pki.Issue(ctx, c.Pool, request)
	}
	if err != nil {
		return nil, err
	}
	pair, err := tls.X509KeyPair(login.Cert, login.Key)
	if err != nil {
		return nil, err
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(login.CA) {
		return nil, errors.New("the control plane returned no CA")
	}
	return &tls.Config{MinVersion: tls.VersionTLS12, RootCAs: roots, Certificates: []tls.Certificate{pair}}, nil
}
