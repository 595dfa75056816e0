// SPDX-License-Identifier: Apache-2.0

package step_test

import (
	"fmt"
	"strings"
	"time"

	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/apistep"
	"github.com/muster-project/muster/internal/step/certstep"
)

const attachments = "/apis/storage.k8s.io/v1/volumeattachments"

// addNode registers w-1 with what follows as the rest of its YAML.
func addNode(w world, rest string) {
	w.API.Add(nodePath, "apiVersion: v1\nkind: Node\n"+rest)
}

// addPod starts a pod on w-1 that has a controller. more are further lines:
// "status.phase: Pending" and the like, with dots for levels.
func addPod(w world, name string, more ...string) {
	namespace, short, _ := strings.Cut(name, "/")
	at := fmt.Sprintf("/api/v1/namespaces/%s/pods/%s", namespace, short)
	w.API.Add(at, "metadata: {labels: {app: "+namespace+"}, ownerReferences: [{kind: ReplicaSet, controller: true}]}\n"+
		"spec: {nodeName: w-1}\nstatus: {phase: Running}\n")
	for _, line := range more {
		field, value, _ := strings.Cut(line, ": ")
		w.API.Set(at, parse(w, value), strings.Split(field, ".")...)
	}
}

// addBudget wants so many healthy pods of a namespace.
func addBudget(w world, name string, least int) {
	namespace, short, _ := strings.Cut(name, "/")
	w.API.Add(fmt.Sprintf("/apis/policy/v1/namespaces/%s/poddisruptionbudgets/%s", namespace, short),
		fmt.Sprintf("spec: {minAvailable: %d, selector: {matchLabels: {app: %s}}}\n", least, namespace))
}

// recordon is a change of a node that muster has cordoned, and that is cordoned in the same
// way again.
func recordon(cordoned string, change apistep.Cordon) sample {
	return sample{
		kind: "cordon",
		make: func(w world) step.Step {
			addNode(w, cordoned)
			return change
		},
		corrupt: map[string]func(world){"cordoned again": func(w world) { addNode(w, cordoned) }},
		silence: silentAPI,
	}
}

// leavingSamples are the steps by which nodes leave and return.
func leavingSamples() []sample {
	const byMuster = "metadata: {annotations: {muster/cordoned: 'true'}}\nspec: {unschedulable: true}\n"
	const temporary = "metadata: {annotations: {muster/cordoned: temporary}}\nspec: {unschedulable: true}\n"
	const dead = "spec: {taints: [{key: node.kubernetes.io/out-of-service, value: nodeshutdown, effect: NoExecute}, {key: gpu, effect: NoSchedule}]}\n"
	return []sample{
		{
			kind: "fingerprints",
			make: func(w world) step.Step {
				addNode(w, "")
				certify(w, kubeletCert, pki.Kubelet("w-1"))
				return certstep.Fingerprints{Node: "w-1", Certs: []string{kubeletCert}}
			},
			corrupt: map[string]func(world){
				"renewed":    func(w world) { certify(w, kubeletCert, pki.Kubelet("w-1")) },
				"note gone":  func(w world) { addNode(w, "") },
				"unreadable": func(w world) { addNode(w, "metadata: {annotations: {muster/certificates: '['}}") },
			},
			silence: silentAPI,
		},
		{
			kind: "cordon",
			make: func(w world) step.Step {
				addNode(w, "spec: {podCIDR: 10.244.1.0/24}\n")
				return apistep.Cordon{As: admin, Node: "w-1", On: true}
			},
			corrupt: map[string]func(world){"lifted": func(w world) { w.API.Set(nodePath, false, "spec", "unschedulable") }},
			silence: silentAPI,
		},
		recordon(byMuster, apistep.Cordon{As: admin, Node: "w-1"}),
		recordon(temporary, apistep.Cordon{As: admin, Node: "w-1", On: true}),
		recordon(temporary, apistep.Cordon{As: admin, Node: "w-1", Temporary: true}),
		{
			kind: "outofservice",
			make: func(w world) step.Step {
				addNode(w, "spec: {taints: [{key: gpu, effect: NoSchedule}]}\nstatus: {conditions: [{type: Ready, status: Unknown}]}\n")
				return apistep.OutOfService{As: admin, Node: "w-1", On: true}
			},
			corrupt: map[string]func(world){"taint gone": func(w world) { w.API.Set(nodePath, []any{}, "spec", "taints") }},
			silence: silentAPI,
		},
		{
			kind: "outofservice",
			make: func(w world) step.Step {
				addNode(w, dead)
				return apistep.OutOfService{As: admin, Node: "w-1"}
			},
			corrupt: map[string]func(world){"tainted again": func(w world) { addNode(w, dead) }},
			silence: silentAPI,
		},
		{
			kind: "drain",
			make: func(w world) step.Step {
				addNode(w, "")
				addPod(w, "shop/cart-1")
				return apistep.Drain{As: admin, Node: "w-1", Timeout: time.Minute}
			},
			corrupt: map[string]func(world){"another pod": func(w world) { addPod(w, "shop/cart-2") }},
			silence: silentAPI,
		},
		{
			kind: "node-absent",
			make: func(w world) step.Step {
				addNode(w, "")
				return apistep.NodeAbsent{As: admin, Node: "w-1", UID: nodePath, Timeout: time.Minute}
			},
			corrupt: map[string]func(world){"registered again": func(w world) { addNode(w, "") }},
			silence: silentAPI,
		},
		{
			kind: "detached",
			make: func(w world) step.Step {
				w.API.Add(attachments+"/a", "spec: {nodeName: w-1, attacher: csi.example.com, source: {persistentVolumeName: pv-7}}\n")
				w.API.Add(attachments+"/b", "spec: {nodeName: w-2}\n")
				return apistep.VolumesDetached{As: admin, Node: "w-1", Timeout: time.Minute}
			},
			fulfil:  func(w world) { w.API.Set(attachments+"/a", "w-2", "spec", "nodeName") },
			corrupt: map[string]func(world){"attached": func(w world) { w.API.Set(attachments+"/a", "w-1", "spec", "nodeName") }},
			silence: silentAPI,
		},
	}
}
