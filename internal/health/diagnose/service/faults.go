// SPDX-License-Identifier: Apache-2.0

package service

import "github.com/muster-project/muster/internal/health/diagnose"

// Faults returns the faults of Services, in the order of the links.
func Faults() diagnose.FaultTable { return faults }

// NAMESPACE and SERVICE in a remedy are replaced by the names of the Service.
var faults = diagnose.Table([][4]string{
	{"dns-silent", "DNS", `programs report "i/o timeout" or "Temporary failure in name resolution" for every name`,
		"run `muster status`, which tests DNS from a pod on each node and reports the cause"},
	{"dns-record", "DNS", `programs report "no such host" for a Service that exists`,
		"CoreDNS is not receiving changes from the API server: read `kubectl -n kube-system logs deployment/coredns`, and restart it with `kubectl -n kube-system " +
			"rollout restart deployment coredns`"},
	{"external-name", "DNS", `programs report "no such host" for a Service of type ExternalName`,
		"correct externalName (`kubectl -n NAMESPACE edit service SERVICE`); if that name is right, check the hosts' name servers. To point at an IP address, use a " +
			"Service without a selector, and create an EndpointSlice for it"},
	{"service-absent", "Service", `programs report "no such host"`,
		"check the name with `kubectl get services -A`; a client in another namespace must include the namespace, as in SERVICE.NAMESPACE"},
	{"no-external-address", "Service", "EXTERNAL-IP stays `<pending>` in `kubectl get services`",
		"add unused addresses of the hosts' network to the inventory, such as `loadBalancer: {addresses: [10.0.0.200-10.0.0.250]}`, or extend the range if it is used " +
			"up. Then run `muster apply`. Until then, external clients can use the NodePort on any node"},
	{"selector-matches-none", "pods", "connections are refused, and ENDPOINTS is `<unset>` in `kubectl get endpointslices`",
		"correct the selector (`kubectl -n NAMESPACE edit service SERVICE`), or the labels in the pod template"},
	{"scaled-to-zero", "pods", "connections are refused, and there are no pods",
		"scale the workload up: run `kubectl -n NAMESPACE scale` on it with `--replicas=1` or more"},
	{"pods-refused", "pods", "connections are refused, and no pod appears",
		"correct the error above: usually a quota (`kubectl -n NAMESPACE get resourcequota`) or an admission policy rejects the pods"},
	{"pods-not-ready", "pods", "connections are refused, although there are pods",
		"follow the remedy that muster prints for the first pod, such as the command that shows a crashed container's log"},
	{"pods-ending", "pods", "connections work for a few more seconds, and are then refused",
		"start new pods; `kubectl -n NAMESPACE get deployments,statefulsets` shows how many replicas each workload should have"},
	{"no-slice", "endpoints", "connections to a Service without a selector are refused",
		"give the Service a selector, or create an EndpointSlice with the label kubernetes.io/service-name=SERVICE and the addresses"},
	{"target-port-name", "endpoints", "connections are refused, although the pods are ready",
		"set targetPort to the name or the number of a port of the pods (`kubectl -n NAMESPACE edit service SERVICE`)"},
	{"target-port-protocol", "endpoints", "connections are refused, although the pods are ready and have a port of that name",
		"set the protocol of the Service's port to match the container port (`kubectl -n NAMESPACE edit service SERVICE`)"},
	{"slices-behind", "endpoints", "new pods get no connections, or connections still go to deleted pods",
		"check kube-controller-manager, which writes the EndpointSlices: run `muster status`, and see `journalctl -u kube-controller-manager` on the control planes"},
	{"policy-denies", "policies", "connections time out from every pod, and work from nodes",
		"allow the clients in a NetworkPolicy (`kubectl -n NAMESPACE get networkpolicies`)"},
	{"client-confined", "policies", "connections from one pod time out, but other clients can connect (test that pod with `muster diagnose service` and `--from POD`)",
		"allow the connection in the egress rules of that policy; for DNS, also allow UDP and TCP port 53 to the CoreDNS pods in kube-system"},
	{"proxier-silent", "proxier", "connections to all Services fail on a node, or new Services do not work there",
		"run `systemctl restart muster-proxier` on that node, which keeps open connections; `journalctl -u muster-proxier` shows why it failed"},
	{"proxier-behind", "proxier", "a new or changed Service works on some nodes and not on others",
		"either muster-proxier is not receiving changes from the API server, or the kernel rejects them: see `journalctl -u muster-proxier` on that node"},
	{"address-taken", "proxier", "connections to an external address arrive at another Service",
		"two Services have the same address and port, and the older Service gets the traffic: change the address or port of one of them"},
	{"no-local-endpoint", "proxier", "connections time out on some nodes and work on others",
		"internalTrafficPolicy is Local, so clients reach only the pods on their own node: run a pod on every node (a DaemonSet), or set the policy to Cluster"},
	{"untested", "connections", "muster cannot test whether the Service works",
		"run `muster status` to see what is wrong with the nodes; if they have muster-node from a different release, run `muster apply`"},
	{"port-loopback", "connections", "connections are refused, although the pods of the Service run and answers in its own pod",
		"configure the program to listen on all addresses (0.0.0.0 or [::]) instead of 127.0.0.1 or localhost"},
	{"port-family", "connections", "IPv6 connections are refused while IPv4 connections work, or the other way round",
		"configure the program to listen on [::], which covers both IP families, or set the Service's ipFamilies to the family that the program listens on"},
	{"port-protocol", "connections", "no request is answered, although the pods of the Service run",
		"set the protocol of the Service's port to the one that the program uses (`kubectl -n NAMESPACE edit service SERVICE`)"},
	{"port-closed", "connections", "connections are refused, although the pods are ready",
		"set targetPort to the port on which the program listens (`kubectl -n NAMESPACE edit service SERVICE`), or change the program's port; a readiness probe on the " +
			"port keeps such pods out of the Service"},
	{"endpoint-refuses", "connections", "some or all connections are refused",
		"read the pod's log: the program may have stopped accepting connections, or a firewall inside the pod may reject them"},
	{"endpoint-silent", "connections", "some or all connections time out",
		"if the endpoint is a pod, check whether a firewall inside the pod drops packets; if it is a machine, check that it is up"},
	{"endpoint-apart", "connections", "connections time out now and then, or on some nodes",
		"pod traffic is being lost between nodes: run `muster test connectivity` to test each pair of nodes"},
	{"pods-cut-off", "connections", "connections time out in pods, and work on the nodes themselves",
		"a firewall on the node drops forwarded packets: `journalctl -u muster-proxier` shows which one"},
	{"cluster-ip-fails", "connections", "connections to the Service fail, but direct connections to its pods work",
		"a firewall on the node drops packets to Services: `journalctl -u muster-proxier` shows which one, and `nft list ruleset` shows its rules"},
	{"node-port-fails", "connections", "clients outside the cluster cannot connect to a NodePort, although pods can reach the Service",
		"allow the port in that node's firewall, and in every firewall between the node and the clients"},
})
