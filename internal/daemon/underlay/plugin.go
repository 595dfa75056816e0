// SPDX-License-Identifier: Apache-2.0

package underlay

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/netip"
	"slices"
	"strings"
	"time"

	"github.com/containernetworking/cni/pkg/skel"
	"github.com/containernetworking/cni/pkg/types"
	current "github.com/containernetworking/cni/pkg/types/100"
	"github.com/containernetworking/cni/pkg/version"

	"github.com/muster-project/muster/internal/daemon/vip"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/poll"
	"github.com/muster-project/muster/templates"
)

// assignTimeout is how long the plugin waits for the addresses of a pod. The kubelet tries again.
const assignTimeout = 20 * time.Second

// Plugin is the CNI plugin. It comes after one that has connected the pod to the bridge, and
// replaces the pod's addresses.
type Plugin struct {
	Config templates.Underlay
	API    kube.API
	As     kube.Credentials
}

// Run does what the runtime requests in the environment and on stdin. If that fails, it ends the
// process, as the CNI specification has it.
func (p Plugin) Run() {
	skel.PluginMainFuncs(skel.CNIFuncs{Add: p.add, Del: p.del, Check: func(*skel.CmdArgs) error { return nil }}, version.All, templates.UnderlayPlugin)
}

// request is the configuration that the runtime writes to stdin.
type request struct {
	types.NetConf
	RuntimeConfig struct {
		// Annotations are those of the pod (containerd's pkg/cri/annotations, PodAnnotations).
		Annotations annotations `json:"io.kubernetes.cri.pod-annotations"`
	}
}

func parse(stdin []byte) (request, *current.Result, error) {
	var r request
	if err := json.Unmarshal(stdin, &r); err != nil {
		return r, nil, fmt.Errorf("decode the configuration: %w", err)
	}
	if err := version.ParsePrevResult(&r.NetConf); err != nil || r.PrevResult == nil {
		return r, nil, err
	}
	result, err := current.NewResultFromResult(r.PrevResult)
	return r, result, err
}

// podArg returns an argument that the runtime passes about the pod.
func podArg(args *skel.CmdArgs, key string) string {
	for arg := range strings.SplitSeq(args.Args, ";") {
		if value, ok := strings.CutPrefix(arg, "K8S_POD_"+key+"="); ok {
			return value
		}
	}
	return ""
}

func (p Plugin) add(args *skel.CmdArgs) error {
	r, result, err := parse(args.StdinData)
	if err != nil {
		return err
	}
	if result == nil {
		return fmt.Errorf("%s is the first plugin in the CNI configuration: it has to come after one that connects the pod", templates.UnderlayPlugin)
	}
	wanted, err := wants(p.Config.Network.Namespaces, podArg(args, "NAMESPACE"), r.RuntimeConfig.Annotations)
	if err != nil {
		return err
	}
	if !wanted {
		return types.PrintResult(result, r.CNIVersion)
	}
	ctx, cancel := context.WithTimeout(context.Background(), assignTimeout)
	defer cancel()
	addresses, err := p.assigned(ctx, podArg(args, "UID"))
	if err != nil {
		return err
	}
	if err := p.uplink().Unused(ctx, addresses); err != nil {
		return err
	}
	if err := p.attach(args, result, addresses); err != nil {
		return errors.Join(err, p.uplink().Release(addresses...))
	}
	return types.PrintResult(result, r.CNIVersion)
}

// assigned waits for the addresses of a pod, one for each family.
func (p Plugin) assigned(ctx context.Context, uid string) (all []netip.Addr, err error) {
	latest := errors.New("none was assigned: run `kubectl describe` for the pod, and `journalctl -u muster-addresses` on the control planes")
	err = poll.Until(ctx, func(ctx context.Context) (bool, error) {
		assigned, err := Assigned(ctx, p.API, p.As, uid)
		if err != nil {
			if ctx.Err() == nil {
				latest = err
			}
			return false, nil
		}
		all = firsts(assigned[uid])
		return len(all) == len(families(p.Config.Network.Addresses)), nil
	})
	if errors.Is(err, context.DeadlineExceeded) {
		err = fmt.Errorf("wait %s for an address of the machines' network: %w", assignTimeout, latest)
	}
	return all, err
}

// firsts returns the first address of each family.
func firsts(all []netip.Addr) []netip.Addr {
	slices.SortFunc(all, netip.Addr.Compare)
	return slices.CompactFunc(all, func(a, b netip.Addr) bool { return familyOf(a) == familyOf(b) })
}

// attach gives the pod its addresses, and makes it reachable.
func (p Plugin) attach(args *skel.CmdArgs, result *current.Result, addresses []netip.Addr) error {
	inPod, err := enter(args.Netns, args.IfName)
	if err != nil {
		return err
	}
	defer inPod.Close()
	for _, a := range addresses {
		i := slices.IndexFunc(result.IPs, func(ip *current.IPConfig) bool { return (ip.Address.IP.To4() != nil) == a.Is4() })
		if i < 0 {
			return fmt.Errorf("replace the address of the pod by %s: it has none of that family", a)
		}
		if err := inPod.replace(result.IPs[i].Address, result.IPs[i].Gateway, a); err != nil {
			return fmt.Errorf("replace the address %s of the pod by %s: %w", result.IPs[i].Address.IP, a, err)
		}
		result.IPs[i].Address = *single(a)
		if err := p.uplink().Serve(a); err != nil {
			return err
		}
	}
	return vip.Linux{Own: p.Config.Own}.Announce(addresses)
}

// del removes the pod's link first, by which the reconciler knows that the addresses are not to be restored.
func (p Plugin) del(args *skel.CmdArgs) error {
	_, result, err := parse(args.StdinData)
	if err != nil || result == nil {
		return err // without a result the reconciler releases the addresses
	}
	var addresses []netip.Addr
	for _, ip := range result.IPs {
		if a, ok := alone(&ip.Address); ok {
			addresses = append(addresses, a)
		}
	}
	if len(addresses) == 0 {
		return nil
	}
	return errors.Join(disconnect(args.Netns, args.IfName), p.uplink().Release(addresses...))
}

func (p Plugin) uplink() Uplink { return Uplink(p.Config) }
