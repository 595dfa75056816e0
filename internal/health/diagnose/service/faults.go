// SPDX-License-Identifier: Apache-2.0

package service

import (
	"github.com/muster-project/muster/internal/health/diagnose"
	"github.com/muster-project/muster/internal/health/fault"
)

// Faults returns the faults of Services, in the order of the links.
func Faults() diagnose.FaultTable { return faults }

// NAMESPACE and SERVICE in a remedy are replaced by the names of the Service.
var faults = diagnose.FaultTable{
	{Code: fault.DNSSilent, Link: "DNS", Symptom: `programs report "i/o timeout" or "Temporary failure in name resolution" for every name`,
		Remedy: "run `muster status`, which tests DNS from a pod on each node and reports the cause"},
	{Code: fault.DNSRecord, Link: "DNS", Symptom: `programs report "no such host" for a Service that exists`,
		Remedy: "CoreDNS is not receiving changes from the API server: read `kubectl -n kube-system logs deployment/coredns`, and restart it with `kubectl -n kube-system " +
			"rollout restart deployment coredns`"},
	{Code: fault.ExternalName, Link: "DNS", Symptom: `programs report "no such host" for a Service of type ExternalName`,
		Remedy: "correct externalName (`kubectl -n NAMESPACE edit service SERVICE`); if that name is right, check the hosts' name servers. To point at an IP address, use a " +
			"Service without a selector, and create an EndpointSlice for it"},
	{Code: fault.ServiceAbsent, Link: "Service", Symptom: `programs report "no such host"`,
		Remedy: "check the name with `kubectl get services -A`; a client in another namespace must include the namespace, as in SERVICE.NAMESPACE"},
	{Code: fault.NoExternalAddress, Link: "Service", Symptom: "EXTERNAL-IP stays `<pending>` in `kubectl get services`",
		Remedy: "add unused addresses of the hosts' network to the inventory, such as `loadBalancer: {addresses: [10.0.0.200-10.0.0.250]}`, or extend the range if it is used " +
			"up. Then run `muster apply`. Until then, external clients can use the NodePort on any node"},
	{Code: fault.SelectorMatchesNone, Link: "pods", Symptom: "connections are refused, and ENDPOINTS is `<unset>` in `kubectl get endpointslices`",
		Remedy: "correct the selector (`kubectl -n NAMESPACE edit service SERVICE`), or the labels in the pod template"},
	{Code: fault.ScaledToZero, Link: "pods", Symptom: "connections are refused, and there are no pods",
		Remedy: "scale the workload up: run `kubectl -n NAMESPACE scale` on it with `--replicas=1` or more"},
	{Code: fault.PodsRefused, Link: "pods", Symptom: "connections are refused, and no pod appears",
		Remedy: "correct the error above: usually a quota (`kubectl -n NAMESPACE get resourcequota`) or an admission policy rejects the pods"},
	{Code: fault.PodsNotReady, Link: "pods", Symptom: "connections are refused, although there are pods",
		Remedy: "follow the remedy that muster prints for the first pod, such as the command that shows a crashed container's log"},
	{Code: fault.PodsEnding, Link: "pods", Symptom: "connections work for a few more seconds, and are then refused",
		Remedy: "start new pods; `kubectl -n NAMESPACE get deployments,statefulsets` shows how many replicas each workload should have"},
	{Code: fault.NoSlice, Link: "endpoints", Symptom: "connections to a Service without a selector are refused",
		Remedy: "give the Service a selector, or create an EndpointSlice with the label kubernetes.io/service-name=SERVICE and the addresses"},
	{Code: fault.TargetPortName, Link: "endpoints", Symptom: "connections are refused, although the pods are ready",
		Remedy: "set targetPort to the name or the number of a port of the pods (`kubectl -n NAMESPACE edit service SERVICE`)"},
	{Code: fault.TargetPortProtocol, Link: "endpoints", Symptom: "connections are refused, although the pods are ready and have a port of that name",
		Remedy: "set the protocol of the Service's port to match the container port (`kubectl -n NAMESPACE edit service SERVICE`)"},
	{Code: fault.SlicesBehind, Link: "endpoints", Symptom: "new pods get no connections, or connections still go to deleted pods",
		Remedy: "check kube-controller-manager, which writes the EndpointSlices: run `muster status`, and see `journalctl -u kube-controller-manager` on the control planes"},
	{Code: fault.PolicyDenies, Link: "policies", Symptom: "connections time out from every pod, and work from nodes",
		Remedy: "allow the clients in a NetworkPolicy (`kubectl -n NAMESPACE get networkpolicies`)"},
	{Code: fault.ClientConfined, Link: "policies", Symptom: "connections from one pod time out, but other clients can connect (test that pod with `muster diagnose service` and `--from POD`)",
		Remedy: "allow the connection in the egress rules of that policy; for DNS, also allow UDP and TCP port 53 to the CoreDNS pods in kube-system"},
	{Code: fault.ProxierSilent, Link: "proxier", Symptom: "connections to all Services fail on a node, or new Services do not work there",
		Remedy: "run `systemctl restart muster-proxier` on that node, which keeps open connections; `journalctl -u muster-proxier` shows why it failed"},
	{Code: fault.ProxierBehind, Link: "proxier", Symptom: "a new or changed Service works on some nodes and not on others",
		Remedy: "either muster-proxier is not receiving changes from the API server, or the kernel rejects them: see `journalctl -u muster-proxier` on that node"},
	{Code: fault.AddressTaken, Link: "proxier", Symptom: "connections to an external address arrive at another Service",
		Remedy: "two Services have the same address and port, and the older Service gets the traffic: change the address or port of one of them"},
	{Code: fault.NoLocalEndpoint, Link: "proxier", Symptom: "connections time out on some nodes and work on others",
		Remedy: "internalTrafficPolicy is Local, so clients reach only the pods on their own node: run a pod on every node (a DaemonSet), or set the policy to Cluster"},
	{Code: fault.Untested, Link: "connections", Symptom: "muster cannot test whether the Service works",
		Remedy: "run `muster status` to see what is wrong with the nodes; if they have muster-node from a different release, run `muster apply`"},
	{Code: fault.PortLoopback, Link: "connections", Symptom: "connections are refused, although the application runs and answers inside its own pod",
		Remedy: "configure the program to listen on all addresses (0.0.0.0 or [::]) instead of 127.0.0.1 or localhost"},
	{Code: fault.PortFamily, Link: "connections", Symptom: "IPv6 connections are refused while IPv4 connections work, or the other way round",
		Remedy: "configure the program to listen on [::], which covers both IP families, or set the Service's ipFamilies to the family that the program listens on"},
	{Code: fault.PortProtocol, Link: "connections", Symptom: "no request is answered, although the pods of the Service run",
		Remedy: "set the protocol of the Service's port to the one that the program uses (`kubectl -n NAMESPACE edit service SERVICE`)"},
	{Code: fault.PortClosed, Link: "connections", Symptom: "connections are refused, although the pods are ready",
		Remedy: "set targetPort to the port on which the program listens (`kubectl -n NAMESPACE edit service SERVICE`), or change the program's port; a readiness probe on the " +
			"port keeps such pods out of the Service"},
	{Code: fault.EndpointRefuses, Link: "connections", Symptom: "some or all connections are refused",
		Remedy: "read the pod's log: the program may have stopped accepting connections, or a firewall inside the pod may reject them"},
	{Code: fault.EndpointSilent, Link: "connections", Symptom: "some or all connections time out",
		Remedy: "if the endpoint is a pod, check whether a firewall inside the pod drops packets; if it is a machine, check that it is up"},
	{Code: fault.EndpointApart, Link: "connections", Symptom: "connections time out now and then, or on some nodes",
		Remedy: "pod traffic is being lost between nodes: run `muster test connectivity` to test each pair of nodes"},
	{Code: fault.PodsCutOff, Link: "connections", Symptom: "connections time out in pods, and work on the nodes themselves",
		Remedy: "a firewall on the node drops forwarded packets: `journalctl -u muster-proxier` shows which one"},
	{Code: fault.ClusterIPFails, Link: "connections", Symptom: "connections to the Service fail, but direct connections to its pods work",
		Remedy: "a firewall on the node drops packets to Services: `journalctl -u muster-proxier` shows which one, and `nft list ruleset` shows its rules"},
	{Code: fault.NodePortFails, Link: "connections", Symptom: "clients outside the cluster cannot connect to a NodePort, although pods can reach the Service",
		Remedy: "allow the port in that node's firewall, and in every firewall between the node and the clients"},
}
