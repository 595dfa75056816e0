// SPDX-License-Identifier: Apache-2.0

package hoststep

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/poll"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/templates"
)

// StrayPod is a running pod whose address is in the network of pods and outside the subnet of its node, so
// that no packet reaches it. A Node that is deleted and registers again gets another subnet.
type StrayPod struct {
	Name    string // NAMESPACE/NAME
	Address netip.Addr
	sandbox string
}

func (p StrayPod) String() string { return fmt.Sprintf("%s (%s)", p.Name, p.Address) }

// StrayPods returns those of a host; none without flannel.
func StrayPods(h *host.Host) ([]StrayPod, error) {
	env, err := os.ReadFile(h.Path(templates.FlannelSubnetEnv))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	results, err := filepath.Glob(h.Path(templates.CNIResultsDir) + "/*")
	var all []StrayPod
	for _, path := range results {
		var cached struct { // cachedInfo of libcni
			ContainerID, NetNS string
			CNIArgs            [][2]string
			Result             struct {
				IPs []struct{ Address netip.Prefix }
			}
		}
		if text, err := os.ReadFile(path); err != nil || json.Unmarshal(text, &cached) != nil {
			continue // the pod is starting or ending
		}
		if runs, _ := step.Exists(h, cached.NetNS); !runs || cached.NetNS == "" { // the files survive a reboot
			continue
		}
		args := map[string]string{}
		for _, arg := range cached.CNIArgs {
			args[arg[0]] = arg[1]
		}
		for _, ip := range cached.Result.IPs {
			if a := ip.Address.Addr(); args["K8S_POD_NAME"] != "" && inFlannel(env, "_NETWORK", a) && !inFlannel(env, "_SUBNET", a) {
				all = append(all, StrayPod{args["K8S_POD_NAMESPACE"] + "/" + args["K8S_POD_NAME"], a, cached.ContainerID})
				break
			}
		}
	}
	return all, err
}

// inFlannel reports whether an address is in a CIDR of subnet.env whose variable has a suffix.
func inFlannel(env []byte, suffix string, a netip.Addr) bool {
	return slices.ContainsFunc(strings.Fields(string(env)), func(line string) bool {
		_, value, _ := strings.Cut(line, suffix+"=")
		cidr, err := netip.ParsePrefix(value)
		return err == nil && cidr.Contains(a)
	})
}

// NoStrayPods gives each StrayPod a new address. It ends the process of the sandbox, after which the kubelet
// stops the containers within their grace period, and starts them in a new one with the same volumes.
type NoStrayPods struct{ Timeout time.Duration }

var _ = step.Declare[NoStrayPods]("no-stray-pods", step.Stays)

func (NoStrayPods) String() string        { return "pods have addresses of the node's subnet" }
func (NoStrayPods) Touches() []step.Touch { return nil }

// Done reports whether there are none.
func (NoStrayPods) Done(_ context.Context, h *host.Host) (bool, error) {
	pods, err := StrayPods(h)
	return err == nil && len(pods) == 0, err
}

// Do waits until their former networks are removed.
func (n NoStrayPods) Do(ctx context.Context, h *host.Host) error {
	pods, err := StrayPods(h)
	if err != nil {
		return err
	}
	errs := []error{fmt.Errorf("not all of %s have a new address after %s: delete these pods", pods, n.Timeout)}
	for _, p := range pods {
		_, err := h.Exec.Run(ctx, nil, step.Ctr, "--namespace", "k8s.io", "tasks", "kill", "--signal", "KILL", p.sandbox)
		errs = append(errs, err) // it may have ended before
	}
	ctx, cancel := context.WithTimeoutCause(ctx, n.Timeout, errors.Join(errs...))
	defer cancel()
	return poll.Until(ctx, func(ctx context.Context) (bool, error) { return n.Done(ctx, h) })
}
