// SPDX-License-Identifier: Apache-2.0

package stuck

import (
	"github.com/muster-project/muster/internal/health/diagnose"
	"github.com/muster-project/muster/internal/health/fault"
)

// Faults returns the faults that keep objects from being deleted or started.
func Faults() diagnose.FaultTable { return faults }

// Upper-case words in a remedy are replaced by what the finding is about; see view.found.
var faults = diagnose.FaultTable{
	{Code: fault.APIUnavailable, Link: "API", Symptom: `kubectl reports "the server is currently unable to handle the request", and no namespace is deleted`,
		Remedy: "run `muster diagnose service SERVICE` to see why the Service does not answer. If its server was uninstalled, run `kubectl delete apiservice NAME`: that API is " +
			"then unavailable until you reinstall it, but no data in etcd is lost"},
	{Code: fault.WebhookUnavailable, Link: "API", Symptom: `changes are refused with "failed calling webhook"`,
		Remedy: "run `muster diagnose service SERVICE` to see why the webhook does not answer. If its server was uninstalled, run `kubectl delete KIND NAME`: the webhook then " +
			"no longer validates or mutates objects"},
	{Code: fault.PodPending, Link: "pod", Symptom: "a pod stays Pending",
		Remedy: "follow the remedy that muster prints, which depends on the reason that the scheduler or the kubelet reports"},
	{Code: fault.PodNodeLost, Link: "pod", Symptom: "a pod stays Terminating, and its node is NotReady",
		Remedy: "start the machine. If it is powered off and will stay off, run `muster maintenance NODE on --dead` to move its pods and their volumes. Do not use `kubectl " +
			"delete pod --force` while the machine runs, because two pods could then write to one volume"},
	{Code: fault.PodNotEnded, Link: "pod", Symptom: "a pod stays Terminating on a node that is Ready",
		Remedy: "`journalctl -u kubelet` on NODE shows the reason. A process that is blocked on a disk or a network file system exits only when the storage answers, or when you " +
			"reboot with `muster rolling NODE --reboot`. `kubectl delete pod --force` would only hide the pod: its containers keep running, and a StatefulSet starts a " +
			"second pod that writes to the same volume"},
	{Code: fault.ClaimUsed, Link: "volume", Symptom: "a PersistentVolumeClaim stays Terminating",
		Remedy: "stop the pods that use the claim: scale down their workload, or run `kubectl -n NAMESPACE delete pod POD`. Kubernetes then deletes the claim, and also its data " +
			"if the reclaim policy is Delete"},
	{Code: fault.VolumeClaimed, Link: "volume", Symptom: "a PersistentVolume stays Terminating",
		Remedy: "the volume is deleted only after its claim, and pods can use it until then. If you do not need the data, run `kubectl -n NAMESPACE delete pvc CLAIM`"},
	{Code: fault.VolumeNotRemoved, Link: "volume", Symptom: "a PersistentVolume stays Terminating, or is Failed",
		Remedy: "read the log of the storage driver's controller, which has to delete the volume. If the driver will never run again, `PATCH` deletes the PersistentVolume; you " +
			"then have to delete the volume on the storage system yourself"},
	{Code: fault.VolumeAttached, Link: "volume", Symptom: "a VolumeAttachment stays, and pods with its volume do not start on other nodes",
		Remedy: "start the storage driver, and read its controller's log. If the machine NODE is powered off and will stay off, run `muster maintenance NODE on --dead` to " +
			"detach its volumes. Detaching a volume while a machine still writes to it can damage the data"},
	{Code: fault.LoadBalancerLeft, Link: "Service", Symptom: "a Service of type LoadBalancer stays Terminating",
		Remedy: "start the controller that created the load balancer, such as the cloud controller manager. If it will never run again, `PATCH` deletes the Service; the load " +
			"balancer then keeps costing money until you delete it at the provider"},
	{Code: fault.OwnedLeft, Link: "owner", Symptom: "a Deployment or another owner of pods stays after `kubectl delete --cascade=foreground`",
		Remedy: "the owner is deleted only after its dependents, so correct the findings about them. If there are none, check with `muster status` that kube-controller-manager is running"},
	{Code: fault.ControllerLate, Link: "finalizer", Symptom: "an object stays Terminating, although it waits only for Kubernetes' own controllers",
		Remedy: "check with `muster status` that kube-controller-manager is running, and see `journalctl -u kube-controller-manager` on the control planes"},
	{Code: fault.FinalizerLeft, Link: "finalizer", Symptom: "an object stays Terminating",
		Remedy: "start or reinstall the controller that removes the finalizer, and uninstall it only after the object is deleted. If it will never run again, `PATCH` deletes " +
			"the object without the controller's cleanup; you then have to delete what the controller created elsewhere, such as disks, load balancers and DNS records"},
	{Code: fault.DefinitionUsed, Link: "definition", Symptom: "a CustomResourceDefinition stays Terminating",
		Remedy: "the definition is deleted only after all its custom resources, so correct the findings about them"},
	{Code: fault.NamespaceUndiscovered, Link: "namespace", Symptom: "a namespace stays Terminating",
		Remedy: "repair or delete the APIService named above: Kubernetes deletes no namespace while API discovery fails"},
	{Code: fault.NamespaceRefused, Link: "namespace", Symptom: "a namespace stays Terminating",
		Remedy: "correct the error that blocks the deletion of its objects; often it is an admission webhook whose server was deleted with the namespace"},
	{Code: fault.NamespaceNotEmpty, Link: "namespace", Symptom: "a namespace stays Terminating",
		Remedy: "the namespace is deleted only after its last object, so correct the findings about those objects. Do not remove the namespace's own finalizer: the objects " +
			"would stay in etcd, and reappear in the next namespace of that name"},
	{Code: fault.NamespaceKept, Link: "namespace", Symptom: "a namespace stays Terminating, although it is empty",
		Remedy: "start or reinstall the controller that removes this finalizer"},
}
