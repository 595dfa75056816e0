// SPDX-License-Identifier: Apache-2.0

package pod

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/daemon/underlay"
	"github.com/muster-project/muster/internal/health/diagnose"
	"github.com/muster-project/muster/internal/health/fault"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/kube/workload"
	"github.com/muster-project/muster/internal/poll"
)

// pausePod meets the restricted Pod Security Standard. It has no priority: for a critical pod a full node would evict another.
// Its container prints a line, and keeps running. The volume with its token tests the kubelet's mounts.
const pausePod = `{"apiVersion": "v1", "kind": "Pod",
	"metadata": {"name": %[1]q, "labels": {"` + testLabel + `": "true"}, "annotations": {"muster-project.github.io/network": "flannel"}},
	"spec": {"nodeName": %[2]q, "tolerations": [{"operator": "Exists"}], "restartPolicy": "Never",
	"enableServiceLinks": false, "terminationGracePeriodSeconds": 0, "activeDeadlineSeconds": %[4]d,
	"containers": [{"name": "test", "image": %[3]q, "args": ["-l"], ` + restricted + `}]}}`

// warningTime is how long a pod may take to start if the kubelet has reported a failure. It repeats a sandbox after 10 to 15 s.
const warningTime = 20 * time.Second

// harmlessMountFailures is how often a mount may fail on a node that works. An API server refuses a pod's token until it has
// learned of the pod, and the kubelet tries again after 0.5, 1 and 2 seconds (k8s.io/kubernetes/pkg/util/goroutinemap/exponentialbackoff).
const harmlessMountFailures = 3

// outputTime is how long the output of a container that runs may take to reach its log.
const outputTime = 10 * time.Second

// objectTime is how long a kubelet may take to start a pod, and to report that.
const objectTime = time.Minute

var podsPath = kube.In(kube.Pods, kube.System)

// Object is a test pod in the API. A control plane creates it, and its node calls Enter.
type Object struct {
	client
	// StartTimeout is how long Create waits for the pod while its kubelet reports no failure. 0 is a minute.
	StartTimeout time.Duration

	name string
}

// NewObject returns one that is not created yet.
func NewObject(h *host.Host, as kube.Credentials) *Object {
	return &Object{client: client{h, as}, name: NewName()}
}

// Create starts the pod with an image that the node has, and returns its addresses or why it has none.
// An error is one of the API.
func (o *Object) Create(ctx context.Context, node, image string) (diagnose.Pod, error) {
	policies, err := diagnose.SystemPolicies(kube.Reader(ctx, o.host.API, o.as))
	if err != nil {
		return diagnose.Pod{}, err
	}
	err = o.createFrom(ctx, podsPath, fmt.Appendf(nil, pausePod, o.name, node, image, int(underlay.LongestTest.Seconds())))
	if denied(err) {
		return diagnose.Pod{Finding: diagnose.NotTried(strings.ReplaceAll(err.Error(), o.name, "muster-test"))}, nil
	}
	if err != nil {
		return diagnose.Pod{}, err
	}
	report := o.await(ctx, image)
	if report.Finding != nil {
		return report, nil
	}
	report.Log = o.readLog(ctx)
	if selecting := policies.Selecting(map[string]string{testLabel: "true"}); len(selecting) > 0 {
		return diagnose.Pod{Log: report.Log, Finding: diagnose.NotTried("the NetworkPolicy " + selecting[0] + " of kube-system restricts it")}, nil
	}
	return report, nil
}

// podState has the fields of a test pod that show how far it has started.
type podState struct {
	Metadata kube.Meta
	Spec     struct {
		Containers []struct{ Image, ImagePullPolicy string }
	}
	Status struct {
		Phase, Reason, Message string
		PodIPs                 []struct{ IP netip.Addr }
		ContainerStatuses      []workload.Container
	}
}

// outcome returns the result of the pod's start, or what that still waits for.
func (p podState) outcome(image string) (report diagnose.Pod, waitsFor string) {
	for _, c := range p.Spec.Containers {
		if c.Image != image || c.ImagePullPolicy == "Always" {
			return diagnose.Pod{Finding: diagnose.NotTried("admission has changed the images of the test pod")}, ""
		}
	}
	switch {
	case strings.HasPrefix(p.Status.Reason, "OutOf"): // the kubelet has rejected it: the node is full
		report.Finding = diagnose.NotTried(p.Status.Message)
	case p.Status.Phase == "Failed":
		report.Finding = diagnose.Start(strings.TrimRight("the test pod has failed: "+p.Status.Reason+": "+p.Status.Message, ": "))
	case p.Status.Phase == "Pending" && len(p.Status.ContainerStatuses) > 0:
		return diagnose.Pod{Creating: true}, "the kubelet is still creating the test pod"
	case p.Status.Phase != "Running" || len(p.Status.PodIPs) == 0:
		return report, "the test pod is " + p.Status.Phase
	default:
		report.UID = p.Metadata.UID
		for _, one := range p.Status.PodIPs {
			report.Addresses = append(report.Addresses, one.IP)
		}
	}
	return report, ""
}

func (o *Object) await(ctx context.Context, image string) (report diagnose.Pod) {
	timeout := cmp.Or(o.StartTimeout, objectTime)
	limited, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	waitsFor := ""
	// The pause is fixed. That of package poll grows with the load, which the start of the pod itself causes.
	for begun := time.Now(); poll.Sleep(limited, 150*time.Millisecond+time.Since(begun)/50); {
		p, err := kube.Read[podState](kube.Reader(limited, o.host.API, o.as), podsPath+"/"+o.name)
		if err != nil {
			waitsFor = cmp.Or(waitsFor, err.Error())
			continue
		}
		report, waitsFor = p.outcome(image)
		if waitsFor == "" || time.Since(begun) > warningTime && o.lastWarning(limited) != "" {
			break
		}
	}
	if report.UID == "" && report.Finding == nil {
		warning := o.lastWarning(ctx)
		report.Creating = report.Creating && warning == ""
		report.Finding = diagnose.Start("no pod starts here: " + cmp.Or(warning, fmt.Sprintf("not within %s: %s", timeout, waitsFor)))
	} else if f := report.Finding; f != nil && f.Fault == fault.PodSandbox {
		f.Evidence = slices.Collect(strings.Lines(o.lastWarning(ctx)))
	}
	return report
}

// lastWarning returns the message of the pod's last Warning Event that may explain a failure, or "".
func (o *Object) lastWarning(ctx context.Context) string {
	path := kube.Where(kube.In(kube.Events, kube.System), "type=Warning,involvedObject.name="+o.name)
	type event struct {
		Reason, Message string
		Count           int
	}
	events, _ := kube.List[event](kube.Reader(ctx, o.host.API, o.as), path) // they only add a reason
	events = slices.DeleteFunc(events, func(e event) bool { return e.Reason == "FailedMount" && e.Count <= harmlessMountFailures })
	if len(events) == 0 {
		return ""
	}
	return events[len(events)-1].Message
}

// readLog does what `kubectl logs` does. The kubelet reports some errors as the text of the log.
func (o *Object) readLog(ctx context.Context) *diagnose.Finding {
	ctx, cancel := context.WithTimeout(ctx, warningTime)
	defer cancel()
	var text []byte
	begun := time.Now()
	err := poll.Until(ctx, func(ctx context.Context) (done bool, err error) {
		text, err = kube.Reader(ctx, o.host.API, o.as)(podsPath + "/" + o.name + "/log?container=test")
		return len(text) > 0 || time.Since(begun) > outputTime, err
	})
	switch {
	case err != nil:
		return diagnose.About("", fault.PodLogs, "the log of a pod cannot be read", err.Error())
	case !bytes.HasPrefix(text, []byte("pause")):
		return diagnose.About("", fault.PodLogs, fmt.Sprintf("the log of a pod lacks what the pod has printed: got %.200q", text))
	}
	return nil
}

// Close deletes the pod, even if ctx has ended. One that stays is deleted by TryWork.
func (o *Object) Close(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), endTime)
	defer cancel()
	return o.remove(ctx, podsPath+"/"+o.name)
}

// Enter is Start for a pod that Object.Create has started on this host.
func Enter(ctx context.Context, h *host.Host, created diagnose.Pod) (*Pod, error) {
	ns, err := namespaceOf(h, created.UID)
	if err != nil {
		return nil, err
	}
	p := &Pod{host: h, ns: ns, addresses: created.Addresses, nameServer: nameServerOf(h, created.UID)}
	for _, a := range p.addresses {
		if err := p.serve(ctx, a); err != nil {
			return nil, errors.Join(err, p.Close(ctx))
		}
	}
	return p, nil
}
