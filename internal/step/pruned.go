// SPDX-License-Identifier: Apache-2.0

package step

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/url"
	"path"
	"slices"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/kube"
)

// PrunedLabel marks the objects that follow from a key of the inventory, and hold no data.
const PrunedLabel = "muster/pruned"

// Pruned deletes the objects of a collection that have PrunedLabel and are no longer wanted.
type Pruned struct {
	As     kube.Credentials
	Path   string
	Wanted []string `json:",omitempty"` // names
}

var _ = Declare[Pruned]("pruned", Inverted)

func (p Pruned) String() string { return "no " + path.Base(p.Path) + " of an earlier inventory" }

// Touches returns nil: the step changes nothing on the host.
func (Pruned) Touches() []Touch { return nil }

// Labelled is an object in a list.
type Labelled struct {
	Metadata kube.Meta
}

func (p Pruned) unwanted(ctx context.Context, h *host.Host) (all []NoObject, err error) {
	err = kube.Each(kube.Reader(ctx, h.API, p.As), p.Path+"?labelSelector="+url.QueryEscape(PrunedLabel), func(o Labelled) {
		if o.Metadata.Labels[PrunedLabel] == "true" && !slices.Contains(p.Wanted, o.Metadata.Name) {
			all = append(all, NoObject{As: p.As, Path: p.Path, Name: o.Metadata.Name})
		}
	})
	return all, err
}

func (p Pruned) Changes(ctx context.Context, h *host.Host) ([]Change, error) {
	unwanted, err := p.unwanted(ctx, h)
	var all []Change
	for _, o := range unwanted {
		text, err := o.call(ctx, h, http.MethodGet)
		if err != nil {
			return nil, err
		}
		object, err := applicable(text)
		if err != nil {
			return nil, err
		}
		if text, err = json.Marshal(object); err != nil {
			return nil, err
		}
		back := Object{As: o.As, Path: o.Path, Name: o.Name, YAML: string(text)}
		all = append(all, Change{Target: Target{TargetObject, back.URL("")}, back: back, forth: o})
	}
	return all, err
}

// Done reports whether there is nothing to delete.
func (p Pruned) Done(ctx context.Context, h *host.Host) (bool, error) {
	unwanted, err := p.unwanted(ctx, h)
	return err == nil && len(unwanted) == 0, err
}

// Do deletes the objects.
func (p Pruned) Do(ctx context.Context, h *host.Host) error {
	unwanted, err := p.unwanted(ctx, h)
	for _, o := range unwanted {
		err = errors.Join(err, o.Do(ctx, h))
	}
	return err
}
