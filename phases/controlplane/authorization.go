// SPDX-License-Identifier: Apache-2.0

package controlplane

import (
	"encoding/json"
	"maps"
	"slices"

	"github.com/muster-project/muster/addons"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/internal/pki/revocations"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/apistep"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases"
	"github.com/muster-project/muster/templates"
)

// Authorization returns the files by which an API server refuses the certificates of
// machines that have left. It reads them again when they change, so they are no inputs
// of its unit. A list that is not known replaces no file.
func Authorization(c phases.Cluster) (step.List, error) {
	webhook, err := phases.File(templates.NoWebhookPath, templates.NoWebhook{})
	if err != nil {
		return nil, err
	}
	rules, err := phases.File(templates.AuthorizationPath, templates.Authorization{Revoked: c.Revoked})
	rules.Keep = c.RevokedUnknown
	return step.List{webhook, rules}, err
}

// configMaps is the collection of the ConfigMap with the machines that have left.
var configMaps = kube.In(kube.ConfigMaps, addons.RevocationsNamespace)

// Revocation returns the step that notes in the cluster that a machine has left. Each
// has a field manager of its own, or one entry would replace the others.
func Revocation(c phases.Cluster, r pki.Revocation) (step.Object, error) {
	o, err := addons.Revocation(r)
	return step.Object{
		As: c.AsAdmin(), Path: configMaps, Name: o.Name, YAML: string(o.YAML), Manager: step.FieldManager + "-" + r.Node,
	}, err
}

// Revocations returns the steps that record departed machines. These are in one ConfigMap, which all releases read, as long
// as that has room for c.Departures. After that they are in shards, and a write to a shard deletes its expired entries.
func Revocations(c phases.Cluster, all ...pki.Revocation) (step.List, error) {
	const room, perEntry, perCertificate = 512 << 10, 400, 67 // bytes
	size := 0
	for _, r := range c.Departures {
		size += perEntry + perCertificate*len(r.Certificates)
	}
	var steps step.List
	shards := map[string]map[string]string{}
	for _, r := range all {
		object, err := Revocation(c, r)
		if err != nil {
			return nil, err
		}
		if size <= room {
			steps = append(steps, object)
			continue
		}
		name := revocations.Shard(r.Node)
		shard := struct{ Data map[string]string }{shards[name]}
		if err := json.Unmarshal([]byte(object.YAML), &shard); err != nil {
			return nil, err
		}
		shards[name] = shard.Data
	}
	if len(shards) > 0 {
		steps = writeShards(c, shards)
	}
	return steps, nil
}

func writeShards(c phases.Cluster, shards map[string]map[string]string) step.List {
	expired := map[string][]string{}
	for _, r := range c.Departures {
		if _, reused := c.Reused[r.Node]; !reused && c.Time.After(r.Until) {
			name := revocations.Shard(r.Node)
			delete(shards[name], r.Node)
			expired[name] = append(expired[name], r.Node)
		}
	}
	// The first ConfigMap shows that any machine has left.
	empty := string(kube.ConfigMap{Metadata: kube.Meta{Name: addons.RevocationsName}}.JSON())
	steps := step.List{step.Object{As: c.AsAdmin(), Path: configMaps, Name: addons.RevocationsName, YAML: empty}}
	for _, name := range slices.Sorted(maps.Keys(shards)) {
		steps = append(steps, apistep.Entries{
			As: c.AsAdmin(), Path: configMaps, Name: name, Data: shards[name], Drop: expired[name], Labels: map[string]string{revocations.Label: "true"},
		})
	}
	return steps
}

// nothingRevoked fails on a new control plane that accepts what the others refuse:
// when the plan was made, no API server could return the list.
func nothingRevoked(c phases.Cluster, h inventory.Host) step.List {
	if !c.RevokedUnknown || c.Facts[h.Name].Signs {
		return nil
	}
	return step.List{step.NoObject{
		As: c.AsAdmin(), Path: configMaps, Name: addons.RevocationsName,
		Reason: "this API server does not refuse the certificates of machines that have left, because no other one could list them: run the same command again",
	}}
}
