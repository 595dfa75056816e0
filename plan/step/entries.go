// SPDX-License-Identifier: Apache-2.0

package step

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"

	"github.com/muster-project/muster/host"
)

// Entries sets entries of a ConfigMap in one request, and leaves its other entries as they are. It creates a
// ConfigMap that is missing.
type Entries struct {
	As         host.Credentials
	Path, Name string // as of Object
	Data       map[string]string
}

var _ = declare[Entries]("entries", ReasonMembers)

func (e Entries) String() string {
	return fmt.Sprintf("%d entries of %s/%s", len(e.Data), e.Path, e.Name)
}
func (e Entries) Touches() []Touch { return nil }

// Done reports whether the ConfigMap has all entries.
func (e Entries) Done(ctx context.Context, h *host.Host) (bool, error) {
	var have struct{ Data map[string]string }
	if err := getObject(ctx, h, e.As, e.Path+"/"+e.Name, &have); err != nil && !host.IsNotFound(err) {
		return false, err
	}
	for key, want := range e.Data {
		if value, ok := have.Data[key]; !ok || value != want {
			return false, nil
		}
	}
	return true, nil
}

// Do merges the entries into the ConfigMap.
func (e Entries) Do(ctx context.Context, h *host.Host) error {
	body, err := json.Marshal(map[string]any{"apiVersion": "v1", "kind": "ConfigMap", "metadata": map[string]string{"name": e.Name}, "data": e.Data})
	if err != nil {
		return err
	}
	_, err = h.API.Call(ctx, e.As, host.Call{Method: http.MethodPatch, Path: e.Path + "/" + e.Name, ContentType: "application/merge-patch+json", Body: body})
	if host.IsNotFound(err) {
		_, err = h.API.Call(ctx, e.As, host.Call{Method: http.MethodPost, Path: e.Path, ContentType: "application/json", Body: body})
	}
	return err
}
