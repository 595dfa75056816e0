// SPDX-License-Identifier: Apache-2.0

package local

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/muster-project/muster/internal/kube"
)

// API calls API servers with certificates from files of this host.
type API struct {
	// Path maps a host path to a real one.
	Path func(string) string

	mu      sync.Mutex
	clients map[kube.Credentials]keyedClient
}

// keyedClient is a client with the content of its certificate file and that of its CAs. If one
// changes, as the kubelet's certificate does when it rotates, the client is replaced.
type keyedClient struct {
	cert, ca string
	files    []fs.FileInfo // as they were before they were read; see settledFiles
	*http.Client
}

// maxAnswer is in bytes.
const maxAnswer = 64 << 20

// Call sends one request; see kube.API.
func (a *API) Call(ctx context.Context, as kube.Credentials, c kube.Call) ([]byte, error) {
	client, err := a.client(as)
	if err != nil {
		return nil, err
	}
	resp, err := send(ctx, client, as, c)
	if err != nil {
		return nil, err
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(io.LimitReader(resp.Body, maxAnswer+1))
	if len(body) > maxAnswer {
		err = kube.ErrTooLarge
	}
	if err != nil {
		return nil, fmt.Errorf("%s %s: %w", c.Method, c.Path, err)
	}
	if resp.StatusCode/100 != 2 {
		return nil, refusal(resp, body)
	}
	return body, nil
}

// Stream sends one request and returns the body of its response, which may have no end, as
// that of a watch.
func (a *API) Stream(ctx context.Context, as kube.Credentials, c kube.Call) (io.ReadCloser, error) {
	client, err := a.client(as)
	if err != nil {
		return nil, err
	}
	resp, err := send(ctx, &http.Client{Transport: client.Transport}, as, c)
	if err != nil {
		return nil, err
	}
	if resp.StatusCode/100 != 2 {
		defer resp.Body.Close()
		body, err := io.ReadAll(io.LimitReader(resp.Body, 1<<20))
		return nil, errors.Join(refusal(resp, body), err)
	}
	return resp.Body, nil
}

func send(ctx context.Context, client *http.Client, as kube.Credentials, c kube.Call) (*http.Response, error) {
	req, err := http.NewRequestWithContext(ctx, c.Method, as.Server+c.Path, bytes.NewReader(c.Body))
	if err != nil {
		return nil, err
	}
	req.Header.Set("Accept", "application/json")
	if c.ContentType != "" {
		req.Header.Set("Content-Type", c.ContentType)
	}
	return client.Do(req)
}

func refusal(resp *http.Response, body []byte) *kube.StatusError {
	// The API server sends seconds, never a date; without the header they are 0.
	seconds, _ := strconv.Atoi(resp.Header.Get("Retry-After"))
	return &kube.StatusError{Code: resp.StatusCode, Message: message(body), RetryAfter: time.Duration(seconds) * time.Second}
}

// message returns the text of a metav1.Status. If the body is the list of checks that
// /readyz returns, it leaves out those that passed.
func message(body []byte) string {
	var status struct{ Message string }
	if err := json.Unmarshal(body, &status); err == nil && status.Message != "" {
		return status.Message
	}
	var text strings.Builder
	for line := range strings.Lines(string(body)) {
		if !strings.HasPrefix(line, "[+]") {
			text.WriteString(line)
		}
	}
	return strings.TrimSpace(text.String())
}

func (a *API) client(as kube.Credentials) (*http.Client, error) {
	files := a.settledFiles(as)
	a.mu.Lock()
	defer a.mu.Unlock()
	c, known := a.clients[as]
	if files != nil && slices.EqualFunc(files, c.files, unchanged) {
		return c.Client, nil
	}
	cert, err := a.pem(as, as.Cert, "client-certificate-data")
	if err != nil {
		return nil, err
	}
	ca, err := os.ReadFile(a.Path(as.CA))
	if err != nil {
		return nil, err
	}
	if !known || c.cert != string(cert) || c.ca != string(ca) {
		transport, err := a.transport(as, cert, ca)
		if err != nil {
			return nil, err
		}
		c = keyedClient{cert: string(cert), ca: string(ca), Client: &http.Client{Transport: transport, Timeout: 30 * time.Second}}
	}
	if a.clients == nil {
		a.clients = make(map[kube.Credentials]keyedClient)
	}
	c.files = files
	a.clients[as] = c
	return c.Client, nil
}

// settledFiles describes the files of the certificate and the CAs, so that not each call has to read them. It returns nil
// if one is missing, or so new that another change might not alter its time.
func (a *API) settledFiles(as kube.Credentials) (files []fs.FileInfo) {
	for _, name := range []string{cmp.Or(as.Kubeconfig, as.Cert), as.CA} {
		info, err := os.Stat(a.Path(name))
		if err != nil || time.Since(info.ModTime()) < 2*time.Second {
			return nil
		}
		files = append(files, info)
	}
	return files
}

func unchanged(a, b fs.FileInfo) bool { return os.SameFile(a, b) && a.ModTime().Equal(b.ModTime()) }

func (a *API) transport(as kube.Credentials, cert, ca []byte) (*http.Transport, error) {
	key, err := a.pem(as, as.Key, "client-key-data")
	if err != nil {
		return nil, err
	}
	pair, err := tls.X509KeyPair(cert, key)
	if err != nil {
		return nil, fmt.Errorf("%s, %s: %w", as.Cert, as.Key, err)
	}
	roots := x509.NewCertPool()
	if !roots.AppendCertsFromPEM(ca) {
		return nil, fmt.Errorf("%s has no certificate", as.CA)
	}
	return &http.Transport{
		TLSClientConfig:   &tls.Config{RootCAs: roots, Certificates: []tls.Certificate{pair}, MinVersion: tls.VersionTLS12},
		ForceAttemptHTTP2: true,
		IdleConnTimeout:   time.Minute,
	}, nil
}

// pem returns the content of a file or, if the credentials are in a kubeconfig, a field of its user.
func (a *API) pem(as kube.Credentials, file, field string) ([]byte, error) {
	if as.Kubeconfig == "" {
		return os.ReadFile(a.Path(file))
	}
	text, err := os.ReadFile(a.Path(as.Kubeconfig))
	if err != nil {
		return nil, err
	}
	var config struct {
		Users []struct{ User map[string]string }
	}
	// The error of the parser could quote the key.
	if yaml.Unmarshal(text, &config) != nil || len(config.Users) != 1 || config.Users[0].User[field] == "" {
		return nil, fmt.Errorf("%s does not have one user with %s", as.Kubeconfig, field)
	}
	return base64.StdEncoding.DecodeString(config.Users[0].User[field])
}
