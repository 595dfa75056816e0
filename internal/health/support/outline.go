// SPDX-License-Identifier: Apache-2.0

package support

import (
	"bytes"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/muster-project/muster/internal/text/mask"
)

// outline has the fields whose texts stay in the objects of users, each with all fields below it. They are names,
// addresses, amounts and states. A field that is not listed is masked, so a new one leaks nothing.
var outline = strings.Fields(`
	apiVersion kind
	metadata.name metadata.namespace metadata.uid metadata.resourceVersion metadata.creationTimestamp metadata.deletionTimestamp
	metadata.labels metadata.finalizers metadata.ownerReferences
	status
	spec.selector spec.strategy spec.updateStrategy spec.finalizers
	spec.nodeName spec.nodeSelector spec.affinity spec.tolerations spec.topologySpreadConstraints spec.priorityClassName
	spec.runtimeClassName spec.serviceAccountName spec.restartPolicy spec.dnsPolicy spec.volumes.name
	spec.containers.name spec.containers.image spec.containers.ports spec.containers.resources spec.containers.env.name
	spec.containers.volumeMounts.name spec.containers.volumeMounts.mountPath
	spec.podCIDR spec.podCIDRs spec.providerID spec.taints
	spec.type spec.ports spec.clusterIP spec.clusterIPs spec.externalIPs spec.ipFamilies spec.ipFamilyPolicy spec.sessionAffinity
	spec.externalTrafficPolicy spec.internalTrafficPolicy addressType endpoints ports
	spec.capacity spec.accessModes spec.claimRef spec.storageClassName spec.persistentVolumeReclaimPolicy spec.volumeMode
	spec.nodeAffinity spec.local.path spec.csi.driver
	spec.holderIdentity spec.acquireTime spec.renewTime
	spec.group spec.version spec.service
	webhooks.name webhooks.rules webhooks.failurePolicy webhooks.namespaceSelector webhooks.objectSelector
	webhooks.clientConfig.service.name webhooks.clientConfig.service.namespace
	involvedObject reason type source reportingComponent firstTimestamp lastTimestamp eventTime
`)

// aliases are fields that have the same outline as others.
var aliases = map[string]string{"spec.template": "", "spec.initContainers": "spec.containers"}

// Reduce returns a list of API objects of a kind. muster's own are whole, and the others have only their outline.
func (o *Origins) Reduce(kind string, list []byte) ([]byte, error) {
	var page struct {
		Kind  string            `json:"kind,omitempty"`
		Items []json.RawMessage `json:"items"`
	}
	if err := json.Unmarshal(list, &page); err != nil {
		return nil, fmt.Errorf("decode the list: %w", err)
	}
	for i, item := range page.Items {
		own, err := o.isOwn(kind, item)
		if err == nil && !own {
			page.Items[i], err = outlineOf(kind, item)
		}
		if err != nil {
			return nil, fmt.Errorf("decode a %s: %w", kind, err)
		}
	}
	return json.Marshal(page)
}

func outlineOf(kind string, item []byte) ([]byte, error) {
	var object any
	decoder := json.NewDecoder(bytes.NewReader(item))
	decoder.UseNumber()
	if err := decoder.Decode(&object); err != nil {
		return nil, err
	}
	return json.Marshal(reduced(kind, "", object))
}

// reduced masks the texts of a value that are not part of the outline. Keys, numbers and booleans stay.
func reduced(kind, path string, value any) any {
	if alias, ok := aliases[path]; ok {
		path = alias
	}
	switch v := value.(type) {
	case map[string]any:
		if path == "metadata" {
			delete(v, "managedFields") // whose keys quote values
		}
		for key, field := range v {
			v[key] = reduced(kind, strings.TrimPrefix(path+"."+key, "."), field)
		}
	case []any:
		for i, item := range v {
			v[i] = reduced(kind, path, item)
		}
	case string:
		if !inOutline(kind, path) {
			return mask.Masked
		}
	}
	return value
}

func inOutline(kind, path string) bool {
	if kind != "Node" && strings.HasSuffix(path, ".message") { // it may quote a command, or the output of a container
		return false
	}
	if kind == "Node" && slices.ContainsFunc(nodeAnnotations, func(prefix string) bool { return strings.HasPrefix(path, prefix) }) {
		return true
	}
	return slices.ContainsFunc(outline, func(field string) bool { return strings.HasPrefix(path+".", field+".") })
}

// nodeAnnotations are how the annotations begin that muster's programs write.
var nodeAnnotations = []string{"metadata.annotations.muster/", "metadata.annotations.flannel.alpha.coreos.com/"}
