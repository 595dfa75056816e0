// SPDX-License-Identifier: Apache-2.0

package apistep

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/kube/workload"
	"github.com/muster-project/muster/internal/poll"
	"github.com/muster-project/muster/internal/step"
)

// Drain drains a node as kubectl drain does: it evicts every pod, which respects
// disruption budgets, and waits until the pods have ended. It keeps static pods, those
// of DaemonSets and those that have finished. The node must be cordoned before.
type Drain struct {
	As      kube.Credentials
	Node    string
	Timeout time.Duration
	// DeleteLocalData allows the eviction of pods with emptyDir volumes, whose data are lost,
	// and DeleteUnmanaged that of pods without a controller, which are not started again.
	// Otherwise Do evicts no pod if the node has such pods, and returns an error with their
	// names.
	DeleteLocalData, DeleteUnmanaged bool
	// Elsewhere keeps the pods that are left on the node while no other node takes pods.
	Elsewhere bool
}

var _ = step.Declare[Drain]("drain", step.ReasonOther)

func (d Drain) String() string { return fmt.Sprintf("node %s is drained", d.Node) }

// Touches returns nil: the step changes nothing on the host.
func (d Drain) Touches() []step.Touch { return nil }

// Done reports whether the node has no pods left to evict.
func (d Drain) Done(ctx context.Context, h *host.Host) (bool, error) {
	left, err := d.left(ctx, h)
	return err == nil && len(left) == 0, err
}

// Restarts reports whether the node is still in service: a drain needs a slot of its lane.
func (d Drain) Restarts(ctx context.Context, h *host.Host, _ []step.Touch) (bool, error) {
	n, err := GetNode(ctx, h, d.As, d.Node)
	if kube.IsNotFound(err) {
		return false, nil
	}
	if err != nil || !n.Spec.Unschedulable {
		return err == nil, err
	}
	done, err := d.Done(ctx, h)
	return err == nil && !done, err
}

// left lists the pods that the node must lose to be drained.
func (d Drain) left(ctx context.Context, h *host.Host) ([]workload.Pod, error) {
	pods, err := workload.ListPods(kube.Reader(ctx, h.API, d.As), kube.PodsOn(d.Node))
	if err != nil {
		return nil, err
	}
	var left []workload.Pod
	for _, p := range pods {
		if p.Leaves() {
			left = append(left, p)
		}
	}
	return left, nil
}

// Do evicts the pods and waits until they are deleted.
func (d Drain) Do(ctx context.Context, h *host.Host) error {
	return d.DoReporting(ctx, h, step.Silently)
}

// DoReporting is Do; report is called with the reason for each wait.
func (d Drain) DoReporting(ctx context.Context, h *host.Host, report func(string)) error {
	r := drainer{Drain: d, host: h, refused: map[string]refusal{}, asked: map[string]time.Time{}, waiting: map[string]time.Time{}, several: map[string]bool{}}
	r.lost = new(time.Time)
	return poll.Within(ctx, d.Timeout, report, r.round)
}

// Explain lists the pods that are left, and reports if the node's kubelet cannot end them.
func (d Drain) Explain(ctx context.Context, h *host.Host) []string {
	left, err := d.left(ctx, h)
	if err != nil {
		return []string{fmt.Sprintf("pods of node %s: %v", d.Node, err)}
	}
	var lines []string
	for _, p := range left {
		if loss := d.loss(p); loss != "" {
			lines = append(lines, loss)
		} else {
			lines = append(lines, fmt.Sprintf("%s is still there", p))
		}
	}
	if n, err := GetNode(ctx, h, d.As, d.Node); err == nil && !n.ready() {
		lines = append(lines, fmt.Sprintf("node %s is not Ready: only its kubelet can stop its pods", d.Node))
	}
	return lines
}

// drainer is one run of a Drain.
type drainer struct {
	Drain
	host    *host.Host
	refused map[string]refusal   // by the UID of a pod
	asked   map[string]time.Time // time of the last retry, by queue
	waiting map[string]time.Time // workloads that start another pod first, by name
	several map[string]bool      // workloads that had more than one pod
	lost    *time.Time           // since when the kubelet is known not to report; zero if it does
}

// refusal is the API server's error for an eviction.
type refusal struct {
	answer  error
	budgets []workload.Budget
}

func (r refusal) String() string {
	if len(r.budgets) == 1 && tooMany(r.answer) {
		return r.budgets[0].Refusal()
	}
	if len(r.budgets) > 1 {
		return fmt.Sprintf("it matches %d PodDisruptionBudgets, and Kubernetes cannot evict a pod that matches more than one: delete %s or another one", len(r.budgets), r.budgets[0])
	}
	return r.answer.Error()
}

// queue returns the name of the budget for which the pod waits together with others.
func (r refusal) queue(p workload.Pod) string {
	if len(r.budgets) == 1 {
		return r.budgets[0].String()
	}
	return p.Metadata.UID
}

func tooMany(err error) bool {
	var status *kube.StatusError
	return errors.As(err, &status) && status.Code == http.StatusTooManyRequests
}

// round evicts the pods that can be evicted now. It returns the reason to wait, which
// is "" when the node is drained, or an error if waiting does not help.
func (r drainer) round(ctx context.Context) (waitsFor string, err error) {
	left, err := r.left(ctx, r.host)
	if passing(err) {
		return fmt.Sprintf("the pods of node %s cannot be listed: %v", r.Node, err), nil
	}
	if err != nil || len(left) == 0 {
		return "", err
	}
	if err := cmp.Or(r.Refusal(left), r.nodeLost(ctx)); err != nil {
		return "", err
	}
	if r.Elsewhere {
		if why := r.noPlace(ctx); why != "" {
			return why, nil
		}
	}
	if why := r.unnoticed(ctx); why != "" {
		return why, nil
	}
	left, why := r.withoutRegistry(ctx, left)
	if why != "" {
		return why, nil
	}
	evicting.Lock()
	defer evicting.Unlock()
	r.evict(ctx, r.spare(ctx, r.turn(left)))
	return r.obstacle(left)
}

// evicting is held from the choice of pods to their eviction. The drains of a run share one process, and two of them
// would otherwise each evict one of the last two pods of a workload.
var evicting sync.Mutex

// passing reports whether an error may be temporary, as when an API server restarts or is
// overloaded.
func passing(err error) bool {
	var status *kube.StatusError
	return err != nil && (!errors.As(err, &status) || status.Code >= http.StatusInternalServerError || tooMany(err))
}

// loss describes what an eviction would destroy. It returns "" if that is nothing.
func (d Drain) loss(p workload.Pod) string {
	unmanaged, data := p.Loss()
	switch {
	case unmanaged && !d.DeleteUnmanaged:
		return fmt.Sprintf("%s has no controller that would start it elsewhere", p)
	case len(data) > 0 && !d.DeleteLocalData:
		return fmt.Sprintf("%s keeps data on the node (emptyDir %s)", p, strings.Join(data, ", "))
	}
	return ""
}

// Refusal returns an error if the eviction of some pods would destroy data or a pod without a controller, and is not allowed to.
func (d Drain) Refusal(left []workload.Pod) error {
	var all []string
	for _, p := range left {
		if loss := d.loss(p); loss != "" {
			all = append(all, loss)
		}
	}
	if len(all) == 0 {
		return nil
	}
	return fmt.Errorf("pods would be lost: %s: save what is needed and delete them, or annotate them with %s, or pass --delete-local-data and --delete-unmanaged to give them up",
		strings.Join(all, "; "), workload.Safe)
}

// evictAgain is the pause after which an eviction that a budget has refused is repeated.
const evictAgain = time.Second

// turn returns the pods to evict next. Of the pods that a budget has refused, it
// returns only one per second: for a budget of a hundred pods that allows one
// disruption, each round would otherwise send a hundred requests.
func (r drainer) turn(left []workload.Pod) []workload.Pod {
	var next []workload.Pod
	for _, p := range left {
		if p.Ending() {
			delete(r.refused, p.Metadata.UID)
			continue
		}
		if refused, ok := r.refused[p.Metadata.UID]; ok {
			queue := refused.queue(p)
			if time.Since(r.asked[queue]) < evictAgain {
				continue
			}
			r.asked[queue] = time.Now()
		}
		next = append(next, p)
	}
	return next
}

// evictAtOnce is how many evictions are requested at the same time. It is enough for a
// full node to drain in the time of its slowest pod, and little load for an API server.
const evictAtOnce = 10

func (r drainer) evict(ctx context.Context, pods []workload.Pod) {
	answers := make([]error, len(pods))
	var group errgroup.Group
	group.SetLimit(evictAtOnce)
	for i, p := range pods {
		group.Go(func() error {
			answers[i] = r.evictOne(ctx, p)
			return nil
		})
	}
	_ = group.Wait() // the errors are in answers
	r.note(ctx, pods, answers)
}

// note records the refusals, with the budgets that caused them.
func (r drainer) note(ctx context.Context, pods []workload.Pod, answers []error) {
	var budgets []workload.Budget
	if slices.ContainsFunc(answers, func(err error) bool { return err != nil }) {
		budgets, _ = r.budgets(ctx, r.host) // without them the API server's errors are reported
	}
	for i, p := range pods {
		if answers[i] == nil {
			delete(r.refused, p.Metadata.UID)
		} else {
			r.refused[p.Metadata.UID] = refusal{answers[i], workload.Protecting(budgets, p)}
		}
	}
}

// evictOne requests one eviction.
func (r drainer) evictOne(ctx context.Context, p workload.Pod) error {
	answer, err := r.host.API.Call(ctx, r.As, kube.Evict(p.Metadata.Meta))
	if kube.IsNotFound(err) || kube.IsConflict(err) {
		return nil // deleted, or replaced by another pod: the next round lists the pods again
	}
	if err != nil {
		return err
	}
	return failure(answer)
}

// budgets lists the budgets of all namespaces.
func (d Drain) budgets(ctx context.Context, h *host.Host) ([]workload.Budget, error) {
	return kube.List[workload.Budget](kube.Reader(ctx, h.API, d.As), kube.Budgets)
}

// failure returns the error in a response with a status of success: for a pod with several
// budgets the API server returns 201 with a Status of 500
// (pkg/registry/core/pod/storage/eviction.go).
func failure(answer []byte) error {
	var status struct {
		Status, Message string
		Code            int
	}
	if err := json.Unmarshal(answer, &status); err != nil {
		return err
	}
	if status.Status == "Failure" {
		return &kube.StatusError{Code: status.Code, Message: status.Message}
	}
	return nil
}

// obstacle returns the reason why pods are left, or an error if waiting helps none of
// them.
func (r drainer) obstacle(left []workload.Pod) (waitsFor string, err error) {
	var first, ending string
	passes := false
	for _, p := range left {
		refused, ok := r.refused[p.Metadata.UID]
		if !ok {
			ending, passes = fmt.Sprintf("%s is ending", p), true
			if _, waits := r.waiting[p.Workload()]; waits && !p.Ending() {
				ending = fmt.Sprintf("%s serves until another pod of %s is ready", p, p.Workload())
			}
			continue
		}
		passes = passes || len(refused.budgets) < 2
		if first == "" {
			first = fmt.Sprintf("%s cannot be evicted: %s", p, refused)
		}
	}
	if first == "" {
		first = ending
	}
	if more := len(left) - 1; more > 0 {
		first += fmt.Sprintf(" (%d more left)", more)
	}
	if !passes {
		return "", errors.New(first)
	}
	return first, nil
}
