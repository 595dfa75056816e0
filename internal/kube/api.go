// SPDX-License-Identifier: Apache-2.0

package kube

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"
)

// API calls the Kubernetes API server.
type API interface {
	// Call sends one request and returns the body of a 2xx response. Any other response
	// is returned as a *StatusError.
	Call(ctx context.Context, as Credentials, c Call) ([]byte, error)
}

// Call is one request to the API server.
type Call struct {
	Method, Path, ContentType string
	Body                      []byte
}

// Credentials are the host's files that authenticate a client to an API server.
type Credentials struct {
	Server string `json:"Server"` // https://host:port
	CA     string `json:"CA"`
	Cert   string `json:"Cert"`
	Key    string `json:"Key"` // paths
	// Kubeconfig is the path of a file that contains the certificate and its key, instead of Cert and Key.
	Kubeconfig string `json:"Kubeconfig,omitempty"`
}

// StatusError is a response of the API server with a status other than 2xx.
type StatusError struct {
	Code    int
	Message string
	// RetryAfter is the delay after which to repeat the request, or 0 if the response has
	// none.
	RetryAfter time.Duration
}

func (e *StatusError) Error() string { return fmt.Sprintf("API server: %d: %s", e.Code, e.Message) }

// IsNotFound reports whether the API server returned 404.
func IsNotFound(err error) bool {
	var status *StatusError
	return errors.As(err, &status) && status.Code == http.StatusNotFound
}

// IsWebhookDown reports whether the API server has refused a request because an admission webhook did not
// answer. It has no code for that (ErrCallingWebhook in k8s.io/apiserver/pkg/util/webhook).
func IsWebhookDown(err error) bool {
	var status *StatusError
	return errors.As(err, &status) && status.Code == http.StatusInternalServerError && strings.Contains(status.Message, "failed calling webhook")
}

// IsConflict reports whether the API server returned 409: another client has changed the
// object since it was read.
func IsConflict(err error) bool {
	var status *StatusError
	return errors.As(err, &status) && status.Code == http.StatusConflict
}

// Reader returns a function that reads a path from the API server of some credentials.
func Reader(ctx context.Context, api API, as Credentials) func(path string) ([]byte, error) {
	return func(path string) ([]byte, error) { return api.Call(ctx, as, Call{Method: http.MethodGet, Path: path}) }
}
