// SPDX-License-Identifier: Apache-2.0

package pod

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"time"

	"github.com/muster-project/muster/diagnose"
	"github.com/muster-project/muster/diagnose/objects"
	"github.com/muster-project/muster/host"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/poll"
	"github.com/muster-project/muster/underlay"
)

// pausePod meets the restricted Pod Security Standard. It has no priority: for a critical pod a full node would evict another.
const pausePod = `{"apiVersion": "v1", "kind": "Pod", ` + workMetadata + `, "spec": {"nodeName": %[2]q, "tolerations": [{"operator": "Exists"}],
	"automountServiceAccountToken": false, "enableServiceLinks": false, "terminationGracePeriodSeconds": 0, "activeDeadlineSeconds": %[4]d,
	"containers": [{"name": "test", "image": %[3]q, ` + restricted + `}]}}`

// objectTime is how long a kubelet may take to start a pod, and to report that.
const objectTime = time.Minute

var podsPath = kube.In(kube.Pods, kube.System)

// Object is a test pod in the API, for networks that serve no others. A control plane creates it, and its node calls Enter.
type Object struct {
	client
	name string
}

// NewObject returns one that is not created yet.
func NewObject(h *host.Host, as host.Credentials) *Object { return &Object{client{h, as}, NewName()} }

// Create starts the pod with an image that the node has, and returns its addresses or why it has none.
// An error is one of the API.
func (o *Object) Create(ctx context.Context, node, image string) (diagnose.Pod, error) {
	policy, err := o.defaultPolicy(ctx)
	if err != nil {
		return diagnose.Pod{}, err
	}
	if policy != "" {
		return diagnose.Pod{Finding: diagnose.NotTried("the NetworkPolicy " + policy + " restricts all pods of kube-system")}, nil
	}
	err = o.createFrom(ctx, podsPath, fmt.Appendf(nil, pausePod, o.name, node, image, int(underlay.LongestTest.Seconds())))
	if denied(err) {
		return diagnose.Pod{Finding: diagnose.NotTried(err.Error())}, nil
	}
	if err != nil {
		return diagnose.Pod{}, err
	}
	return o.await(ctx), nil
}

// defaultPolicy returns the name of a NetworkPolicy that selects every pod of the namespace.
func (o *Object) defaultPolicy(ctx context.Context) (string, error) {
	policies, err := kube.List[struct {
		Metadata objects.Meta
		Spec     struct{ PodSelector map[string]json.RawMessage }
	}](host.Reader(ctx, o.host.API, o.as), kube.In(kube.NetworkPolicies, kube.System))
	for _, p := range policies {
		if len(p.Spec.PodSelector) == 0 {
			return p.Metadata.Name, nil
		}
	}
	return "", err
}

func (o *Object) await(ctx context.Context) (report diagnose.Pod) {
	err := poll.Within(ctx, objectTime, func(string) {}, func(ctx context.Context) (string, error) {
		p, err := kube.Read[struct {
			Metadata struct{ UID string }
			Status   struct {
				Phase, Reason, Message string
				PodIPs                 []struct{ IP netip.Addr }
			}
		}](host.Reader(ctx, o.host.API, o.as), podsPath+"/"+o.name)
		switch {
		case err != nil:
			return err.Error(), nil
		case strings.HasPrefix(p.Status.Reason, "OutOf"): // the kubelet has rejected it: the node is full
			report.Finding = diagnose.NotTried(p.Status.Message)
			return "", nil
		case p.Status.Phase == "Failed":
			report.Finding = diagnose.Start("the test pod has failed: " + p.Status.Reason + ": " + p.Status.Message)
			return "", nil
		case p.Status.Phase != "Running" || len(p.Status.PodIPs) == 0:
			return "the test pod is " + p.Status.Phase, nil
		}
		report.UID = p.Metadata.UID
		for _, one := range p.Status.PodIPs {
			report.Addresses = append(report.Addresses, one.IP)
		}
		return "", nil
	})
	if err != nil {
		reason := err.Error()
		path := kube.Where(kube.In(kube.Events, kube.System), "type=Warning,involvedObject.name="+o.name)
		if events, _ := kube.List[struct{ Message string }](host.Reader(ctx, o.host.API, o.as), path); len(events) > 0 {
			reason = events[len(events)-1].Message
		}
		report.Finding = diagnose.Start("no pod starts here: " + reason)
		report.Finding.Remedy = "read the logs of the network's pod on this node, which `kubectl get pods -A -o wide` lists"
	}
	return report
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
	p := &Pod{host: h, ns: ns, addresses: created.Addresses}
	for _, a := range p.addresses {
		if err := p.serve(ctx, a); err != nil {
			return nil, errors.Join(err, p.Close(ctx))
		}
	}
	return p, nil
}
