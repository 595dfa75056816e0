// SPDX-License-Identifier: Apache-2.0

package renewal

import (
	"bytes"
	"context"
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"net/netip"
	"os"
	"slices"
	"strings"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/pki"
)

// upstream obtains the signatures for a host's own certificates: with the CA keys of the
// host, if it has them, and otherwise from the signers.
type upstream struct {
	host    *host.Host
	name    string
	signers []netip.AddrPort
}

var _ host.Upstream = upstream{}

// errNoOperator is the error of calls that only muster itself can answer.
var errNoOperator = errors.New("only an operator's muster has it")

func (upstream) Blob(context.Context, string) (io.ReadCloser, error) { return nil, errNoOperator }
func (upstream) Authority(context.Context, pki.CA) ([]byte, error)   { return nil, errNoOperator }
func (upstream) SharedKey(context.Context, pki.CA) ([]byte, error)   { return nil, errNoOperator }
func (upstream) EncryptionKey(context.Context, string) ([]byte, error) {
	return nil, errNoOperator
}

// Sign returns a certificate of this host. The files have the one that it replaces.
func (u upstream) Sign(ctx context.Context, r pki.Request, csr []byte) ([]byte, error) {
	if _, err := os.Stat(u.host.Path(inPKI(r.CA.KeyFile()))); err == nil {
		return Sign(u.host, r, csr)
	}
	client, err := u.client(r)
	if err != nil {
		return nil, err
	}
	body, err := json.Marshal(order{Host: u.name, Name: r.Name, Validity: r.Validity, CSR: csr})
	if err != nil {
		return nil, err
	}
	errs := []error{errors.New("no control plane has renewed it")}
	signers := slices.Clone(u.signers)
	rand.Shuffle(len(signers), func(i, j int) { signers[i], signers[j] = signers[j], signers[i] })
	for _, signer := range signers {
		cert, err := ask(ctx, client, signer, body)
		if err == nil {
			return cert, nil
		}
		errs = append(errs, fmt.Errorf("%s: %w", signer, err))
	}
	return nil, errors.Join(errs...)
}

// client returns a client that presents the certificate to be replaced.
func (u upstream) client(r pki.Request) (*http.Client, error) {
	files := [2][]byte{}
	for i, file := range []string{r.CertFile(), r.KeyFile()} {
		var err error
		if files[i], err = os.ReadFile(u.host.Path(inPKI(file))); err != nil {
			return nil, err
		}
	}
	pair, err := tls.X509KeyPair(files[0], files[1])
	if err != nil {
		return nil, fmt.Errorf("%s: %w", inPKI(r.CertFile()), err)
	}
	if now := u.host.Now(); now.After(pair.Leaf.NotAfter) {
		return nil, fmt.Errorf("it has expired, so the control planes do not accept it for a renewal: run `muster apply %s`", u.name)
	}
	trusted, err := roots(u.host, r.CA)
	if err != nil {
		return nil, err
	}
	return &http.Client{Timeout: orderWithin, Transport: &http.Transport{
		DialContext:       (&net.Dialer{Timeout: orderWithin / 2}).DialContext,
		DisableKeepAlives: true,
		TLSClientConfig: &tls.Config{
			MinVersion: tls.VersionTLS13, Time: u.host.Now, ServerName: ServerName(r.CA), RootCAs: trusted,
			// Not Certificates: of these Go presents none if the server names other CAs.
			GetClientCertificate: func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return &pair, nil },
		},
	}}, nil
}

func ask(ctx context.Context, client *http.Client, signer netip.AddrPort, body []byte) ([]byte, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, "https://"+signer.String()+orderPath, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	resp, err := client.Do(req)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	answer, err := io.ReadAll(io.LimitReader(resp.Body, maxOrder))
	if err != nil {
		return nil, err
	}
	if resp.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("%s: %s", resp.Status, strings.TrimSpace(string(answer)))
	}
	return answer, nil
}
