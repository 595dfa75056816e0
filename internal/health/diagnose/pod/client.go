// SPDX-License-Identifier: Apache-2.0

package pod

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/daemon/underlay"
	"github.com/muster-project/muster/internal/kube"
)

// client manages the objects of a test in the API.
type client struct {
	host *host.Host
	as   kube.Credentials
}

func (c client) createFrom(ctx context.Context, collection string, object []byte) error {
	_, err := c.host.API.Call(ctx, c.as, kube.Call{Method: http.MethodPost, Path: collection, ContentType: "application/json", Body: object})
	return err
}

func (c client) remove(ctx context.Context, path string) error {
	_, err := c.host.API.Call(ctx, c.as, kube.Call{Method: http.MethodDelete, Path: path})
	if err == nil || kube.IsNotFound(err) {
		return nil
	}
	return fmt.Errorf("delete %s: %w", path, err)
}

// sweep deletes the objects of control planes that were lost during a test. The slices of Services are
// deleted with them, as they own these.
func (c client) sweep(ctx context.Context, collection string) error {
	all, err := kube.List[kube.Any](kube.Reader(ctx, c.host.API, c.as), collection+"?labelSelector="+testLabel+"%3Dtrue")
	if err != nil {
		return err
	}
	var errs []error
	for _, old := range all {
		if c.host.Now().Sub(old.Metadata.CreationTimestamp) > underlay.LongestTest {
			errs = append(errs, c.remove(ctx, collection+"/"+old.Metadata.Name))
		}
	}
	return errors.Join(errs...)
}
