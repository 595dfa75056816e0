// SPDX-License-Identifier: Apache-2.0

// Package diagnose finds the first broken link between a unit on a host and a
// name that a pod can look up: unit, balancer, socket, TLS, etcd, API server, kubelet,
// CRI, CNI, pod, DNS. Each link has its own check and evidence. The remedies are in
// one table, from which docs/troubleshooting.md is generated.
package diagnose

import (
	"slices"
	"strings"
)

// Finding is one broken link.
type Finding struct {
	Fault    string   `json:"fault"` // its name in Faults
	Link     string   `json:"link"`
	Says     string   `json:"says"` // one sentence with the host's own particulars
	Evidence []string `json:"evidence,omitempty"`
	Remedy   string   `json:"remedy"`
	// Subject is the unit, check, directory or other host that the finding is about. It may be empty.
	Subject string `json:"subject,omitempty"`
	// Severity and CausedBy are set in the status of a cluster.
	Severity Severity `json:"severity,omitempty"`
	CausedBy *Cause   `json:"causedBy,omitempty"`
}

// Severity is what a finding means for the health of a cluster.
type Severity string

// Severities of findings. Only an error makes a cluster unhealthy.
const (
	Error   Severity = "error"
	Warning Severity = "warning" // it will cause an error later
	Info    Severity = "info"
)

// Cause identifies the finding of which another one is a symptom.
type Cause struct {
	Host    string `json:"host"`
	Fault   string `json:"fault"`
	Subject string `json:"subject,omitempty"`
}

// Lines returns the finding as evidence of a step that failed.
func (f Finding) Lines() []string {
	return append([]string{FirstBroken + f.Link + ": " + f.Says}, f.Evidence...)
}

// FirstBroken is the beginning of a finding's first line.
const FirstBroken = "first broken link: "

// Parse is the inverse of Lines, as far as possible.
func Parse(lines []string, remedy string) *Finding {
	if len(lines) == 0 {
		return nil
	}
	link, says, _ := strings.Cut(strings.TrimPrefix(lines[0], FirstBroken), ": ")
	return &Finding{Fault: "wait", Link: link, Says: says, Evidence: lines[1:], Remedy: remedy}
}

// Fault is a kind of finding: a row of docs/troubleshooting.md.
type Fault struct {
	Name string
	Link string
	// Symptom is what an administrator notices before using muster.
	Symptom string
	// Remedy is what to do, on the host that the finding names.
	Remedy string
}

// FaultTable lists faults in the order of the links.
type FaultTable []Fault

// Table returns the faults of rows, which have the fields of Fault in their order.
func Table(rows [][4]string) FaultTable {
	var t FaultTable
	for _, r := range rows {
		t = append(t, Fault{Name: r[0], Link: r[1], Symptom: r[2], Remedy: r[3]})
	}
	return t
}

// Found returns a finding for a fault of the table.
func (t FaultTable) Found(name, says string, evidence ...string) *Finding {
	i := slices.IndexFunc(t, func(f Fault) bool { return f.Name == name })
	f := t[i]
	return &Finding{Fault: name, Link: f.Link, Says: says, Evidence: evidence, Remedy: f.Remedy}
}

func found(name, says string, evidence ...string) *Finding {
	return faults.Found(name, says, evidence...)
}

// Faults returns the table of this package.
func Faults() FaultTable { return slices.Concat(faults, probeFaults) }

var faults = FaultTable{
	{"host-unreachable", "host", "a node is NotReady and its pods are being replaced",
		"check that the host is up and accepts your SSH login; `muster check` has more"},
	{"node-lost", "host", "pods of a node stay in Terminating, and those with volumes do not start elsewhere",
		"start the machine; or, if it is off and stays off for longer, `muster maintenance HOST on --dead` moves its pods and their volumes"},
	{"node-out-of-service", "host", "no pod starts on a node, whether its machine runs or not",
		"start the machine, then `muster maintenance HOST off` returns it to the cluster"},
	{"hosts-apart", "host", "some nodes are NotReady or have no connections to others, and SSH to them works",
		"`muster ports` lists what firewalls between the hosts have to let through; `ip route get ADDRESS` on one host shows its route to the other"},
	{"not-installed", "host", "a host of the inventory runs nothing of the cluster",
		"`muster init` installs a cluster, and `muster join HOST` a worker; if the host has lost its disk, run `muster replace HOST`, " +
			"or `muster restore` with a backup if no control plane is left"},
	{"other-mark", "host", "`muster plan` refuses a host",
		"check that this is the right inventory file; /etc/muster/cluster on the machine has its cluster, name and format"},
	{"other-release", "host", "`muster status` does not test the pods of a host",
		"run `muster apply`, or use the muster and the bundle that installed the host"},
	{"other-version", "host", "`kubectl get nodes` shows several versions, or an upgrade stops at a host whose services run",
		"`muster apply` completes an upgrade that was interrupted, and `muster rollback` undoes it; if they stop here, remove what starts another program " +
			"from the unit on that host: `systemctl cat kubelet kube-apiserver` shows overrides"},
	{"version-skew", "host", "pods of one node fail, or their fields are ignored, after an upgrade or a rollback that has left out a host",
		"set `kubernetes:` in the inventory file to the version of the newest API server, and run `muster apply`"},
	{"slow", "host", "a step times out, and everything works afterwards",
		"the host was slow or started late: run the same command again, which continues from here"},
	{"not-met", "host", "a step times out, and muster finds no cause",
		"read the lines above, and `muster status`; correct the cause, then run the same command again"},
	{"unit-down", "unit", "a part of the cluster does not run after a reboot, an update or a manual change",
		"read the lines above, correct the cause, then run `muster apply`; `journalctl -u UNIT` has more"},
	{"disk-full", "unit", "pods stay in ContainerCreating or are evicted; units restart again and again",
		"free space on that disk; `df -h` and `du -xsh /var/*` show what uses it. The node accepts pods again five minutes later, or after `systemctl restart kubelet`"},
	{"balancer-silent", "balancer", "a node becomes NotReady although all API servers run",
		"`systemctl restart muster-balancer` (open connections stay); `journalctl -u muster-balancer` has more"},
	{"api-none-ready", "balancer", "kubelet, flanneld and muster-proxier report errors for https://127.0.0.1:7443",
		"`muster status` shows the control planes that do not serve: repair one of them; if all serve, allow TCP port 6443 from this host to them in every firewall"},
	{"api-cut-off", "balancer", "nothing yet; when the other control planes are down, the node becomes NotReady",
		"allow TCP port 6443 from this host to that control plane in every firewall between them"},
	{"api-socket", "socket", "kubectl or a kubelet reports \"connection refused\" or \"i/o timeout\"",
		"if it is refused, run `systemctl status kube-apiserver` there; if nothing answers, allow TCP to that port in every firewall between the two hosts"},
	{"api-tls", "TLS", "clients report \"x509: ...\" although the API server runs",
		"compare the clocks of the hosts (`timedatectl`); if they agree, run `muster apply`, which renews certificates"},
	{"renewal", "TLS", "nothing yet; when the certificates have expired, the cluster's programs refuse each other's connections",
		"allow TCP port 7445 from this host to the control planes in every firewall, if it is not answered; `muster apply HOST` renews the certificates now, and " +
			"`systemctl start muster-renew` on the host tries it again"},
	{"certificates-end", "TLS", "nothing yet; when they have expired, the cluster's programs refuse each other's connections",
		"run `muster apply HOST`, which renews them and sets up their renewal; `journalctl -u muster-renew` on the host shows why it did not work. Kubelets renew " +
			"theirs, see `journalctl -u kubelet`. A CA is replaced by `muster certs rotate-ca`"},
	{"etcd-member", "etcd", "nothing yet; when more members are lost, the API server stops answering",
		"`muster apply HOST` starts the member, and replaces its data if they are lost or damaged; `journalctl -u etcd` has more"},
	{"etcd-full", "etcd", "writes fail with \"database space exceeded\", or soon will",
		"run `muster etcd defrag`; if that frees too little, delete objects and run it again, or raise `etcd.quota` in the inventory and run `muster apply`"},
	{"backup-fails", "etcd", "nothing yet; when the control plane is lost, there is no recent backup to restore",
		"correct what is named above, then `systemctl start muster-backup` on that host tries again; `journalctl -u muster-backup` has more"},
	{"api-checks", "API server", "the API server answers some requests and not others",
		"correct what the failing checks name; for etcd see `journalctl -u etcd`"},
	{"writes-fail", "API server", "`kubectl get` works, and `kubectl apply` fails",
		"correct what the message names; `muster etcd members` shows alarms, and `journalctl -u kube-apiserver` has more"},
	{"webhook-down", "API server", "Deployments get no new pods, and their Events have `failed calling webhook`",
		"start the server of that webhook, or delete its configuration: `kubectl get validatingwebhookconfigurations,mutatingwebhookconfigurations` lists them"},
	{"program-idle", "API server", "Deployments get no new pods, or these stay Pending without an Event",
		"run `systemctl restart PROGRAM` on the control planes; `journalctl -u PROGRAM` has the reason"},
	{"work-untested", "API server", "`muster status` does not test the scheduler or the controllers",
		"exempt objects with the label muster/test in kube-system from that policy"},
	{"object-not-ready", "API server", "`kubectl top` reports that the Metrics API is not available, or requests for another API group fail",
		"correct what the message names: the API server forwards such requests to pods in kube-system; `kubectl get pods -n kube-system` shows whether they run"},
	{"object-refused", "API server", "Issuers and Certificates cannot be created: `failed calling webhook`",
		"`kubectl get pods -n cert-manager` shows whether the webhook runs, and cainjector, which copies its CA; control planes have to reach its port 10250, also if there are NetworkPolicies"},
	{"kubelet-proxy", "kubelet", "a node never appears in `kubectl get nodes`, and no log has an error",
		"remove the proxy from DefaultEnvironment= in /etc/systemd/system.conf and of the kubelet's drop-ins, " +
			"or name the cluster's addresses in NO_PROXY; then `systemctl daemon-reexec && systemctl restart kubelet`"},
	{"node-absent", "kubelet", "a host of the inventory does not appear in `kubectl get nodes`",
		"`muster apply HOST` lets it join again"},
	{"kubelet-silent", "kubelet", "a node does not appear in `kubectl get nodes`, or stays NotReady",
		"correct what the kubelet reports above; then run the same command again"},
	{"kubelet-unreached", "kubelet", "`kubectl logs`, `exec` and `port-forward` fail for the pods of a node that is Ready",
		"let the control planes connect to its port 10250: `muster check` shows blocked ports, `muster apply` restores muster's firewall rules, " +
			"and `firewall-cmd --reload` those that were removed only at runtime. For an error of TLS, see `journalctl -u kubelet`"},
	{"cri-silent", "CRI", "`kubectl` shows pods as Running, but none starts, ends or can be entered",
		"`systemctl restart containerd` (containers continue); if it still does not answer, see `journalctl -u containerd`"},
	{"cni-missing", "CNI", "a node stays NotReady with \"cni plugin not initialized\"",
		"with `cni: custom`, install your network, or see why its pods do not run: `kubectl get pods -A -o wide`. With flannel, `systemctl restart flanneld` writes the configuration; if it does not, see `journalctl -u flanneld`"},
	{"cni-broken", "CNI", "a node is Ready, but its new pods stay in ContainerCreating",
		"containerd takes the first file of its conf_dir (`grep conf_dir /etc/containerd/config.toml`): move away what " +
			"another network left there, and a link cni0 that is not this cluster's (`ip link delete cni0`), then `systemctl restart flanneld`"},
	{"network-changed", "CNI", "pods lose their network, sometimes or permanently",
		"another program changes what the pods' network needs: correct what is named above; `journalctl -u muster-reconciler` has more"},
	{"pod-sandbox", "pod", "a node is Ready, but its new pods stay in ContainerCreating",
		"correct what containerd reports above; `journalctl -u containerd` has more"},
	{"node-pressure", "pod", "new pods stay Pending, or are evicted from a node",
		"free the resource that the node lacks; it accepts pods again some minutes later"},
	{"node-cordoned", "pod", "new pods stay Pending or go to other nodes",
		"when the work on it is over, `muster maintenance HOST off` if muster has moved its pods, and otherwise `kubectl uncordon HOST`"},
	{"node-uninitialized", "pod", "with `cloudProvider: external`, new pods stay Pending or go to other nodes",
		"install the cloud controller manager and read its log; if it does not find the machine, write `kubelet: {providerID: ...}` for the host"},
	{"pods-untested", "pod", "with Calico, Cilium or another network of your own, muster does not test the pods of a host: the node is full, a policy restricts kube-system, or the command creates no pod",
		"use the network's own test, such as `cilium connectivity test`, or `muster sample`"},
	{"pod-waiting", "pod", "a pod stays Pending, ContainerCreating or ImagePullBackOff",
		"correct what the pod's conditions name; `kubectl describe pod` has more"},
	{"workload-not-ready", "pod", "an upgrade or `muster rolling` stops after a node, as pods are not ready or were not created again",
		"`kubectl describe` shows why a pod is not ready, and `kubectl get events -A --field-selector reason=FailedCreate` why one is not created; " +
			"correct that before you continue, as the next run does not wait for this workload, and ends its other pods"},
	{"pod-crashing", "pod", "a pod is in CrashLoopBackOff",
		"correct what the pod's own log names"},
	{"pods-stray", "pod", "after `kubectl delete node`, pods of that node run, and neither send nor receive packets",
		"`muster apply HOST` restarts them with new addresses"},
	{"pods-apart", "pod", "pods of one node do not reach pods of another; some requests to a Service time out",
		"on one subnet, the network may drop packets with pods' addresses, as EC2 and OpenStack do: set `network: {encapsulation: always}` and run " +
			"`muster apply`; between subnets, allow UDP port 8472 (VXLAN), and between all hosts 51820 and 51821 with `backend: wireguard`. `ip route` has a route to each host's pods: `systemctl restart flanneld` sets it again"},
	{"pods-mtu", "pod", "small answers arrive and large ones hang: TLS, uploads, `kubectl logs`",
		"`muster test connectivity` measures the largest packet that arrives. Remove a firewall rule that drops larger ones, or set the MTU of the hosts' links to what " +
			"their network carries and run `systemctl restart flanneld`. If the backend of the pod network was changed, `muster rolling --reboot` replaces the pods with the former MTU"},
	{"pod-api", "pod", "controllers and operators in pods report \"dial tcp 10.96.0.1:443: i/o timeout\"",
		"see `journalctl -u muster-proxier` and `journalctl -u muster-balancer` on that host; a firewall may drop what pods send"},
	{"pod-dns", "DNS", "programs in pods report \"no such host\" or \"i/o timeout\" for names of the cluster, always or sometimes",
		"see the findings about CoreDNS and about pods of other nodes; if there are none, see `journalctl -u muster-proxier` on that host"},
	{"dns-loop", "DNS", "CoreDNS is in CrashLoopBackOff, or no outside name resolves",
		"the hosts' resolv.conf names a server on the host itself, so that CoreDNS queries itself: write the network's " +
			"real name servers there, then run `muster apply`"},
	{"dns-pod", "DNS", "names resolve on some nodes and not on others",
		"CoreDNS runs, but its pod cannot be reached from here: see the findings about pods of other nodes, and `ip route`"},
	{"dns-service", "DNS", "no name resolves in pods, although CoreDNS runs",
		"CoreDNS answers at its own address and not at its Service's: see `journalctl -u muster-proxier` on that host"},
}
