// SPDX-License-Identifier: Apache-2.0

package apistep

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/text/prose"
)

// Entries sets entries of a ConfigMap in one request, and leaves its other entries as they are. It creates a
// ConfigMap that is missing.
type Entries struct {
	As         kube.Credentials
	Path, Name string // as of Object
	Data       map[string]string
	// Drop are the keys to delete.
	Drop []string `json:",omitempty"`
	// Labels are set with each change.
	Labels map[string]string `json:",omitempty"`
}

var _ = step.Declare[Entries]("entries", step.ReasonMembers)

func (e Entries) String() string {
	if len(e.Data) == 0 {
		return fmt.Sprintf("no entry for %s in %s/%s", prose.ShortList(e.Drop), e.Path, e.Name)
	}
	return fmt.Sprintf("%d entries of %s/%s", len(e.Data), e.Path, e.Name)
}
func (e Entries) Touches() []step.Touch { return nil }

// Done reports whether the ConfigMap has all entries.
func (e Entries) Done(ctx context.Context, h *host.Host) (bool, error) {
	var have struct{ Data map[string]string }
	if err := step.GetObject(ctx, h, e.As, e.Path+"/"+e.Name, &have); err != nil && !kube.IsNotFound(err) {
		return false, err
	}
	for key, want := range e.Data {
		if value, ok := have.Data[key]; !ok || value != want {
			return false, nil
		}
	}
	for _, key := range e.Drop {
		if _, ok := have.Data[key]; ok {
			return false, nil
		}
	}
	return true, nil
}

// Do merges the entries into the ConfigMap.
func (e Entries) Do(ctx context.Context, h *host.Host) error {
	err := e.send(ctx, h, kube.Call{Method: http.MethodPatch, Path: e.Path + "/" + e.Name, ContentType: "application/merge-patch+json"})
	if kube.IsNotFound(err) {
		e.Drop = nil
		err = e.send(ctx, h, kube.Call{Method: http.MethodPost, Path: e.Path, ContentType: "application/json"})
	}
	return err
}

func (e Entries) send(ctx context.Context, h *host.Host, call kube.Call) (err error) {
	data := map[string]*string{}
	for _, key := range e.Drop {
		data[key] = nil
	}
	for key, value := range e.Data {
		data[key] = &value
	}
	call.Body, err = json.Marshal(struct {
		kube.Type
		Metadata kube.Meta          `json:"metadata"`
		Data     map[string]*string `json:"data"`
	}{kube.Type{APIVersion: "v1", Kind: "ConfigMap"}, kube.Meta{Name: e.Name, Labels: e.Labels}, data})
	if err == nil {
		_, err = h.API.Call(ctx, e.As, call)
	}
	return err
}
