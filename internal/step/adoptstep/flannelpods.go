// SPDX-License-Identifier: Apache-2.0

package adoptstep

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/templates"
)

// FlannelNetwork is the name of the CNI network in flannel's manifest (Documentation/kube-flannel.yml).
const FlannelNetwork = "cbr0"

// Where the plugin host-local has a file for each address in use, and where the runtime has the results of
// all plugins (libcni, cachedInfo).
const (
	flannelLeases = "/var/lib/cni/networks/" + FlannelNetwork
	ownLeases     = templates.CNILeasesDir + "/" + templates.PodNetwork
	cniResults    = "/var/lib/cni/results"
)

// FlannelPods makes the running pods of flannel's own CNI configuration pods of muster's, which has
// the same bridge: their addresses stay in use until they end, and the reconciler repairs their links
// and host ports. The runtime does not run meanwhile, so that no pod gets an address.
type FlannelPods struct {
	Networks []netip.Prefix // of pods
	Runtime  step.Unit
}

var _ = step.Declare[FlannelPods]("flannel-pods", step.ReasonOther)

func (FlannelPods) String() string { return "running pods keep their addresses" }

func (FlannelPods) HandsOver() {}

// Touches returns the runtime, and the directories with the records.
func (p FlannelPods) Touches() []step.Touch {
	return append(p.Runtime.Touches(), step.Touch{Kind: step.TouchPath, Name: "/var/lib/cni", Whole: true}, step.Touch{Kind: step.TouchPath, Name: templates.CNILeasesDir, Whole: true})
}

// Done reports whether flannel's network has no addresses.
func (FlannelPods) Done(ctx context.Context, h *host.Host) (bool, error) {
	return step.Absent{Path: flannelLeases}.Done(ctx, h)
}

// Do starts the runtime again even if the connection to the operator ends, or the records cannot be moved.
func (p FlannelPods) Do(ctx context.Context, h *host.Host) error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 5*time.Minute)
	defer cancel()
	// muster's unit leaves the shims running, whatever that of the package does.
	for _, args := range [][]string{{"daemon-reload"}, {"stop", p.Runtime.Name}} {
		if _, err := h.Exec.Run(ctx, nil, append([]string{"systemctl"}, args...)...); err != nil {
			return err
		}
	}
	return errors.Join(p.move(h), p.Runtime.Do(ctx, h))
}

func (p FlannelPods) move(h *host.Host) error {
	leases, err := os.ReadDir(h.Path(flannelLeases))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	for _, lease := range leases {
		if err := copyRegular(h, path.Join(flannelLeases, lease.Name()), path.Join(ownLeases, lease.Name())); err != nil {
			return err
		}
	}
	results, err := filepath.Glob(h.Path(cniResults + "/" + FlannelNetwork + "-*"))
	if err != nil {
		return err
	}
	for _, file := range results {
		if err := p.convert(h, file); err != nil {
			return fmt.Errorf("convert %s: %w", file, err)
		}
	}
	return os.RemoveAll(h.Path(flannelLeases))
}

// convert replaces the result of a pod by one of muster's network. From version 0.3.0 of CNI on, results
// have all fields of 1.0.0.
func (p FlannelPods) convert(h *host.Host, file string) error {
	text, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	var cached map[string]any
	if err := json.Unmarshal(text, &cached); err != nil {
		return err
	}
	result, has := cached["result"].(map[string]any)
	if !has {
		return errors.New("it has no result")
	}
	result["cniVersion"], cached["networkName"] = "1.0.0", templates.PodNetwork
	if cached["config"], err = (templates.CNIConflist{Subnets: p.Networks}).Render(); err != nil {
		return err
	}
	if text, err = json.Marshal(cached); err != nil {
		return err
	}
	name := templates.PodNetwork + strings.TrimPrefix(filepath.Base(file), FlannelNetwork)
	if err := h.WriteFile(path.Join(cniResults, name), 0o600, "", bytes.NewReader(text)); err != nil {
		return err
	}
	return os.Remove(file)
}

// NoFlannelHostPorts deletes the rules of iptables for the host ports of pods from before FlannelPods.
// muster's network has its rules in nftables, so nothing would delete these with their pods.
type NoFlannelHostPorts struct{ Programs []string } // iptables, ip6tables

var _ = step.Declare[NoFlannelHostPorts]("flannel-host-ports", step.ReasonOther)

// hostPortChain has a rule for each pod (github.com/containernetworking/plugins, plugins/meta/portmap).
const hostPortChain = "CNI-HOSTPORT-DNAT"

func (NoFlannelHostPorts) String() string { return "no host ports of the previous pod network" }

// Touches returns the reconciler, which is restarted.
func (NoFlannelHostPorts) Touches() []step.Touch {
	return step.Unit{Name: templates.ReconcilerService}.Touches()
}

// hostPortRules returns the numbers of the rules, the last one first.
func hostPortRules(ctx context.Context, h *host.Host, program string) ([]string, error) {
	out, err := h.Exec.Run(ctx, nil, program, "-w", "-t", "nat", "-S")
	var numbers []string
	n := 0
	for line := range strings.Lines(string(out)) {
		if !strings.HasPrefix(line, "-A "+hostPortChain+" ") {
			continue
		}
		if n++; strings.Contains(line, `name: \"`+FlannelNetwork+`\"`) {
			numbers = append(numbers, strconv.Itoa(n))
		}
	}
	slices.Reverse(numbers)
	return numbers, err
}

// Done lists the rules.
func (n NoFlannelHostPorts) Done(ctx context.Context, h *host.Host) (bool, error) {
	for _, program := range n.Programs {
		if rules, err := hostPortRules(ctx, h, program); err != nil || len(rules) > 0 {
			return false, err
		}
	}
	return true, nil
}

// Do first restarts the reconciler, which is ready when it has created the rules for all pods.
func (n NoFlannelHostPorts) Do(ctx context.Context, h *host.Host) error {
	if err := h.Units.Restart(ctx, templates.ReconcilerService); err != nil {
		return err
	}
	for _, program := range n.Programs {
		rules, err := hostPortRules(ctx, h, program)
		if err != nil {
			return err
		}
		for _, number := range rules {
			if _, err := h.Exec.Run(ctx, nil, program, "-w", "-t", "nat", "-D", hostPortChain, number); err != nil {
				return err
			}
		}
	}
	return nil
}
