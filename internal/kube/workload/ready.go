// SPDX-License-Identifier: Apache-2.0

package workload

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/muster-project/muster/internal/kube"
)

// Cause is why a pod is not ready.
type Cause struct {
	Says   string // what follows the pod's name and a colon
	Remedy string
	// Final is set if waiting is unlikely to help.
	Final bool
}

// NotReady returns why the pod is not ready, or nil if it is. events are warnings about it, the
// last one at the end.
func (p Pod) NotReady(events []string) *Cause {
	if p.Ready() {
		return nil
	}
	c := p.notReady(events)
	c.Remedy = strings.NewReplacer("NAMESPACE", p.Metadata.Namespace, "POD", p.Metadata.Name).Replace(c.Remedy)
	return &c
}

func (p Pod) notReady(events []string) Cause {
	scheduled := p.Status.Conditions.Of("PodScheduled")
	switch {
	case p.Metadata.Deleting():
		return Cause{Says: "it is being deleted", Remedy: "if it stays, `muster diagnose stuck NAMESPACE` names the reason"}
	case p.Status.Phase == "Succeeded":
		return Cause{Says: "it has completed", Remedy: "a program that has exited serves no requests: run a long-running program, for example in a Deployment"}
	case p.Status.Phase == "Failed":
		return Cause{Says: "it has failed" + after(p.Status.Reason, p.Status.Message),
			Remedy: "its controller creates another pod; `kubectl -n NAMESPACE delete pod POD` deletes what is left of this one"}
	case scheduled.Status == "False":
		return unscheduled(scheduled)
	}
	for _, c := range p.Status.InitContainerStatuses {
		if c.State.Running != nil && !c.Ready {
			return Cause{Says: "init container " + c.Name + " has not completed", Remedy: "`kubectl -n NAMESPACE logs POD -c " + c.Name + "` shows what it waits for"}
		}
	}
	for _, c := range p.Containers() {
		if cause := c.notReady(events); cause != nil {
			return *cause
		}
	}
	if gates := p.Status.Conditions.Of("Ready"); gates.Reason == "ReadinessGatesNotReady" {
		return Cause{Says: "it waits for a readiness gate" + after("", gates.Message), Remedy: "start the program that sets this condition, such as the controller of a load balancer"}
	}
	if p.Spec.NodeName != "" && len(p.Status.ContainerStatuses) > 0 {
		return Cause{Says: "its node " + p.Spec.NodeName + " does not report", Remedy: "`muster status` names what is wrong with the node"}
	}
	return Cause{Says: "it has not been started" + lastOf(events), Remedy: "`muster status` names what is wrong with the node; `kubectl -n NAMESPACE describe pod POD` shows the details"}
}

// Starting reports whether the pod has a node and may only need more time, such as for a large
// image or for an init container.
func (p Pod) Starting() bool {
	return p.Spec.NodeName != "" && !slices.ContainsFunc(p.Containers(), func(c Container) bool {
		return c.Crashed() || c.State.Waiting != nil && waitsFor(c.State.Waiting.Reason) != ""
	})
}

// after returns a colon and the parts that are not empty.
func after(parts ...string) string {
	text := strings.Join(slices.DeleteFunc(parts, func(p string) bool { return p == "" }), ": ")
	if text == "" {
		return ""
	}
	return ": " + strings.TrimSuffix(strings.TrimSpace(text), ".")
}

func lastOf(events []string) string {
	if len(events) == 0 {
		return ""
	}
	return after(events[len(events)-1])
}

// notReady returns why a container keeps its pod from being ready, or nil.
func (c Container) notReady(events []string) *Cause {
	name := "container " + c.Name
	exit := cmp.Or(c.State.Terminated, c.LastState.Terminated)
	waiting := c.State.Waiting
	switch {
	case c.Ready, c.State.Terminated != nil && c.State.Terminated.ExitCode == 0:
		return nil // the latter is an init container that is done
	case waiting != nil && waitsFor(waiting.Reason) != "":
		return &Cause{Says: name + " does not start" + after(waiting.Reason, waiting.Message), Remedy: waitsFor(waiting.Reason), Final: true}
	case exit != nil && c.State.Running == nil:
		says := fmt.Sprintf("%s exited with %s", name, exit)
		if c.RestartCount > 0 {
			says = fmt.Sprintf("%s restarted %s, and last exited with %s", name, Times(c.RestartCount), exit)
		}
		if exit.Reason == "StartError" { // other messages are what the program has written
			says += after(exit.Message)
		}
		return &Cause{Says: says,
			Remedy: "`kubectl -n NAMESPACE logs POD -c " + c.Name + " --previous` has its last lines" + outOfMemory(*exit), Final: c.RestartCount >= crashLoop}
	case c.State.Running != nil:
		probe := slices.DeleteFunc(slices.Clone(events), func(e string) bool { return !strings.Contains(e, "probe failed") })
		return &Cause{Says: name + " runs and is not ready" + lastOf(probe), Remedy: "correct what the probe tests, or the probe; `kubectl -n NAMESPACE describe pod POD` has its results"}
	case len(events) > 0 && missingVolume.MatchString(events[len(events)-1]):
		return &Cause{Says: name + " does not start" + lastOf(events), Remedy: waitsFor("CreateContainerConfigError"), Final: true}
	case waiting != nil && waiting.Reason == "PodInitializing":
		return nil // an init container is the reason
	}
	return &Cause{Says: name + " does not start yet" + lastOf(events), Remedy: "if it stays so, `muster status` tests whether pods start on the node; `kubectl -n NAMESPACE describe pod POD` shows the details"}
}

// crashLoop is the number of restarts after which a container is not expected to recover. The kubelet makes them within a minute.
const crashLoop = 3

// missingVolume matches the kubelet's warning about a ConfigMap or a Secret that a pod mounts.
var missingVolume = regexp.MustCompile(`^FailedMount: .* not found$`)

func outOfMemory(e Exit) string {
	if e.Reason == "OOMKilled" {
		return "; it needs more memory than its limit"
	}
	return ""
}

// Times returns "once", or a number with "times".
func Times(n int) string {
	if n == 1 {
		return "once"
	}
	return fmt.Sprintf("%d times", n)
}

// waitsFor returns the remedy for a container's reason to wait, or "" if the reason explains
// nothing (k8s.io/kubernetes/pkg/kubelet/images/types.go, kuberuntime/kuberuntime_container.go).
func waitsFor(reason string) string {
	switch reason {
	case "ErrImagePull", "ImagePullBackOff", "InvalidImageName", "ErrImageNeverPull", "ImageInspectError", "RegistryUnavailable", "SignatureValidationFailed":
		return "correct the image's name, or its credentials (imagePullSecrets); if the registry cannot be reached from the node, import the image there"
	case "CreateContainerConfigError":
		return "create the ConfigMap or Secret that is missing, or correct its name"
	case "CreateContainerError", "RunContainerError":
		return "correct the command or the mounts of the container"
	}
	return ""
}

// obstacles are parts of the scheduler's messages, from k8s.io/kubernetes/pkg/scheduler/framework/plugins,
// with what to do. Control planes refuse ordinary pods by a taint, which is mentioned beside
// the real reason, so taints are last.
var obstacles = []struct{ says, remedy string }{
	{"scheduling gates", "the program that has set the gate removes it: start that program, or remove the gate from spec.schedulingGates"},
	{"persistentvolumeclaim", "create the claim, or correct its name in the pod; if the claim is being deleted, run `muster diagnose stuck NAMESPACE`"},
	{"unbound immediate PersistentVolumeClaims", noVolume},
	{"didn't find available persistent volumes", noVolume},
	{"PersistentVolume's node affinity", "its volume is on the disk of one node: that node has to take pods (`muster status`) and have room for this one"},
	{"ReadWriteOncePod", "another pod uses the volume, which allows only one pod: delete that pod first"},
	{"enough free storage", "the nodes' storage is full: delete volumes that are not needed, or add a disk"},
	{"Insufficient", "add a node (`muster join HOST`), lower the pod's requests, or delete other pods: `kubectl describe nodes` lists what is requested on each node"},
	{"Too many pods", "add a node (`muster join HOST`), or delete other pods"},
	{"free ports", "only one pod per node can use a host port: add a node, or use a Service instead of hostPort"},
	{"affinity/selector", "no node has the labels that the pod asks for: `kubectl get nodes --show-labels` lists them, `kubectl label node` sets one"},
	{"anti-affinity", "the pod's anti-affinity rules out every node: add a node, or make the rule a preference"},
	{"pod affinity rules", "the pod's affinity requires another pod: start that pod first"},
	{"topology spread", "the pod's topology spread constraints rule out every node: add a node, or set whenUnsatisfiable to ScheduleAnyway"},
	{"were unschedulable", "`muster maintenance HOST off` or `kubectl uncordon NODE` lets nodes take pods again"},
	{"taint", "add a node without taints (`muster join HOST`), or a toleration to the pod: `kubectl describe nodes` lists the taints"},
}

const noVolume = "create a PersistentVolume that fits the claim, or have the claim name a StorageClass whose provisioner runs: `kubectl -n NAMESPACE describe pvc` has the reason"

// unscheduled returns why the scheduler has no node for a pod. It leaves out what the scheduler
// writes about preemption.
func unscheduled(c kube.Condition) Cause {
	message, _, _ := strings.Cut(c.Message, " preemption: ")
	for _, o := range obstacles {
		if strings.Contains(message, o.says) {
			return Cause{Says: "no node can run the pod" + after("", message), Remedy: o.remedy}
		}
	}
	if message == "" {
		return Cause{Says: "no node can run the pod, and the scheduler has not reported why", Remedy: "`muster status` shows whether the scheduler runs"}
	}
	return Cause{Says: "no node can run the pod" + after("", message), Remedy: "correct what the scheduler reports; `kubectl -n NAMESPACE describe pod POD` shows the details"}
}
