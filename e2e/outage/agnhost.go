// SPDX-License-Identifier: Apache-2.0

package outage

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"strings"
)

// DialErrors is a transport for requests to the path /dial of agnhost, which makes a request of its own and reports a
// failure with the status 200. DialErrors returns that failure as an error.
type DialErrors struct {
	http.RoundTripper
	// Prefix is how the expected response begins. For a request of the hostname, that is the name of the Deployment.
	Prefix string
}

// RoundTrip implements http.RoundTripper.
func (d DialErrors) RoundTrip(r *http.Request) (*http.Response, error) {
	response, err := d.RoundTripper.RoundTrip(r)
	if err != nil {
		return nil, err
	}
	defer response.Body.Close()
	body, err := io.ReadAll(response.Body)
	if err != nil {
		return nil, err
	}
	var answer struct{ Responses []string }
	if json.Unmarshal(body, &answer) != nil || len(answer.Responses) == 0 || !strings.HasPrefix(answer.Responses[0], d.Prefix) {
		return nil, errors.New(string(body))
	}
	response.Body = io.NopCloser(bytes.NewReader(body))
	return response, nil
}
