// SPDX-License-Identifier: Apache-2.0

package diagnose

import (
	"fmt"
	"net/netip"
	"slices"
	"strings"

	"github.com/muster-project/muster/internal/health/fault"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/step/hoststep"
)

// NotCreated is the finding that the API server fails to create an object of a kind.
func NotCreated(kind string, err error) *Finding {
	code := fault.WritesFail
	if kube.IsWebhookDown(err) {
		code = fault.WebhookDown
	}
	return found(code, "no "+kind+" can be created", err.Error())
}

// SubjectLeases is that of LeasesBlocked.
const SubjectLeases = "Leases"

// LeasesBlocked is the finding that a webhook which does not answer keeps Leases from being renewed. Without its Lease the
// controller manager does not update the endpoints of the webhook's Service, so that does not end by itself.
func LeasesBlocked(err error) *Finding {
	f := About(SubjectLeases, fault.WebhookDown, "no Lease can be renewed, so the controllers, the scheduler and the heartbeats have stopped", err.Error())
	f.Remedy = "save and delete the configuration of that webhook: `kubectl get validatingwebhookconfigurations,mutatingwebhookconfigurations` lists them. " +
		"When its pods run again, create it without Leases in its rules"
	return f
}

// Idle is the finding that the controller manager or the scheduler does not act.
func Idle(program string, err error) *Finding {
	f := found(fault.ProgramIdle, program+" does not act", err.Error())
	f.Remedy = strings.ReplaceAll(f.Remedy, "PROGRAM", program)
	return f
}

// CannotAct is Idle for a program that has reported an error, and so is more than slow. Its subject is the program.
func CannotAct(program string, err error) *Finding {
	f := Idle(program, err)
	f.Subject = program
	return f
}

// TestDenied is the finding that a policy keeps muster from testing a program.
func TestDenied(program string, err error) *Finding {
	return found(fault.WorkUntested, program+" is not tested, because the API server denied the test object", err.Error())
}

// Stray is the finding that pods have addresses of another subnet, or nil without any.
func Stray(pods []hoststep.StrayPod) *Finding {
	if len(pods) == 0 {
		return nil
	}
	f := found(fault.PodsStray, "pods have addresses outside the subnet of their node")
	for _, p := range pods {
		f.Evidence = append(f.Evidence, p.String())
	}
	return f
}

// OutsideNetwork is the finding that a pod's address is in none of the networks of pods, or nil.
func OutsideNetwork(address netip.Addr, networks []netip.Prefix) *Finding {
	if slices.ContainsFunc(networks, func(p netip.Prefix) bool { return p.Contains(address) }) {
		return nil
	}
	f := found(fault.CNIBroken, fmt.Sprintf("a pod got the address %s, which is outside network.pods %s", address, networks))
	f.Remedy = "give your network that range, and delete the pods with other addresses; `muster help network` has the settings of Calico and Cilium"
	return f
}
