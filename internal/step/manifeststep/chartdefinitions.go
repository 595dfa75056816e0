// SPDX-License-Identifier: Apache-2.0

package manifeststep

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/kube/objects"
	"github.com/muster-project/muster/internal/poll"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/apistep"
)

// helmManager is the field manager of helm.
const helmManager = "helm"

// updateDefinitions applies the chart's directory crds, which Helm only installs. It skips API groups of which Helm has
// installed no definition: these are of a subchart that is switched off, or another program manages them.
func (c Chart) updateDefinitions(ctx context.Context, h *host.Host) error {
	c.Values, c.Decrypted = nil, nil
	text, err := c.withChart(ctx, h, "show", "crds")
	if err != nil {
		return err
	}
	all, err := objects.Parse(string(downloadLines.ReplaceAll(text, nil)))
	if err != nil {
		return fmt.Errorf("read the directory crds of the chart: %w", err)
	}
	byGroup, installed := map[string][]step.Object{}, map[string]bool{}
	for _, o := range all {
		if o.Kind != "CustomResourceDefinition" {
			continue
		}
		definition := step.Object{As: c.As, Path: kube.Definitions, Name: o.Name, YAML: o.YAML, Manager: helmManager}
		var live struct{ Metadata kube.ManagedMeta }
		err := step.GetObject(ctx, h, c.As, definition.URL(""), &live)
		if err != nil && !kube.IsNotFound(err) {
			return err
		}
		_, group, _ := strings.Cut(o.Name, ".")
		own := len(live.Metadata.ManagedFields) > 0 && !shared(live.Metadata, helmManager)
		installed[group] = installed[group] || own
		if own || kube.IsNotFound(err) {
			byGroup[group] = append(byGroup[group], definition)
		}
	}
	for group, definitions := range byGroup {
		if installed[group] {
			err = errors.Join(err, establish(ctx, h, definitions))
		}
	}
	return err
}

// downloadLines are printed before the output of a command for a chart in a registry.
var downloadLines = regexp.MustCompile(`^((Pulled|Digest): .*\n)+`)

// establish applies definitions, and waits until their kinds are served.
func establish(ctx context.Context, h *host.Host, definitions []step.Object) error {
	for _, d := range definitions {
		if err := d.Do(ctx, h); err != nil {
			return fmt.Errorf("update the definition %s: %w", d.Name, err)
		}
		err := poll.Within(ctx, kindTimeout, step.Silently, func(ctx context.Context) (string, error) {
			var live struct {
				Status struct{ Conditions apistep.Conditions }
			}
			err := step.GetObject(ctx, h, d.As, d.URL(""), &live)
			if served, _ := live.Status.Conditions.IsTrue("Established"); served {
				return "", nil
			}
			return "the definition " + d.Name + " is not established", err
		})
		if err != nil {
			return err
		}
	}
	return nil
}
