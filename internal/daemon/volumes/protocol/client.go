// SPDX-License-Identifier: Apache-2.0

package protocol

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"net/netip"
	"os"
	"strings"
	"time"

	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/internal/volumes/mirror"
)

// Identity has the paths of a certificate. The files are read for each connection, as they are renewed.
type Identity struct{ CA, Cert, Key string }

// Config returns a configuration that presents the certificate, and trusts only the CA.
func (id Identity) Config() (*tls.Config, error) {
	pair, err := tls.LoadX509KeyPair(id.Cert, id.Key)
	if err != nil {
		return nil, err
	}
	text, err := os.ReadFile(id.CA)
	pool := x509.NewCertPool()
	if err == nil && !pool.AppendCertsFromPEM(text) {
		err = fmt.Errorf("%s has no certificate", id.CA)
	}
	return &tls.Config{MinVersion: tls.VersionTLS13, Certificates: []tls.Certificate{pair}, RootCAs: pool, ClientCAs: pool}, err
}

// Client calls one node.
type Client struct {
	Node      string
	Address   netip.AddrPort
	transport *http.Transport
}

const dialTimeout = 10 * time.Second

// NewClient returns a client, which connects when it is used. A call ends within a minute after the node's machine has died.
func NewClient(id Identity, node string, address netip.AddrPort) Client {
	dial := func(ctx context.Context, network, address string) (net.Conn, error) {
		config, err := id.Config()
		if err != nil {
			return nil, err
		}
		config.ServerName = pki.VolumeServerName(node)
		alive := net.KeepAliveConfig{Enable: true, Idle: dialTimeout, Interval: dialTimeout, Count: 4}
		return (&tls.Dialer{NetDialer: &net.Dialer{Timeout: dialTimeout, KeepAliveConfig: alive}, Config: config}).DialContext(ctx, network, address)
	}
	return Client{node, address, &http.Transport{DialTLSContext: dial, MaxIdleConnsPerHost: 8, IdleConnTimeout: dialTimeout, WriteBufferSize: 64 << 10}}
}

// Do sends a request, and returns the body of a successful response. token may be empty.
func (c Client) Do(ctx context.Context, method, path, token string, body io.Reader) ([]byte, error) {
	request, err := http.NewRequestWithContext(ctx, method, "https://"+c.Address.String()+path, body)
	if err != nil {
		return nil, err
	}
	request.Header.Set("Authorization", "Bearer "+token)
	response, err := c.transport.RoundTrip(request)
	if err != nil {
		return nil, c.unreachable(err)
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return nil, c.refusal(response)
	}
	return mirror.ReadFile(response.Body)
}

func (c Client) unreachable(err error) error {
	return fmt.Errorf("muster-volumes on %s does not answer: %w", c.Node, err)
}

func (c Client) refusal(response *http.Response) error {
	text, _ := io.ReadAll(io.LimitReader(response.Body, 2<<10)) // the status is enough
	if response.StatusCode == http.StatusNotFound {
		return fmt.Errorf("%s: %s: %w", c.Node, response.Request.URL.Path, fs.ErrNotExist)
	}
	return fmt.Errorf("%s: %s", c.Node, strings.TrimSpace(string(text)))
}

// Call calls the method on a node.
func (m Method[In, Out]) Call(ctx context.Context, c Client, in In) (out Out, err error) {
	body, err := json.Marshal(in)
	if err != nil {
		return out, err
	}
	if body, err = c.Do(ctx, http.MethodPost, CallPath+string(m), "", bytes.NewReader(body)); err != nil {
		return out, err
	}
	return out, json.Unmarshal(body, &out)
}

// Handle serves the method.
func (m Method[In, Out]) Handle(mux *http.ServeMux, do func(context.Context, In) (Out, error)) {
	mux.HandleFunc("POST "+CallPath+string(m), func(w http.ResponseWriter, r *http.Request) {
		var in In
		var out Out
		body, err := io.ReadAll(r.Body) // only after its end does the context end with the connection
		if err == nil {
			err = json.Unmarshal(body, &in)
		}
		if err == nil {
			out, err = do(r.Context(), in)
		}
		if err != nil {
			http.Error(w, err.Error(), http.StatusInternalServerError)
			return
		}
		_ = json.NewEncoder(w).Encode(out) // the client reports an answer that is cut off
	})
}
