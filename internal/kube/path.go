// SPDX-License-Identifier: Apache-2.0

package kube

import (
	"net/url"
	"path"
	"strings"
)

// Paths of collections, with the objects of all namespaces.
const (
	APIServices         = "/apis/apiregistration.k8s.io/v1/apiservices"
	Budgets             = "/apis/policy/v1/poddisruptionbudgets"
	Claims              = "/api/v1/persistentvolumeclaims"
	ClusterRoleBindings = "/apis/rbac.authorization.k8s.io/v1/clusterrolebindings"
	ClusterRoles        = "/apis/rbac.authorization.k8s.io/v1/clusterroles"
	ConfigMaps          = "/api/v1/configmaps"
	CronJobs            = "/apis/batch/v1/cronjobs"
	DaemonSets          = "/apis/apps/v1/daemonsets"
	Definitions         = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"
	Deployments         = "/apis/apps/v1/deployments"
	EndpointSlices      = "/apis/discovery.k8s.io/v1/endpointslices"
	Events              = "/api/v1/events"
	IPAddresses         = "/apis/networking.k8s.io/v1/ipaddresses"
	Ingresses           = "/apis/networking.k8s.io/v1/ingresses"
	Jobs                = "/apis/batch/v1/jobs"
	Leases              = "/apis/coordination.k8s.io/v1/leases"
	MutatingWebhooks    = "/apis/admissionregistration.k8s.io/v1/mutatingwebhookconfigurations"
	Namespaces          = "/api/v1/namespaces"
	NetworkPolicies     = "/apis/networking.k8s.io/v1/networkpolicies"
	Nodes               = "/api/v1/nodes"
	Pods                = "/api/v1/pods"
	ReplicaSets         = "/apis/apps/v1/replicasets"
	RoleBindings        = "/apis/rbac.authorization.k8s.io/v1/rolebindings"
	Roles               = "/apis/rbac.authorization.k8s.io/v1/roles"
	RuntimeClasses      = "/apis/node.k8s.io/v1/runtimeclasses"
	Secrets             = "/api/v1/secrets"
	ServiceAccounts     = "/api/v1/serviceaccounts"
	Services            = "/api/v1/services"
	SigningRequests     = "/apis/certificates.k8s.io/v1/certificatesigningrequests"
	StatefulSets        = "/apis/apps/v1/statefulsets"
	StorageClasses      = "/apis/storage.k8s.io/v1/storageclasses"
	ValidatingWebhooks  = "/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations"
	VolumeAttachments   = "/apis/storage.k8s.io/v1/volumeattachments"
	Volumes             = "/api/v1/persistentvolumes"
)

// System is the namespace of muster's own objects, and SystemConfigMaps has its records.
const (
	System           = "kube-system"
	SystemConfigMaps = "/api/v1/namespaces/" + System + "/configmaps"
)

// HostsConfigMap has the names and addresses of all nodes.
const HostsConfigMap = "muster-hosts"

// NodeLeaseNamespace has a Lease for each node, with the node's name. Its kubelet renews it.
const NodeLeaseNamespace = "kube-node-lease"

// ContactLease has the last time at which a control plane was in contact with the nodes. While it is stale, no node is marked as lost.
const ContactLease = "/apis/coordination.k8s.io/v1/namespaces/" + System + "/leases/muster-contact"

// Unfinished selects the pods that run or will.
const Unfinished = "status.phase!=Succeeded,status.phase!=Failed"

// TestLabel marks the objects that muster creates for a test, and deletes after it.
const TestLabel = "muster/test"

// Group returns the path below which an apiVersion, such as v1 or apps/v1, has its collections.
func Group(apiVersion string) string {
	if strings.Contains(apiVersion, "/") {
		return "/apis/" + apiVersion
	}
	return "/api/" + apiVersion
}

// In narrows a collection to a namespace, unless that is empty.
func In(collection, namespace string) string {
	if namespace == "" {
		return collection
	}
	group, resource := path.Split(collection)
	return group + "namespaces/" + url.PathEscape(namespace) + "/" + resource
}

// Object returns the path of one object.
func Object(collection, namespace, name string) string {
	return In(collection, namespace) + "/" + url.PathEscape(name)
}

// Where narrows a collection by a field selector.
func Where(collection, selector string) string {
	return collection + "?fieldSelector=" + url.QueryEscape(selector)
}

// PodsOn returns the collection of a node's pods.
func PodsOn(node string) string { return Where(Pods, "spec.nodeName="+node) }
