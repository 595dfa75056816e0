// SPDX-License-Identifier: Apache-2.0

package inventory

import (
	"fmt"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
	"k8s.io/apimachinery/pkg/api/validate/content"

	"github.com/muster-project/muster/internal/inventoryfile/shape"
	"github.com/muster-project/muster/internal/kube/fields"
	"github.com/muster-project/muster/internal/text/nearest"
)

func (t *hostText) keys() []key {
	address := field(&t.addresses, (*reader).hostAddresses).shaped(textOrList).inOneLine().as(t.Addresses())
	if !t.Second.IsValid() {
		address = address.as(t.Address)
	}
	return slices.Concat([]key{
		{"name", field(&t.Name, (*reader).nodeName), "", "name of the node; or a range, such as w-[001-400]; required"},
		{"address", address, "", "IP address at which other hosts reach this host, one of each IP family; for a range of hosts: 10.0.1.1-10.0.2.144; required"},
		{"roles", accumulated(&t.Roles, (*reader).role).shaped(shape.ListOf(shape.OneOf(string(ControlPlane), string(Etcd), string(Worker)))).inOneLine(), "",
			"roles of the host; required"},
	}, t.placeKeys(), []key{
		{"names", field(&t.Names, (*reader).namesOrAddresses).inOneLine(), "", "more names and addresses for the kubelet's certificate"},
	}, t.nodeKeys("this host"), []key{
		{"ssh", section("ssh", &t.ssh, (*reader).hostSSH), "", "SSH settings for this host, which override the top-level ssh"},
	})
}

// placeKeys and nodeKeys are those that hosts and pools share.
func (h *Host) placeKeys() []key {
	return []key{
		{"region", field(&h.Region, (*reader).labelValue), "", "region of the machine; sets the label " + RegionLabel},
		{"zone", field(&h.Zone, (*reader).labelValue), "", "zone of the machine; sets the label " + ZoneLabel},
		{"rack", field(&h.Rack, (*reader).labelValue), "", "rack of the machine; sets the label " + RackLabel},
	}
}

func (h *Host) nodeKeys(of string) []key {
	taints := sections("hosts.taints", &h.Taints, (*reader).taints)
	return append([]key{
		{"labels", field(&h.Labels, (*reader).nodeLabels).shaped(singleValues), "", "labels of the node"},
		{"taints", taints.shaped(shape.ListOf(shape.One(shape.Text), taints.shape.Items[0])), "", "taints of the node, as dedicated=db:NoSchedule or as mappings"},
		{"sysctl", field(&h.Sysctl, (*reader).sysctl).shaped(singleValues), "", "kernel parameters of " + of + ", which override the top-level sysctl"},
		{"kubelet", field(&h.Kubelet, (*reader).kubelet).shaped(settingsOf(fields.Kubelet)), "",
			"fields of KubeletConfiguration for " + of + ", which override the top-level kubelet"},
	}, h.Setup.keys(of)...)
}

func (r *reader) host(v value) hostText {
	h := hostText{path: v.path}
	r.section(v, h.keys())
	if len(h.addresses) > 0 {
		h.Address = h.addresses[0].Addr
	}
	if len(h.addresses) > 1 {
		h.Second = h.addresses[1].Addr
	}
	return h
}

// text is the inverse of hostText.value.
func (h Host) text() hostText { return hostText{Host: h, ssh: h.SSH.text()} }

func (r *reader) nodeLabels(v value) map[string]string { return r.labels(v, reservedLabels) }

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

func (t *Taint) keys() []key {
	return []key{
		{"key", field(&t.Key, (*reader).text), "", "key of the taint; required"},
		{"value", field(&t.Value, (*reader).labelText), "", "value"},
		{"effect", field(&t.Effect, (*reader).text).shaped(shape.OneOf(effects...)), "", "effect of the taint; required"},
	}
}

var effects = []string{"NoSchedule", "PreferNoSchedule", "NoExecute"}

func (r *reader) taints(v value) (all []Taint) {
	r.list(v, func(v value) { all = r.taint(v, all) })
	return all
}

// taint reads one taint, written as key=value:Effect or as a mapping.
func (r *reader) taint(v value, to []Taint) []Taint {
	before := len(r.faults)
	t := r.taintText(v)
	if len(r.faults) > before {
		return to
	}
	switch {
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
		r.section(v, t.keys())
		return t
	}
	text, effect, _ := strings.Cut(r.text(v), ":")
	t.Effect = effect
	t.Key, t.Value, _ = strings.Cut(text, "=")
	return t
}
