// SPDX-License-Identifier: Apache-2.0

//go:build apiserver

package apiserver

import (
	"strings"
	"testing"
	"time"

	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/adoptstep"
	"github.com/muster-project/muster/internal/step/apistep"
)

const ready = `{conditions: [{type: Ready, status: "True"}]}`

func (w world) readyNode(name string) {
	w.T.Helper()
	w.create("{apiVersion: v1, kind: Node, metadata: {name: " + name + "}, status: " + ready + "}")
}

func TestCordon(t *testing.T) {
	w := newWorld(t)
	w.readyNode("cordon")
	w.converge(apistep.Cordon{As: server.As, Node: "cordon", On: true})
	w.has("node/cordon", "{.spec.unschedulable}", "true")
	w.converge(apistep.Cordon{As: server.As, Node: "cordon"})
	w.has("node/cordon", "{.spec.unschedulable}", "")
	w.kubectl("cordon cordon")
	w.done(apistep.Cordon{As: server.As, Node: "cordon"}, true)
}

func TestCordonOfAnOperatorStays(t *testing.T) {
	w := newWorld(t)
	w.readyNode("theirs")
	// As an install does. The API server tracks no owners for an object that was created without fields.
	w.converge(step.Object{As: server.As, Path: "/api/v1/nodes", Name: "theirs", YAML: "{apiVersion: v1, kind: Node, metadata: {name: theirs, labels: {a: b}}}"})
	w.converge(apistep.Cordon{As: server.As, Node: "theirs", On: true})
	w.kubectl("uncordon theirs")
	w.kubectl("cordon theirs")
	w.converge(apistep.Cordon{As: server.As, Node: "theirs"})
	w.has("node/theirs", "{.spec.unschedulable}", "true")

	w.kubectl("uncordon theirs")
	w.converge(apistep.Cordon{As: server.As, Node: "theirs", On: true})
	w.converge(apistep.Cordon{As: server.As, Node: "theirs"})
	w.has("node/theirs", "{.spec.unschedulable}", "")
}

func TestTaints(t *testing.T) {
	const values = "{.spec.taints[*].value}"
	w := newWorld(t)
	w.readyNode("taints")
	w.kubectl("taint node taints gpu=theirs:PreferNoSchedule")
	ours := apistep.Taints{As: server.As, Node: "taints", Taints: []apistep.Taint{{Key: "gpu", Value: "ours", Effect: "NoSchedule"}}}
	w.converge(ours)
	w.has("node/taints", values, "theirs ours")
	w.kubectl("taint node taints --overwrite gpu=changed:NoSchedule")
	w.converge(ours)
	w.has("node/taints", values, "theirs ours")
	w.converge(apistep.Taints{As: server.As, Node: "taints"})
	w.has("node/taints", values, "theirs")
}

func TestDeadNode(t *testing.T) {
	w := newWorld(t)
	w.readyNode("dead")
	out := apistep.OutOfService{As: server.As, Node: "dead", On: true}
	w.refuses(out, "is Ready")
	w.setStatus("node/dead", "{conditions: [{type: Ready, status: Unknown}]}")
	w.converge(out)
	w.has("node/dead", "{.spec.taints[*].value}", "nodeshutdown")
	w.converge(apistep.OutOfService{As: server.As, Node: "dead"})
	w.has("node/dead", "{.spec.taints[*].value}", "")

	absent := apistep.NodeAbsent{As: server.As, Node: "dead", UID: "of-an-earlier-machine", Timeout: time.Minute}
	if err := absent.Do(t.Context(), w.Host); err != nil {
		t.Fatal(err)
	}
	absent.UID = w.kubectl("get node/dead -o=jsonpath={.metadata.uid}")
	w.converge(absent)
	w.lacks("node/dead")
}

func TestDrainRespectsABudget(t *testing.T) {
	w := newWorld(t)
	w.readyNode("drain")
	w.create(`{apiVersion: v1, kind: Pod, metadata: {name: db, labels: {app: db}}, spec: {nodeName: drain, terminationGracePeriodSeconds: 0, containers: [{name: c, image: i}]}}`)
	w.setStatus("pod/db", strings.Replace(ready, "{", "{phase: Running, ", 1))
	w.kubectl("create pdb keep-one --selector=app=db --min-available=1")
	w.kubectl("wait pdb/keep-one --for=jsonpath={.status.currentHealthy}=1")
	w.converge(apistep.Cordon{As: server.As, Node: "drain", On: true})
	w.kubectl("wait node/drain", `--for=jsonpath={.spec.taints[?(@.key=="node.kubernetes.io/unschedulable")]}`)
	drain := apistep.Drain{As: server.As, Node: "drain", Timeout: 3 * time.Second}
	w.refuses(drain, "no controller")
	drain.DeleteUnmanaged = true
	w.refuses(drain, "keep-one")
	w.has("pod/db", "{.status.phase}{.metadata.deletionTimestamp}", "Running")
	w.kubectl("delete pdb/keep-one")
	drain.Timeout = time.Minute
	w.converge(drain)
	w.lacks("pod/db")
}

func TestReleasedDaemonSetLeavesANode(t *testing.T) {
	w := newWorld(t)
	w.readyNode("adopted")
	w.create(`{apiVersion: apps/v1, kind: DaemonSet, metadata: {name: proxy}, spec: {selector: {matchLabels: {app: proxy}},
  template: {metadata: {labels: {app: proxy}}, spec: {nodeName: adopted, terminationGracePeriodSeconds: 0, containers: [{name: c, image: i}]}}}}`)
	const wait = "wait daemonset/proxy --for=jsonpath={.status.currentNumberScheduled}="
	w.converge(adoptstep.DaemonSetReleased{As: server.As, DaemonSet: adoptstep.DaemonSet{Namespace: "default", Name: "proxy"}})
	w.kubectl(wait + "1")
	w.converge(adoptstep.ReleasedLabel{As: server.As, Node: "adopted", On: true})
	w.kubectl(wait + "0")
	w.converge(adoptstep.ReleasedLabel{As: server.As, Node: "adopted"})
	w.kubectl(wait + "1")
}
