// SPDX-License-Identifier: Apache-2.0

package diagnose

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"slices"
	"time"

	"github.com/muster-project/muster/internal/daemon/balancer"
	"github.com/muster-project/muster/internal/daemon/etcd"
	"github.com/muster-project/muster/internal/health/fault"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/templates"
)

// connection returns the links to an API server that accepts a connection. A program
// that uses the local API address depends on the balancer, and on the host's own API
// server only if no other one is ready.
func (h prober) connection(as kube.Credentials) []link {
	own := []link{h.unit(templates.EtcdService), h.unit(templates.APIServerService)}
	if authority(as) == templates.LocalAPIAddress().String() {
		own = []link{h.unit(templates.BalancerService), h.servesAny(own)}
	}
	return append(own, h.socket(as), h.tls(as))
}

// balancerSilence is the age of a status file whose balancer does not work; see
// balancer.Status.
const balancerSilence = time.Minute

// servesAny checks whether the balancer has an API server that is ready. If not, a
// broken link of the host's own API server is a better explanation.
func (h prober) servesAny(own []link) link {
	return func(ctx context.Context) *Finding {
		data, err := os.ReadFile(h.Path(templates.BalancerStatusPath))
		var status balancer.Status
		if err == nil {
			err = json.Unmarshal(data, &status)
		}
		if err != nil {
			var file *fs.PathError
			if errors.As(err, &file) {
				err = file.Err
			}
			return found(fault.BalancerSilent, fmt.Sprintf("muster-balancer runs, but %s cannot be read: %v", templates.BalancerStatusPath, err),
				h.log(ctx, templates.BalancerService)...)
		}
		if age := h.Now().Sub(status.Written); age > balancerSilence {
			return found(fault.BalancerSilent, fmt.Sprintf("muster-balancer runs, but has not updated its status for %s", age.Round(time.Second)),
				h.log(ctx, templates.BalancerService)...)
		}
		if slices.ContainsFunc(status.Servers, func(s balancer.ServerStatus) bool { return s.State == balancer.Ready }) {
			return nil
		}
		if f := first(ctx, own); f != nil {
			return f
		}
		return noneReady(status.Servers)
	}
}

func noneReady(servers []balancer.ServerStatus) *Finding {
	var lines []string
	for _, s := range servers {
		line := fmt.Sprintf("%s is %s", s.Address, s.State)
		if s.Reason != "" {
			line += ": " + s.Reason
		}
		lines = append(lines, line)
	}
	return found(fault.APINoneReady, "muster-balancer has no API server that is ready", lines...)
}

// CutOff is the finding that a node does not reach an API server that others reach.
func CutOff(server string, address netip.AddrPort, reason string) *Finding {
	return found(fault.APICutOff, fmt.Sprintf("this host does not reach the API server of %s at %s, although other hosts do: %s", server, address, reason))
}

// NotServing is the finding that no node has a host's API server as ready.
func NotServing(reason string) *Finding {
	return found(fault.APIChecks, "the API server of this host is not ready: "+reason)
}

// Member returns what is wrong with a host's member of etcd, or nil.
func Member(m etcd.Member) *Finding {
	if m.Healthy {
		return nil
	}
	return found(fault.EtcdMember, "the etcd member on this host "+m.Problem)
}

// Database is the finding that a member of etcd has an alarm or is nearly full, or nil.
func Database(m etcd.Member) *Finding {
	switch warning := m.Warning(); {
	case warning == "":
		return nil
	case slices.ContainsFunc(m.Alarms, func(alarm string) bool { return alarm != etcd.NoSpace }):
		return found(fault.EtcdMember, "the etcd member on this host "+warning)
	default:
		return found(fault.EtcdFull, "the etcd member on this host "+warning)
	}
}

// NoMember is the finding that a host that should have a member of etcd has none.
func NoMember() *Finding {
	return found(fault.EtcdMember, "etcd has no member on this host")
}
