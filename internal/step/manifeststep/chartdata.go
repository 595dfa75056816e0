// SPDX-License-Identifier: Apache-2.0

package manifeststep

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/kube/objects"
)

// removable reports whether the release exists, and muster has written it. The error is also that of one whose removal
// would delete data.
func (c Chart) removable(ctx context.Context, h *host.Host) (bool, error) {
	if last, err := c.last(ctx, h); err != nil || !last.exists() || last.sum == "" {
		return false, err
	}
	data, err := c.data(ctx, h)
	if err == nil && len(data) > 0 {
		err = fmt.Errorf("it would delete the %s, which may hold data", data[0])
	}
	if err != nil {
		return false, fmt.Errorf("uninstall %s: %w: add the chart to the inventory again, or run `helm uninstall %s -n %s`", c.release(), err, c.Name, c.Namespace)
	}
	return true, nil
}

// keepsData refuses an upgrade after which the release lacks an object with data, or the owner of a claim.
func (c Chart) keepsData(ctx context.Context, h *host.Host) error {
	data, err := c.data(ctx, h)
	if err != nil {
		return err
	}
	claims, err := DependentClaims(kube.Reader(ctx, h.API, c.As))
	for _, d := range claims {
		if d.Release == c.release() {
			data = append(data, Manifest{Kind: d.Kind, Name: d.Name})
		}
	}
	if err != nil || len(data) == 0 {
		return err
	}
	all, err := c.rendered(ctx, h)
	for _, m := range data {
		if err == nil && !slices.ContainsFunc(all, func(o objects.Object) bool { return o.Kind == m.Kind && o.Name == m.Name }) {
			err = fmt.Errorf("the upgrade would delete the %s, which may hold data: correct the values, or delete it yourself first", m)
		}
	}
	return err
}

var keptByHelm = regexp.MustCompile(`(?m)^[^#\n]*helm\.sh/resource-policy["']?: ["']?keep\b`)

// data returns the existing objects of the release that hold data, and that Helm would delete.
func (c Chart) data(ctx context.Context, h *host.Host) (found []Manifest, err error) {
	text, err := c.helm(ctx, h, "get", "manifest", c.Name)
	all, errParse := objects.Parse(string(text))
	for _, o := range all {
		if !holdsData(strings.ToLower(o.Kind)+"s") || keptByHelm.MatchString(o.YAML) {
			continue
		}
		m := Manifest{As: c.As, APIVersion: o.APIVersion, Kind: o.Kind, Namespace: cmp.Or(o.Namespace, c.Namespace), Name: o.Name}
		object, unknown := m.object(ctx, h)
		if unknown != nil {
			return nil, unknown
		}
		if absent, _ := isAbsent(ctx, h, object); !absent {
			found = append(found, Manifest{Kind: o.Kind, Name: o.Name})
		}
	}
	return found, cmp.Or(err, errParse)
}
