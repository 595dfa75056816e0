// SPDX-License-Identifier: Apache-2.0

package renewal

import (
	"context"
	"crypto/tls"
	"fmt"
	"io"
	"net/http"
	"time"

	"github.com/muster-project/muster/addons"
	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/pki"
)

// RevocationsOf returns a Signer.RevocationsOf that asks the API server of a control plane. A
// host that has the CA keys can issue the certificate for that itself; it is in memory only.
func RevocationsOf(h *host.Host, server string) func(context.Context, string) ([]pki.Revocation, error) {
	return func(ctx context.Context, node string) ([]pki.Revocation, error) {
		client, err := administrator(ctx, h)
		if err != nil {
			return nil, err
		}
		defer client.CloseIdleConnections()
		return addons.ListRevocations(node, func(path string) ([]byte, error) {
			request, err := http.NewRequestWithContext(ctx, http.MethodGet, server+path, nil)
			if err != nil {
				return nil, err
			}
			answer, err := client.Do(request)
			if err != nil {
				return nil, err
			}
			defer answer.Body.Close()
			if answer.StatusCode != http.StatusOK {
				return nil, fmt.Errorf("the API server returned %s", answer.Status)
			}
			return io.ReadAll(io.LimitReader(answer.Body, maxRevocations))
		})
	}
}

// maxRevocations is the largest page of ConfigMaps, in bytes.
const maxRevocations = 32 << 20

func administrator(ctx context.Context, h *host.Host) (*http.Client, error) {
	request := pki.SuperAdmin()
	request.Validity = time.Minute
	cert, key, err := pki.Issue(ctx, local{h}, request)
	if err != nil {
		return nil, err
	}
	pair, err := tls.X509KeyPair(cert, key)
	if err != nil {
		return nil, err
	}
	trusted, err := roots(h, pki.Kubernetes)
	if err != nil {
		return nil, err
	}
	return &http.Client{Timeout: orderWithin / 2, Transport: &http.Transport{
		TLSClientConfig: &tls.Config{MinVersion: tls.VersionTLS13, RootCAs: trusted, Certificates: []tls.Certificate{pair}},
	}}, nil
}

// left returns when the last machine with a name has left the cluster; zero if none has.
func (s *Signer) left(ctx context.Context, name string) (time.Time, error) {
	if s.RevocationsOf == nil {
		return time.Time{}, nil
	}
	all, err := s.RevocationsOf(ctx, name)
	if err != nil {
		return time.Time{}, fmt.Errorf("ask the API server which machines have left: %w", err)
	}
	for _, r := range all {
		if r.Node == name {
			return r.Until.Add(-pki.LeafValidity), nil // see pki.Revoke
		}
	}
	return time.Time{}, nil
}
