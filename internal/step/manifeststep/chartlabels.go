// SPDX-License-Identifier: Apache-2.0

package manifeststep

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/kube/objects"
	"github.com/muster-project/muster/internal/kube/podsecurity"
	"github.com/muster-project/muster/internal/step"
)

// rendered returns the objects and hooks of a chart. Helm can ask the cluster only if that knows all their kinds.
func (c Chart) rendered(ctx context.Context, h *host.Host) ([]objects.Object, error) {
	out, err := c.upgrade(ctx, h, "--dry-run=server", "--output=json")
	if err != nil && notYet.MatchString(err.Error()) {
		return c.renderedOffline(ctx, h)
	}
	var release struct {
		Manifest string
		Hooks    []struct{ Manifest string }
	}
	out = out[max(bytes.IndexByte(out, '{'), 0):] // after the lines of a download
	if err = cmp.Or(err, json.Unmarshal(out, &release)); err != nil {
		return nil, err
	}
	for _, hook := range release.Hooks {
		release.Manifest += "\n---\n" + hook.Manifest
	}
	return objects.Parse(release.Manifest)
}

func (c Chart) renderedOffline(ctx context.Context, h *host.Host) ([]objects.Object, error) {
	var server struct{ GitVersion string }
	if err := step.GetObject(ctx, h, c.As, "/version", &server); err != nil {
		return nil, err
	}
	out, err := c.withChart(ctx, h, "template", c.Name, "--kube-version="+server.GitVersion)
	if err != nil {
		return nil, err
	}
	return objects.Parse(string(downloadLines.ReplaceAll(out, nil)))
}

// labels returns a step for each namespace that needs a label for the rendered workloads, and gets none from the chart.
func (c Chart) labels(ctx context.Context, h *host.Host, rendered []objects.Object) ([]PrivilegedNamespace, error) {
	var all []PrivilegedNamespace
	seen := map[string]bool{}
	for _, o := range rendered {
		p, needed := PrivilegedFor(c.As, o, c.Namespace)
		if !needed || seen[p.Name] || strings.Contains(namespaceIn(rendered, p.Name).YAML, podsecurity.EnforceLabel) {
			continue
		}
		seen[p.Name] = true
		chosen, err := p.Done(ctx, h)
		if err != nil {
			return nil, err
		}
		if !chosen {
			all = append(all, p)
		}
	}
	return all, nil
}

// namespaceIn returns the Namespace with a name, or the zero value.
func namespaceIn(all []objects.Object, name string) objects.Object {
	i := slices.IndexFunc(all, func(o objects.Object) bool { return o.Kind == "Namespace" && o.Name == name })
	if i < 0 {
		return objects.Object{}
	}
	return all[i]
}

func (c Chart) Describe(ctx context.Context, h *host.Host) string {
	if !c.LabelNamespaces {
		return ""
	}
	if !step.MayExist(h, helmProgram) {
		return "labels its namespaces as privileged if its workloads need that\n"
	}
	rendered, _ := c.rendered(ctx, h) // ManifestsAccepted reports the error
	all, _ := c.labels(ctx, h, rendered)
	return describeLabels(ctx, h, all)
}

// labelNamespaces lets the chart's workloads pass Pod Security. It creates the namespaces that Helm would create.
func (c Chart) labelNamespaces(ctx context.Context, h *host.Host, report func(string)) error {
	rendered, err := c.rendered(ctx, h)
	if err != nil {
		return err
	}
	all, err := c.labels(ctx, h, rendered)
	if err != nil {
		return err
	}
	for _, p := range all {
		report(fmt.Sprintf("the label privileged on namespace %s, as %s", p.Name, p.Reason))
		if err := c.createNamespace(ctx, h, p.Name, namespaceIn(rendered, p.Name).Name != ""); err != nil {
			return err
		}
		if err := p.Do(ctx, h); err != nil {
			return fmt.Errorf("label namespace %s: %w", p.Name, err)
		}
	}
	return nil
}

// createNamespace creates the release's namespace, or one that is an object of the chart, unless it exists.
func (c Chart) createNamespace(ctx context.Context, h *host.Host, name string, inChart bool) error {
	meta := kube.Meta{Name: name}
	if inChart { // Helm adopts an object only if it has this metadata (pkg/action/validate.go).
		meta.Labels = map[string]string{"app.kubernetes.io/managed-by": "Helm"}
		meta.Annotations = map[string]string{"meta.helm.sh/release-name": c.Name, "meta.helm.sh/release-namespace": c.Namespace}
	}
	namespace := step.Object{As: c.As, Path: kube.Namespaces, Name: name, Manager: helmManager, YAML: string(kube.OnlyMeta("Namespace", meta))}
	absent, err := isAbsent(ctx, h, namespace)
	if err != nil || !absent || !inChart && name != c.Namespace {
		return err
	}
	return namespace.Do(ctx, h)
}
