// SPDX-License-Identifier: Apache-2.0

package stuck

import "github.com/muster-project/muster/internal/health/diagnose"

// Faults returns the faults that keep objects from being deleted or started.
func Faults() diagnose.FaultTable { return faults }

// Upper-case words in a remedy are replaced by what the finding is about; see view.found.
var faults = diagnose.Table([][4]string{
	{"api-unavailable", "API", `kubectl reports "the server is currently unable to handle the request", and no namespace is deleted`,
		"run `muster diagnose service SERVICE` to see why the Service does not answer. If its server was uninstalled, run `kubectl delete apiservice NAME`: that API is " +
			"then unavailable until you reinstall it, but no data in etcd is lost"},
	{"webhook-unavailable", "API", `changes are refused with "failed calling webhook"`,
		"run `muster diagnose service SERVICE` to see why the webhook does not answer. If its server was uninstalled, run `kubectl delete KIND NAME`: the webhook then " +
			"no longer validates or mutates objects"},
	{"pod-pending", "pod", "a pod stays Pending",
		"follow the remedy that muster prints, which depends on the reason that the scheduler or the kubelet reports"},
	{"pod-node-lost", "pod", "a pod stays Terminating, and its node is NotReady",
		"start the machine. If it is powered off and will stay off, run `muster maintenance NODE on --dead` to move its pods and their volumes. Do not use `kubectl " +
			"delete pod --force` while the machine runs, because two pods could then write to one volume"},
	{"pod-not-ended", "pod", "a pod stays Terminating on a node that is Ready",
		"`journalctl -u kubelet` on NODE shows the reason. A process that is blocked on a disk or a network file system exits only when the storage answers, or when you " +
			"reboot with `muster rolling NODE --reboot`. `kubectl delete pod --force` would only hide the pod: its containers keep running, and a StatefulSet starts a " +
			"second pod that writes to the same volume"},
	{"claim-used", "volume", "a PersistentVolumeClaim stays Terminating",
		"stop the pods that use the claim: scale down their workload, or run `kubectl -n NAMESPACE delete pod POD`. Kubernetes then deletes the claim, and also its data " +
			"if the reclaim policy is Delete"},
	{"volume-claimed", "volume", "a PersistentVolume stays Terminating",
		"the volume is deleted only after its claim, and pods can use it until then. If you do not need the data, run `kubectl -n NAMESPACE delete pvc CLAIM`"},
	{"volume-not-removed", "volume", "a PersistentVolume stays Terminating, or is Failed",
		"read the log of the storage driver's controller, which has to delete the volume. If the driver will never run again, `PATCH` deletes the PersistentVolume; you " +
			"then have to delete the volume on the storage system yourself"},
	{"volume-attached", "volume", "a VolumeAttachment stays, and pods with its volume do not start on other nodes",
		"start the storage driver, and read its controller's log. If the machine NODE is powered off and will stay off, run `muster maintenance NODE on --dead` to " +
			"detach its volumes. Detaching a volume while a machine still writes to it can damage the data"},
	{"load-balancer-left", "Service", "a Service of type LoadBalancer stays Terminating",
		"start the controller that created the load balancer, such as the cloud controller manager. If it will never run again, `PATCH` deletes the Service; the load " +
			"balancer then keeps costing money until you delete it at the provider"},
	{"owned-left", "owner", "a Deployment or another owner of pods stays after `kubectl delete --cascade=foreground`",
		"the owner is deleted only after its dependents, so correct the findings about them. If there are none, check with `muster status` that kube-controller-manager is running"},
	{"controller-late", "finalizer", "an object stays Terminating, although it waits only for Kubernetes' own controllers",
		"check with `muster status` that kube-controller-manager is running, and see `journalctl -u kube-controller-manager` on the control planes"},
	{"finalizer-left", "finalizer", "an object stays Terminating",
		"start or reinstall the controller that removes the finalizer, and uninstall it only after the object is deleted. If it will never run again, `PATCH` deletes " +
			"the object without the controller's cleanup; you then have to delete what the controller created elsewhere, such as disks, load balancers and DNS records"},
	{"definition-used", "definition", "a CustomResourceDefinition stays Terminating",
		"the definition is deleted only after all its custom resources, so correct the findings about them"},
	{"namespace-undiscovered", "namespace", "a namespace stays Terminating",
		"repair or delete the APIService named above: Kubernetes deletes no namespace while API discovery fails"},
	{"namespace-refused", "namespace", "a namespace stays Terminating",
		"correct the error that blocks the deletion of its objects; often it is an admission webhook whose server was deleted with the namespace"},
	{"namespace-not-empty", "namespace", "a namespace stays Terminating",
		"the namespace is deleted only after its last object, so correct the findings about those objects. Do not remove the namespace's own finalizer: the objects " +
			"would stay in etcd, and reappear in the next namespace of that name"},
	{"namespace-kept", "namespace", "a namespace stays Terminating, although it is empty",
		"start or reinstall the controller that removes this finalizer"},
})
