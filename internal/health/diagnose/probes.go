// SPDX-License-Identifier: Apache-2.0

package diagnose

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/muster-project/muster/internal/agent/host"
)

// Probes are the results of tests by their names. A test that has passed has a nil finding, and one that has not run has no entry.
type Probes map[string]*Finding

// Passed reports whether a probe has run and passed.
func (p Probes) Passed(name string) bool {
	f, ran := p[name]
	return ran && f == nil
}

// Regressions returns the names of the probes that passed before and fail now, sorted.
func (p Probes) Regressions(before Probes) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(p)), func(name string) bool { return p[name] == nil || !before.Passed(name) })
}

// Examination is what a host finds out about itself.
type Examination struct {
	// Probes has one entry for each installed unit, by its name, and further ones for the host as a whole.
	Probes Probes
	// Edited is set if something that muster has installed may have changed since.
	Edited bool `json:",omitempty"`
}

// About returns a finding for a fault of this package. The subject may be empty.
func About(subject, fault, says string, evidence ...string) *Finding {
	f := Faults().Found(fault, says, evidence...)
	f.Subject = subject
	f.Remedy = strings.ReplaceAll(f.Remedy, "SUBJECT", subject)
	return f
}

// Failing is the finding that an active unit does not do its job. Its evidence is the errors that the unit has just logged.
func Failing(ctx context.Context, on *host.Host, unit string, err error) *Finding {
	ctx, cancel := context.WithTimeout(ctx, linkTimeout)
	defer cancel()
	out, _ := on.Exec.Run(ctx, nil, "journalctl", "-u", unit, "--since=-2min", "-n", "200", "-o", "cat", "--no-pager") // the finding stands without it
	lines := slices.DeleteFunc(strings.Split(string(out), "\n"), func(line string) bool { return !bad.MatchString(line) })
	log := last(strings.Join(lines, "\n"), strings.TrimSuffix(unit, ".service"))
	return About(unit, "service-fails", fmt.Sprintf("%s is active, but %v", unit, err), log...)
}

// probeFaults are those that no wait of a step finds.
var probeFaults = FaultTable{
	{"quorum-lost", "etcd", "kubectl does not answer after most control planes have lost their disks",
		"`muster etcd recover HOST` rebuilds etcd from the data on this host; then run `muster replace` for each lost host. A restore would lose all writes since its backup"},
	{"quorum-down", "etcd", "kubectl does not answer while most control planes are unreachable",
		"start those machines, and the quorum returns by itself. Only if they are lost for good, run `muster etcd recover HOST` to rebuild etcd from the data on this host"},
	{"data-lost", "etcd", "kubectl does not answer, and etcd reports that its data directory is empty",
		"if the disk with /var/lib/etcd is only unmounted, mount it and run `muster apply`. Otherwise run `muster backup download`, and `muster restore` with that file, which loses all writes since the backup"},
	{"api-isolated", "balancer", "a node is NotReady, although SSH to it works and the API servers run",
		"allow TCP port 6443 from HOST to the control planes: check `nft list ruleset` and `ip route` at both ends, and any firewall between them"},
	{"node-unlisted", "host", "`kubectl get nodes` shows a node that the inventory does not have",
		"add the host to the inventory again, and then repair it or run `muster remove SUBJECT`; if its machine is gone, run `muster remove --dead SUBJECT`"},
	{"policies-ignored", "host", "pods accept connections that a NetworkPolicy does not allow",
		"run `muster addons enable network-policies` and `muster apply`, or delete the policies"},
	{"host-check", "host", "a host fails at its next boot or the next `muster apply`, or its pods fail",
		"`muster check HOST` shows the check and its remedy"},
	{"keys-lost", "host", "the control plane does not start after a restart, and `muster apply` refuses to run",
		"put the files back as `muster help backup-and-restore lost-keys` shows; then run `muster apply`"},
	{"apply-fails", "host", "`muster apply` fails or refuses to run", "correct the error above, then run `muster plan` to see whether `muster apply` would still fail"},
	{"last-run", "host", "a host has not worked since `muster apply` failed",
		"`muster undo` restores the state before that run; then correct the inventory"},
	{"drift", "host", "a file, unit or object that muster manages was changed or deleted",
		"`muster apply` restores it; to review the differences first, run `muster plan`"},
	{"conntrack-full", "host", "new connections time out under load, and the kernel logs \"table full, dropping packet\"",
		"raise net.netfilter.nf_conntrack_max under `sysctl` in the inventory, or find the program that opens so many connections"},
	{"unit-frozen", "unit", "systemd shows a service as active, but the service does nothing",
		"`systemctl kill --signal=CONT SUBJECT` on HOST lets it continue"},
	{"port-blocked", "unit", "a service is running, but connections to it time out, even from its own host",
		"remove the rule that drops the connections: `nft list ruleset` on HOST shows the firewall, and `muster ports HOST -o nftables` lists the traffic that it must accept"},
	{"service-fails", "unit", "systemd shows a service as active, but its clients get errors or no answer",
		"`systemctl reload-or-restart SUBJECT` on HOST starts it again; if that does not help, see `journalctl -u SUBJECT`"},
	{"disk-read-only", "unit", `pods stay in ContainerCreating, or a service exits with "read-only file system"`,
		"look for disk errors in `dmesg`, and make the directory writable again; `findmnt -T SUBJECT` shows its mount"},
	{"admins-denied", "API server", "kubectl answers Forbidden with the kubeconfig of `muster init`",
		"`muster apply` restores the ClusterRoleBinding muster:cluster-admins"},
	{"kubelet-untested", "kubelet", "`muster status` tests a node's container runtime and network, but not its kubelet",
		"to test the kubelet too, make room on the node for one more pod, and check that quotas and policies allow pods with the label muster/test in kube-system"},
	{"heartbeat-lost", "kubelet", "nodes are Ready now, but will become NotReady within 20 minutes",
		"`journalctl -u kubelet -g lease` on HOST shows why the kubelet cannot renew its Lease; if all nodes are affected, check the API server's arguments and " +
			"any admission webhooks for Leases"},
	{"pod-logs", "kubelet", "`kubectl logs` fails or prints nothing for the pods of one node",
		"check that /var/log/pods on that host is writable, and see `journalctl -u kubelet`"},
	{"workers-closed", "pod", "all nodes are Ready, and new pods stay Pending",
		"`kubectl describe nodes` shows the taints; remove one with `kubectl taint node NODE KEY-`, or run `kubectl uncordon NODE`. If a taint is intended, add it to the host in the inventory"},
	{"pool-stuck", "host", "a worker pool does not reach its size, or does not replace a dead member",
		"correct the cause, and the pool continues by itself; `muster help pools problems` explains each one, and `journalctl -u muster-pools` on the control planes has the details"},
	{"pools-paused", "host", "after a restore or a failover, the pools do not grow, shrink or replace members",
		"if this cluster is the one that should own the machines, run `muster scale --resume`, and then `muster apply`"},
	{"pool-strays", "host", "a pool has more machines than members, usually after a restore",
		"muster never deletes a machine that it has no record of: delete it yourself, and run `muster remove --dead NAME` if it is still a node"},
	{"addon-down", "pod", "CoreDNS or an add-on has no pod that is ready",
		"run `muster diagnose stuck` to see why its pods are not running"},
	{"route-unusable", "pod", "pods of one node do not reach pods of another",
		"remove what hides the route to the pods of SUBJECT: look for a conflicting route or rule with `ip route` and `ip rule` on HOST"},
	{"service-stale", "pod", "existing Services work, but new Services, or the new pods of a Service, get no connections",
		"if one host is affected, see `journalctl -u muster-proxier` there; if all are, see `journalctl -u kube-controller-manager` on the control planes"},
	{"dns-stale", "DNS", "the names of existing Services resolve, but the names of new Services do not",
		"CoreDNS is not receiving changes from the API server: `kubectl -n kube-system logs -l k8s-app=kube-dns` shows why"},
	{"dns-host", "DNS", "on one node, pods with `hostNetwork` cannot resolve cluster names",
		"remove the address of the DNS Service from other interfaces of the host; give NodeLocal DNSCache only its link-local address"},
	{"dns-upstream", "DNS", "external names do not resolve in pods since the hosts' name servers changed",
		"`muster apply` replaces the CoreDNS pods one at a time, so that they use the new name servers"},
}
