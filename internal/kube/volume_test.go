// SPDX-License-Identifier: Apache-2.0

package kube_test

import (
	"fmt"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"

	"github.com/muster-project/muster/internal/kube"
)

// serving returns an API with the items of each collection, in YAML.
func serving(collections map[string]string) kube.Get {
	return func(path string) ([]byte, error) {
		path, _, _ = strings.Cut(path, "?")
		return yaml.YAMLToJSON([]byte("items: [" + collections[path] + "]"))
	}
}

func TestLocalVolumes(t *testing.T) {
	const (
		nodes = `{metadata: {name: w-1, labels: {kubernetes.io/hostname: w-1, zone: a, openebs.io/nodeid: id-1}}},
			{metadata: {name: w-2, labels: {kubernetes.io/hostname: w-2, zone: a}}}, {metadata: {name: w-3, labels: {zone: b}}}`
		onW1   = `{matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [w-1]}]}`
		inZone = `{matchExpressions: [{key: zone, operator: In, values: [a]}]}`
		bound  = `{metadata: {namespace: shop, name: db}, spec: {volumeName: pv}}`
	)
	for name, c := range map[string]struct{ terms, claim, phase, hosts, want string }{
		"made by hand":           {onW1, bound, "Bound", "w-1", "[the volume shop/db (1Gi) on w-1]"},
		"on another host":        {onW1, bound, "Bound", "w-2", "[]"},
		"by a driver's label":    {`{matchExpressions: [{key: openebs.io/nodeid, operator: Exists}]}`, bound, "Bound", "w-1", "[the volume shop/db (1Gi) on w-1]"},
		"by the node's name":     {`{matchFields: [{key: metadata.name, operator: In, values: [w-3]}]}`, bound, "Bound", "w-3", "[the volume shop/db (1Gi) on w-3]"},
		"a part of its zone":     {inZone, bound, "Bound", "w-1", "[]"},
		"all of its zone":        {inZone, bound, "Bound", "w-1 w-2", "[the volume shop/db (1Gi) on w-1, w-2]"},
		"a second term":          {onW1 + `, {matchExpressions: [{key: zone, operator: NotIn, values: [a]}]}`, bound, "Bound", "w-1", "[]"},
		"without an affinity":    {"", bound, "Bound", "w-1 w-2 w-3", "[]"},
		"its Node is deleted":    {strings.ReplaceAll(onW1, "w-1", "w-9"), bound, "Bound", "w-9", "[the volume shop/db (1Gi) on w-9]"},
		"never bound":            {onW1, "", "Available", "w-1", "[]"},
		"its claim is elsewhere": {onW1, strings.Replace(bound, "pv}", "other}", 1), "Released", "w-1", "[the released PersistentVolume pv (1Gi) on w-1]"},
		"its claim is deleted":   {onW1, strings.Replace(bound, "db}", `db, deletionTimestamp: "2026-03-01T12:00:00Z"}`, 1), "Bound", "w-1", "[]"},
	} {
		volume := fmt.Sprintf(`{metadata: {name: pv}, status: {phase: %s}, spec: {capacity: {storage: 1Gi}, claimRef: {namespace: shop, name: db},
			nodeAffinity: {required: {nodeSelectorTerms: [%s]}}}}`, c.phase, c.terms)
		hosts := strings.Fields(c.hosts)
		all, err := kube.PinnedVolumes(serving(map[string]string{kube.Nodes: nodes, kube.Claims: c.claim, kube.Volumes: volume}), hosts...)
		if got := fmt.Sprint(kube.LocalVolumes(all, hosts)); err != nil || got != c.want {
			t.Errorf("%s: got %s, %v; want %s", name, got, err, c.want)
		}
	}
}
