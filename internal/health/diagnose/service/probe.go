// SPDX-License-Identifier: Apache-2.0

package service

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"os"
	"strings"
	"sync"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/health/diagnose"
	"github.com/muster-project/muster/internal/health/fault"
	"github.com/muster-project/muster/internal/network/netprobe"
	"github.com/muster-project/muster/templates"
)

// Aims are what one node tests.
type Aims struct {
	Service string         // NAMESPACE/NAME
	DNS     netip.AddrPort // the cluster's
	Name    string         // to look up, with the final dot
	Targets []Target
	Pods    []string // UIDs of pods on this node, whose open ports are needed
	// TestPod is set to test from the network of a new pod too, and Client is the UID of a pod on
	// this node to test from instead.
	TestPod bool
	Client  string
}

// Target is an address to connect to.
type Target struct {
	Network string // tcp or udp
	At      netip.AddrPort
}

// Seen is what a node has found.
type Seen struct {
	Host    Tried
	Pod     *Tried `json:",omitempty"` // from the network of a pod; nil without one
	NoPod   *diagnose.Finding
	Proxier Proxier
	Open    map[string][]Socket `json:",omitempty"` // by UID of the pod; without pods that have no process
}

// Tried is what came of the name and of the targets, from one network.
type Tried struct {
	Addresses []netip.Addr // of the name
	NoName    bool         // the server has no such name
	Silent    string       // why there was no answer about the name
	Targets   []string     // why there is no connection, in the order of Aims; empty if there is one
}

// Proxier is what muster-proxier on a node has of a Service.
type Proxier struct {
	Finding   *diagnose.Finding `json:",omitempty"` // why it does not answer
	Other     bool              // the node has another service proxy, or none
	Frontends []Frontend        // none if it does not know the Service
}

// Frontend is one address of a Service, as muster-proxier explains it (docs/components.md).
type Frontend struct {
	Frontend      string // ADDRESS:PORT/PROTOCOL
	Service       string // the one that has it, NAMESPACE/NAME
	Kind          string
	TrafficPolicy string
	Endpoints     []struct {
		Address      string
		Used         bool
		KernelWeight *uint32 // nil if IPVS does not have it
	}
}

// atOnce is how many connections a node opens at the same time.
const atOnce = 32

// Probe tests a Service from a host. dials has the network of the host and, if there is one, that
// of a pod.
func Probe(ctx context.Context, h *host.Host, aims Aims, dials ...netprobe.Dial) Seen {
	var seen Seen
	var all sync.WaitGroup
	tried := make([]Tried, len(dials))
	for i, dial := range dials {
		all.Go(func() { tried[i] = try(ctx, dial, aims) })
	}
	all.Go(func() { seen.Proxier = proxier(ctx, h, explanations, aims.Service) })
	all.Go(func() { seen.Open = open(h, aims.Pods) })
	all.Wait()
	seen.Host = tried[0]
	if len(tried) > 1 {
		seen.Pod = &tried[1]
	}
	return seen
}

func try(ctx context.Context, dial netprobe.Dial, aims Aims) Tried {
	t := Tried{Targets: make([]string, len(aims.Targets))}
	var all sync.WaitGroup
	all.Go(func() { t.lookUp(ctx, dial, aims) })
	room := make(chan struct{}, atOnce)
	for i, target := range aims.Targets {
		all.Go(func() {
			room <- struct{}{}
			defer func() { <-room }()
			if err := netprobe.Connect(ctx, dial, target.Network, target.At); err != nil {
				t.Targets[i] = diagnose.Reason(err)
			}
		})
	}
	all.Wait()
	return t
}

func (t *Tried) lookUp(ctx context.Context, dial netprobe.Dial, aims Aims) {
	ctx, cancel := context.WithTimeout(ctx, netprobe.Timeout)
	defer cancel()
	addresses, err := netprobe.Resolve(ctx, dial, aims.DNS, aims.Name)
	var dns *net.DNSError
	switch {
	case err == nil:
		t.Addresses = addresses
	case errors.As(err, &dns) && dns.IsNotFound:
		t.NoName = true
	default:
		t.Silent = diagnose.Reason(err)
	}
}

// explanations is the page of muster-proxier that explains Services.
const explanations = "http://127.0.0.1:10249/debug/explain"

// unknownService is what the page answers about a Service that muster-proxier does not have.
const unknownService = "no Service of this proxier has that"

func proxier(ctx context.Context, h *host.Host, page, service string) Proxier {
	ctx, cancel := context.WithTimeout(ctx, netprobe.Timeout)
	defer cancel()
	if _, err := os.Stat(h.Path(templates.UnitDir + "/" + templates.ProxierService)); err != nil {
		return Proxier{Other: true}
	}
	if f := diagnose.Unit(ctx, h, templates.ProxierService); f != nil {
		return Proxier{Finding: f}
	}
	status, body, err := get(ctx, page+"?format=json&service="+url.QueryEscape(service))
	var answer struct{ Frontends []Frontend }
	switch {
	case err != nil:
		return Proxier{Finding: faults.Found(fault.ProxierSilent, "muster-proxier runs and does not answer: "+diagnose.Reason(err))}
	case status == http.StatusNotFound && strings.Contains(string(body), unknownService):
		return Proxier{}
	case status != http.StatusOK:
		return Proxier{Finding: faults.Found(fault.ProxierSilent, fmt.Sprintf("muster-proxier cannot explain the Service: %s", strings.TrimSpace(string(body))))}
	}
	if err := json.Unmarshal(body, &answer); err != nil {
		return Proxier{Finding: faults.Found(fault.ProxierSilent, fmt.Sprintf("decode what muster-proxier answers: %v", err))}
	}
	return Proxier{Frontends: answer.Frontends}
}

func get(ctx context.Context, page string) (status int, body []byte, err error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, page, nil)
	if err != nil {
		return 0, nil, err
	}
	resp, err := (&http.Client{Transport: &http.Transport{DisableKeepAlives: true}}).Do(req) // without a proxy of the environment
	if err != nil {
		return 0, nil, err
	}
	defer resp.Body.Close()
	body, err = io.ReadAll(io.LimitReader(resp.Body, 16<<20))
	return resp.StatusCode, body, err
}
