// SPDX-License-Identifier: Apache-2.0

package hostconn_test

import (
	"errors"
	"testing"

	"github.com/muster-project/muster/internal/hostconn"
	"github.com/muster-project/muster/internal/kube"
)

// The context of a question that another host has answered first must not end a connection
// that others wait for.
func TestGetDoesNotConnect(t *testing.T) {
	var p hostconn.Pool
	if _, err := p.Get(t.Context(), "cp-1", kube.Credentials{}, "/api/v1/nodes"); !errors.Is(err, hostconn.ErrNotConnected) {
		t.Errorf("got %v", err)
	}
}
