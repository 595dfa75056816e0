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
		"check that the host is up and accepts your SSH login; `muster check` shows the details"},
	{"node-lost", "host", "a node's pods stay in Terminating, and pods with volumes do not start on other nodes",
		"start the machine. If it is powered off and will stay off, run `muster maintenance HOST on --dead` to move its pods and their volumes to other nodes"},
	{"node-out-of-service", "host", "no pod starts on a node, whether its machine runs or not",
		"start the machine, then run `muster maintenance HOST off` to return it to the cluster"},
	{"hosts-apart", "host", "some nodes are NotReady or cannot connect to other nodes, although SSH to them works",
		"check the firewalls and routes between the hosts: `muster ports` lists the ports that must be open, and `ip route get ADDRESS` on one host shows its route to the other"},
	{"not-installed", "host", "a host is in the inventory, but runs none of the cluster's services",
		"run `muster init` to install a new cluster, or `muster join HOST` to add a worker. If the host has lost its disk, run `muster replace HOST`. If no control " +
			"plane is left, run `muster restore` with a backup"},
	{"other-mark", "host", "`muster plan` refuses a host",
		"check that this is the right inventory file; /etc/muster/cluster on the machine records the cluster and the host name that it was installed with"},
	{"other-release", "host", "`muster status` starts no test pod on a host",
		"run `muster apply`, or use the muster version and the bundle that installed the host"},
	{"other-version", "host", "`kubectl get nodes` shows several versions, or an upgrade stops at a host although its services are running",
		"`muster apply` completes an interrupted upgrade, and `muster rollback` undoes it. If they stop at this host, a systemd override may start a different binary: " +
			"find it with `systemctl cat kubelet kube-apiserver` on the host, and remove it"},
	{"version-skew", "host", "after an upgrade or a rollback that skipped a host, pods on that node fail, or some of their fields are ignored",
		"set `kubernetes:` in the inventory file to the version of the newest API server, and run `muster apply`"},
	{"slow", "host", "a step times out, and everything works afterwards",
		"the host was slow or started late: run the same command again to resume"},
	{"not-met", "host", "a step times out, and muster finds no cause",
		"look for the cause in the lines above and in `muster status`; correct it, then run the same command again"},
	{"unit-down", "unit", "one of the cluster's services is not running after a reboot, an update or a manual change",
		"correct the cause that the log lines above show, then run `muster apply`; `journalctl -u UNIT` shows the full log"},
	{"disk-full", "unit", "pods stay in ContainerCreating or are evicted, and services keep restarting",
		"free space on that disk; `df -h` and `du -xsh /var/*` show what uses it. The node accepts pods again five minutes later, or after `systemctl restart kubelet`"},
	{"balancer-silent", "balancer", "a node becomes NotReady although all API servers run",
		"run `systemctl restart muster-balancer`, which keeps open connections; `journalctl -u muster-balancer` shows its log"},
	{"api-none-ready", "balancer", "kubelet, flanneld and muster-proxier report errors for https://127.0.0.1:7443",
		"run `muster status` to see which API servers are down, and repair one of them. If they all work, allow TCP port 6443 from this host to the control planes in every firewall"},
	{"api-cut-off", "balancer", "nothing yet, but the node will become NotReady if the other control planes go down",
		"allow TCP port 6443 from this host to that control plane in every firewall between them"},
	{"api-socket", "socket", "kubectl or a kubelet reports \"connection refused\" or \"i/o timeout\"",
		"if the connection is refused, run `systemctl status kube-apiserver` on that control plane; if it times out, allow TCP to that port in every firewall between the two hosts"},
	{"api-tls", "TLS", "clients report \"x509: ...\" although the API server runs",
		"compare the clocks of the hosts (`timedatectl`); if they agree, run `muster apply`, which renews certificates"},
	{"renewal", "TLS", "nothing yet, but the cluster's services will reject each other's connections once the certificates expire",
		"if port 7445 does not answer, allow TCP to it from this host to the control planes in every firewall. Run `muster apply HOST` to renew the certificates now, or " +
			"`systemctl start muster-renew` on the host to retry the automatic renewal"},
	{"certificates-end", "TLS", "nothing yet, but the cluster's services will reject each other's connections once the certificates expire",
		"run `muster apply HOST`, which renews the certificates and sets up automatic renewal; `journalctl -u muster-renew` on the host shows why the renewal failed. " +
			"For the kubelet, which renews its own certificates, see `journalctl -u kubelet`. To replace an expiring CA, run `muster certs rotate-ca`"},
	{"etcd-member", "etcd", "nothing yet, but the API stops answering if more members fail and etcd loses its quorum",
		"`muster apply HOST` starts the member, and replaces its data if the data is lost or damaged; `journalctl -u etcd` shows the member's log"},
	{"etcd-full", "etcd", "writes fail with \"database space exceeded\", or soon will",
		"run `muster etcd defrag`; if that frees too little, delete objects and run it again, or raise `etcd.quota` in the inventory and run `muster apply`"},
	{"backup-fails", "etcd", "nothing yet, but you will have no recent backup to restore if the control plane is lost",
		"correct the error above, then run `systemctl start muster-backup` on that host to retry; `journalctl -u muster-backup` shows the full log"},
	{"api-checks", "API server", "the API server answers some requests and not others",
		"repair the component whose readiness check fails; if it is etcd, see `journalctl -u etcd`"},
	{"writes-fail", "API server", "`kubectl get` works, and `kubectl apply` fails",
		"correct the error above; `muster etcd members` shows etcd's alarms, and `journalctl -u kube-apiserver` shows the API server's log"},
	{"webhook-down", "API server", "Deployments get no new pods, and their Events report `failed calling webhook`",
		"start the server of that webhook, or delete its configuration: `kubectl get validatingwebhookconfigurations,mutatingwebhookconfigurations` lists them"},
	{"program-idle", "API server", "Deployments get no new pods, or new pods stay Pending without an Event",
		"run `systemctl restart PROGRAM` on the control planes; `journalctl -u PROGRAM` shows why it stopped working"},
	{"work-untested", "API server", "`muster status` does not test the scheduler or the controllers",
		"change the admission policy that denied the request, so that it allows objects with the label muster/test in kube-system"},
	{"object-not-ready", "API server", "`kubectl top` reports that the Metrics API is not available, or requests for another API group fail",
		"repair the pods that serve this API, to which the API server forwards the requests; `kubectl get pods -n kube-system` shows whether they are running"},
	{"object-refused", "API server", "Issuers and Certificates cannot be created: `failed calling webhook`",
		"check with `kubectl get pods -n cert-manager` that the webhook and cainjector are running. The control planes must be able to reach port 10250 of the webhook's " +
			"pod, so allow that in any NetworkPolicy"},
	{"kubelet-proxy", "kubelet", "a node never appears in `kubectl get nodes`, and no log has an error",
		"remove the proxy from DefaultEnvironment= in /etc/systemd/system.conf and from the kubelet's drop-ins, or add the cluster's addresses to NO_PROXY; then run " +
			"`systemctl daemon-reexec && systemctl restart kubelet`"},
	{"node-absent", "kubelet", "a host of the inventory does not appear in `kubectl get nodes`",
		"`muster apply HOST` registers the node again"},
	{"kubelet-silent", "kubelet", "a node does not appear in `kubectl get nodes`, or stays NotReady",
		"correct the error in the kubelet's log above, then run the same command again"},
	{"kubelet-unreached", "kubelet", "`kubectl logs`, `exec` and `port-forward` fail for the pods of a node that is Ready",
		"let the control planes connect to its port 10250. `muster check` shows blocked ports, and `muster apply` restores muster's firewall rules. If the rules were " +
			"removed only from firewalld's runtime configuration, run `firewall-cmd --reload`. For a TLS error, see `journalctl -u kubelet`"},
	{"cri-silent", "CRI", "`kubectl` shows a node's pods as Running, but no pod starts or stops there, and `kubectl exec` fails",
		"run `systemctl restart containerd`, which leaves the containers running; if containerd still does not answer, see `journalctl -u containerd`"},
	{"cni-missing", "CNI", "a node stays NotReady with \"cni plugin not initialized\"",
		"with `cni: custom`, install your pod network, or check its pods with `kubectl get pods -A -o wide`. With flannel, run `systemctl restart flanneld` to write the " +
			"CNI configuration again; if that fails, see `journalctl -u flanneld`"},
	{"cni-broken", "CNI", "a node is Ready, but its new pods stay in ContainerCreating",
		"containerd uses the first file in its CNI directory (`grep conf_dir /etc/containerd/config.toml`), so move other pod networks' files out of it. If another " +
			"cluster left a cni0 bridge, run `ip link delete cni0`. Then run `systemctl restart flanneld`"},
	{"network-changed", "CNI", "pods lose their network, sometimes or permanently",
		"another program is changing network settings that pods need: correct the error above; `journalctl -u muster-reconciler` shows what muster tried to repair"},
	{"pod-sandbox", "pod", "a node is Ready, but its new pods stay in ContainerCreating",
		"correct containerd's error above; `journalctl -u containerd` shows the full log"},
	{"node-pressure", "pod", "new pods stay Pending, or are evicted from a node",
		"free the memory, disk space or process IDs that the node lacks; the node accepts pods again a few minutes later"},
	{"node-cordoned", "pod", "new pods stay Pending or go to other nodes",
		"when the node is ready for pods again, run `muster maintenance HOST off` if muster drained it, and otherwise `kubectl uncordon HOST`"},
	{"node-uninitialized", "pod", "with `cloudProvider: external`, new pods stay Pending or go to other nodes",
		"install the cloud controller manager and read its log; if it cannot find the machine, set `kubelet: {providerID: ...}` for the host in the inventory"},
	{"pods-untested", "pod", "with Calico, Cilium or another custom pod network, muster skips a host's pod test. This happens if the node is full, a policy restricts kube-system, or the " +
		"muster command creates no test pods",
		"use the network's own test, such as `cilium connectivity test`, or `muster sample`"},
	{"pod-waiting", "pod", "a pod stays Pending, ContainerCreating or ImagePullBackOff",
		"correct the cause above, which comes from the pod's status; `kubectl describe pod` shows the details"},
	{"workload-not-ready", "pod", "an upgrade or `muster rolling` stops after a node, because evicted pods are not ready or were not recreated",
		"`kubectl describe` shows why a pod is not ready, and `kubectl get events -A --field-selector reason=FailedCreate` shows why a pod was not created. Correct the " +
			"cause before you continue: the next run does not wait for this workload, and evicts its remaining pods"},
	{"pod-crashing", "pod", "a pod is in CrashLoopBackOff",
		"correct the error that the pod's log shows"},
	{"pods-stray", "pod", "after `kubectl delete node`, that node's pods keep running, but can neither send nor receive packets",
		"`muster apply HOST` restarts these pods with new addresses"},
	{"pods-apart", "pod", "pods of one node do not reach pods of another; some requests to a Service time out",
		"if the hosts share a subnet, the network may drop packets with pod addresses, as EC2 and OpenStack do: set `network: {encapsulation: always}` and run `muster " +
			"apply`. Between subnets, allow UDP port 8472 (VXLAN). With `backend: wireguard`, allow UDP ports 51820 and 51821 between all hosts. If `ip route` lacks the " +
			"route to the other host's pods, run `systemctl restart flanneld`"},
	{"pods-mtu", "pod", "small responses arrive, but large transfers hang, such as TLS handshakes, uploads and `kubectl logs`",
		"`muster test connectivity` measures the largest packet that arrives. Remove any firewall rule that drops larger packets, or lower the MTU of the hosts' " +
			"interfaces to that size and run `systemctl restart flanneld`. If you changed network.backend, run `muster rolling --reboot` to replace the pods that still have the old MTU"},
	{"pod-api", "pod", "controllers and operators in pods report \"dial tcp 10.96.0.1:443: i/o timeout\"",
		"see `journalctl -u muster-proxier` and `journalctl -u muster-balancer` on that host, and check whether a firewall drops traffic from pods"},
	{"pod-dns", "DNS", "programs in pods report \"no such host\" or \"i/o timeout\" for names of the cluster, always or sometimes",
		"first correct any findings about CoreDNS or about traffic between nodes; if there are none, see `journalctl -u muster-proxier` on that host"},
	{"dns-loop", "DNS", "CoreDNS is in CrashLoopBackOff, or external names do not resolve",
		"the host's resolv.conf points to a local name server, so CoreDNS forwards queries to itself: put your network's name servers into that file, then run `muster apply`"},
	{"dns-pod", "DNS", "names resolve on some nodes and not on others",
		"CoreDNS is running, but this host cannot reach its pod: correct any findings about traffic between nodes, and check `ip route`"},
	{"dns-service", "DNS", "no name resolves in pods, although CoreDNS runs",
		"CoreDNS answers at its pod address but not at its ClusterIP, so check the service proxy: see `journalctl -u muster-proxier` on that host"},
}
