// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bytes"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// recordPath is the ConfigMap with the names of pushed images. muster-image-guard reads it on each node
// (internal/daemon/imageguard). It is in the API so that it is there while the registry or its volume is not.
const recordPath = "/api/v1/namespaces/kube-system/configmaps/registry-images"

// record is the list of the names that were pushed and not deleted, such as shop/web:1.
type record struct {
	server  string // URL of the API server
	account string // directory with the token and the CA of the pod's service account
}

// configMap has the fields that are read and patched. With the version, a patch fails after another client's change.
type configMap struct {
	Metadata struct {
		ResourceVersion string `json:"resourceVersion"`
	} `json:"metadata"`
	Data struct {
		Names string `json:"names"` // one a line, sorted
	} `json:"data"`
}

// add adds names, and reports whether one was missing.
func (r record) add(ctx context.Context, names ...string) (bool, error) {
	return r.change(ctx, func(all []string) []string { return append(all, names...) })
}

// remove removes names, and reports whether one was there.
func (r record) remove(ctx context.Context, names ...string) (bool, error) {
	return r.change(ctx, func(all []string) []string {
		return slices.DeleteFunc(all, func(name string) bool { return slices.Contains(names, name) })
	})
}

func (r record) change(ctx context.Context, edit func(names []string) []string) (changed bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, 15*time.Second)
	defer cancel()
	text, err := r.call(ctx, http.MethodGet, recordPath, nil)
	if err != nil {
		return false, err
	}
	var object configMap
	if err := json.Unmarshal(text, &object); err != nil {
		return false, fmt.Errorf("decode %s: %w", recordPath, err)
	}
	names := edit(strings.Fields(object.Data.Names))
	slices.Sort(names)
	lines := strings.Join(slices.Compact(names), "\n")
	if lines == object.Data.Names {
		return false, nil
	}
	object.Data.Names = lines
	patch, err := json.Marshal(object)
	if err != nil {
		return false, err
	}
	_, err = r.call(ctx, http.MethodPatch, recordPath, patch)
	return err == nil, err
}

// call sends one request. It reads the token and the CA each time, because the kubelet replaces them.
func (r record) call(ctx context.Context, method, path string, body []byte) ([]byte, error) {
	token, err := os.ReadFile(filepath.Join(r.account, "token"))
	if err != nil {
		return nil, err
	}
	ca, err := os.ReadFile(filepath.Join(r.account, "ca.crt"))
	if err != nil {
		return nil, err
	}
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(ca) // without a certificate, the handshake fails
	request, err := http.NewRequestWithContext(ctx, method, r.server+path, bytes.NewReader(body))
	if err != nil {
		return nil, err
	}
	request.Header.Set("Authorization", "Bearer "+string(token))
	request.Header.Set("Content-Type", "application/json")
	if method == http.MethodPatch {
		request.Header.Set("Content-Type", "application/merge-patch+json")
	}
	transport := http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{RootCAs: roots, MinVersion: tls.VersionTLS12}}
	response, err := transport.RoundTrip(request)
	if err != nil {
		return nil, fmt.Errorf("%s %s: %w", method, path, err)
	}
	defer response.Body.Close()
	text, err := io.ReadAll(response.Body)
	if response.StatusCode != http.StatusOK && response.StatusCode != http.StatusCreated {
		return nil, fmt.Errorf("%s %s: %s: %.500s", method, path, response.Status, text)
	}
	return text, err
}
