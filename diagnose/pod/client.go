// SPDX-License-Identifier: Apache-2.0

package pod

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/muster-project/muster/host"
	"github.com/muster-project/muster/underlay"
)

// client manages the objects of a test in the API.
type client struct {
	host *host.Host
	as   host.Credentials
}

func (c client) remove(ctx context.Context, path string) error {
	_, err := c.host.API.Call(ctx, c.as, host.Call{Method: http.MethodDelete, Path: path})
	if err == nil || host.IsNotFound(err) {
		return nil
	}
	return fmt.Errorf("delete %s: %w", path, err)
}

// sweep deletes the objects of control planes that were lost during a test. The slices of Services are
// deleted with them, as they own these.
func (c client) sweep(ctx context.Context, collection string) error {
	answer, err := c.host.API.Call(ctx, c.as, host.Call{Method: http.MethodGet, Path: collection + "?labelSelector=" + testLabel + "%3Dtrue"})
	if err != nil {
		return err
	}
	var list struct {
		Items []struct {
			Metadata struct {
				Name              string
				CreationTimestamp time.Time
			}
		}
	}
	if err := json.Unmarshal(answer, &list); err != nil {
		return fmt.Errorf("decode %s: %w", collection, err)
	}
	var errs []error
	for _, old := range list.Items {
		if c.host.Now().Sub(old.Metadata.CreationTimestamp) > underlay.LongestTest {
			errs = append(errs, c.remove(ctx, collection+"/"+old.Metadata.Name))
		}
	}
	return errors.Join(errs...)
}
