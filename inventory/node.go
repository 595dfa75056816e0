// SPDX-License-Identifier: Apache-2.0

package inventory

import (
	"fmt"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
	"k8s.io/apimachinery/pkg/api/validate/content"

	"github.com/muster-project/muster/internal/text/nearest"
)

// labels reads labels, without any of the reserved ones.
func (r *reader) labels(v value, reserved []string) map[string]string {
	if isNull(follow(v.node)) {
		return nil
	}
	labels := map[string]string{}
	if follow(v.node).Kind != yaml.MappingNode {
		r.fault(v.path, "write it as {disk: ssd}", "expected labels, found %s", describe(follow(v.node)))
		return nil
	}
	r.pairs(v, func(key string, _ *yaml.Node, item value) {
		switch {
		case len(content.IsLabelKey(key)) > 0:
			r.fault(item.path, "write it as disk or example.org/disk", "%q is not a label key", key)
		case slices.Contains(reserved, key):
			r.fault(item.path, "remove it", "the label %q is set by muster from the host's name and roles", key)
		default:
			labels[key] = r.labelText(item)
		}
	})
	return labels
}

// labelText reads a label's value, which may be empty.
func (r *reader) labelText(v value) string {
	if n := follow(v.node); n.Kind == yaml.ScalarNode && n.Value == "" {
		return ""
	}
	return r.labelValue(v)
}

// reservedLabels are set by the kubelet, or follow from the host's name and
// roles.
var reservedLabels = []string{
	"kubernetes.io/hostname", "kubernetes.io/os", "kubernetes.io/arch", "beta.kubernetes.io/os", "beta.kubernetes.io/arch",
	ControlPlane.Label(), Worker.Label(),
}

// taint reads one taint, written as key=value:Effect or as a mapping.
func (r *reader) taint(v value, to []Taint) []Taint {
	before := len(r.faults)
	t := r.taintText(v)
	if len(r.faults) > before {
		return to
	}
	switch effects := []string{"NoSchedule", "PreferNoSchedule", "NoExecute"}; {
	case len(content.IsLabelKey(t.Key)) > 0:
		r.fault(v.path, "write it as dedicated=db:NoSchedule", "%q is not a taint key", t.Key)
	case len(content.IsLabelValue(t.Value)) > 0:
		r.fault(v.path, "write it as dedicated=db:NoSchedule", "%q is not a taint value", t.Value)
	case !slices.Contains(effects, t.Effect):
		hint := "effects: " + strings.Join(effects, ", ")
		if near := nearest.One(t.Effect, effects); near != "" {
			hint = fmt.Sprintf("did you mean %q?", near)
		}
		r.fault(v.path, hint, "%q is not a taint effect", t.Effect)
	case slices.ContainsFunc(to, func(o Taint) bool { return o.Key == t.Key && o.Effect == t.Effect }):
		r.fault(v.path, "remove one", "taint %s with effect %s is given twice", t.Key, t.Effect)
	default:
		return append(to, t)
	}
	return to
}

func (r *reader) taintText(v value) Taint {
	var t Taint
	if follow(v.node).Kind != yaml.ScalarNode {
		r.mapping(v, map[string]func(value){
			"key":    func(v value) { t.Key = r.text(v) },
			"value":  func(v value) { t.Value = r.labelText(v) },
			"effect": func(v value) { t.Effect = r.text(v) },
		})
		return t
	}
	text, effect, _ := strings.Cut(r.text(v), ":")
	t.Effect = effect
	t.Key, t.Value, _ = strings.Cut(text, "=")
	return t
}
