// SPDX-License-Identifier: Apache-2.0

package namespace

import (
	"encoding/json"
	"strings"
	"testing"

	"github.com/muster-project/muster/internal/kube"
)

const shop = `[
{"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": "shop", "uid": "1"}},
{"apiVersion": "v1", "kind": "Secret", "metadata": {"namespace": "shop", "name": "login",
  "ownerReferences": [{"apiVersion": "example.org/v1", "kind": "Database", "name": "db", "uid": "old", "controller": true}]}},
{"apiVersion": "example.org/v1", "kind": "Database", "metadata": {"namespace": "shop", "name": "db", "uid": "old"}},
{"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"namespace": "shop", "name": "web"}, "spec": {"replicas": 3}, "status": {}},
{"apiVersion": "v1", "kind": "Pod", "metadata": {"namespace": "shop", "name": "web-1", "ownerReferences": [{"kind": "ReplicaSet", "controller": true}]}},
{"apiVersion": "batch/v1", "kind": "Job", "metadata": {"namespace": "shop", "name": "migrate"}},
{"apiVersion": "v1", "kind": "Service", "metadata": {"namespace": "shop", "name": "web"}, "spec": {"type": "NodePort", "clusterIP": "10.96.0.9"}},
{"apiVersion": "example.org/v1", "kind": "Global", "metadata": {"name": "of no namespace"}}]`

func TestPrepare(t *testing.T) {
	for as, want := range map[string]string{
		"shop": `[{"apiVersion":"example.org/v1","kind":"Database","metadata":{"name":"db","namespace":"shop"}},` +
			`{"apiVersion":"apps/v1","kind":"Deployment","metadata":{"name":"web","namespace":"shop"},"spec":{"replicas":3}},` +
			`{"apiVersion":"v1","kind":"Service","metadata":{"name":"web","namespace":"shop"},"spec":{"type":"NodePort"}}]`,
		"past": `[{"apiVersion":"apps/v1","kind":"Deployment","metadata":{"name":"web","namespace":"past"},"spec":{"replicas":0}}]`,
	} {
		c, err := Prepare([]byte(shop), "shop", as)
		if got, _ := json.Marshal(c.Others); err != nil || string(got) != want {
			t.Errorf("as %s: %v\n%s, want\n%s", as, err, got, want)
		}
	}
	if _, err := Prepare([]byte(`[]`), "shop", "shop"); err == nil {
		t.Error("no error for a namespace that the backup lacks")
	}
}

func TestOwnersGetTheirNewUIDs(t *testing.T) {
	c, err := Prepare([]byte(shop), "shop", "shop")
	if err != nil {
		t.Fatal(err)
	}
	if first, _ := json.Marshal(c.Data[0]); strings.Contains(string(first), "old") {
		t.Errorf("the garbage collector would delete %s", first)
	}
	owned, has := c.Data[0].Owned("shop", map[string]Object{"database.example.org/db": {Metadata: kube.Meta{UID: "new"}}})
	if got, _ := json.Marshal(owned); !has || !strings.Contains(string(got), `"name":"db","uid":"new","controller":true`) {
		t.Errorf("got %s", got)
	}
}
