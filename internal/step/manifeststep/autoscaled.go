// SPDX-License-Identifier: Apache-2.0

package manifeststep

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"strings"

	kyaml "k8s.io/apimachinery/pkg/util/yaml"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/step"
)

// withoutScaledReplicas leaves spec.replicas to a HorizontalPodAutoscaler once that has changed it. Without the field any
// earlier, the workload would return to one replica.
func (m Manifest) withoutScaledReplicas(ctx context.Context, h *host.Host, o step.Object) (step.Object, error) {
	if m.Kind == "CustomResourceDefinition" || m.Kind == "ConfigMap" || !strings.Contains(o.YAML, "replicas") {
		return o, nil
	}
	if scaled, err := m.autoscaled(ctx, h, o); !scaled {
		return o, err
	}
	var object step.Fields
	if err := kyaml.Unmarshal([]byte(o.YAML), &object); err != nil {
		return o, err
	}
	spec, _ := object["spec"].(step.Fields)
	delete(spec, "replicas")
	text, err := json.Marshal(object)
	o.YAML = string(text)
	return o, err
}

func (m Manifest) autoscaled(ctx context.Context, h *host.Host, o step.Object) (bool, error) {
	var live kube.Managed
	if err := step.GetObject(ctx, h, o.As, o.URL(""), &live); err != nil && !kube.IsNotFound(err) {
		return false, err
	}
	if !slices.ContainsFunc(live.Metadata.ManagedFields, func(w kube.Writer) bool { return w.Subresource == "scale" }) {
		return false, nil
	}
	type target struct{ Kind, Name string }
	type autoscaler struct {
		Spec struct{ ScaleTargetRef target }
	}
	all, err := kube.List[autoscaler](kube.Reader(ctx, h.API, o.As), kube.In(kube.Group("autoscaling/v2")+"/horizontalpodautoscalers", cmp.Or(m.Namespace, "default")))
	return slices.ContainsFunc(all, func(a autoscaler) bool { return a.Spec.ScaleTargetRef == target{m.Kind, m.Name} }), err
}
