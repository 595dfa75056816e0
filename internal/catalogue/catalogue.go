// SPDX-License-Identifier: Apache-2.0

// Package catalogue lists the add-ons that an inventory can switch on: programs of other
// projects that run in the cluster. The manifests of an add-on are in addons/files/NAME.yaml,
// and the recipes of its images in internal/bundle/build.
package catalogue

import (
	"path"
	"slices"
	"strconv"
	"strings"
	"time"
)

// Add-ons that also configure the nodes: one has a unit there, and containerd pulls images from the other.
const (
	NetworkPolicies = "network-policies"
	Registry        = "registry"
)

// LocalPath is the add-on that has the volumes of others, and its StorageClass. Logs keeps data
// on all nodes, too.
const (
	LocalPath = "local-path"
	Logs      = "logs"
)

// VolumeNode is the annotation of a volume of local-path with the name of its node
// (nodeNameAnnotationKey in provisioner.go of github.com/rancher/local-path-provisioner).
const VolumeNode = "local.path.provisioner/selected-node"

// Restic is the artifact that backs up local volumes.
const Restic = "restic"

// VolumeDirectory is the default directory of local-path.
const VolumeDirectory = "/var/lib/muster-volumes"

// KeepDeletedVolumes is how long the data of a local-path volume stays after its claim was deleted.
const KeepDeletedVolumes = 7 * 24 * time.Hour

// Addon is an add-on.
type Addon struct {
	Name  string // in the inventory
	About string // one line, for `muster addons list`
	// Entry is an example of the entry of the inventory that switches the add-on on; empty: addons.
	Entry string
	// Default reports whether clusters with one of muster's pod networks have it unless their inventory switches it off.
	Default bool
	// Images are those that its pods use.
	Images  []Image
	Options []Option
	// Kinds is the artifact of the bundle with its CustomResourceDefinitions, each in a file
	// GROUP_PLURAL.yaml, as controller-gen names them; empty: its manifests have all objects.
	Kinds string
	// Probe is an object that the API server accepts only while the add-on's webhook works; without
	// a webhook it is empty.
	Probe Probe
	// Directories is the option with directories for data on all nodes; empty: it has none. Only
	// a reset of the host deletes them.
	Directories string
	// Serving are Services in kube-system whose pods serve over TLS. The certificate for the
	// names of a Service is in the Secret SERVICE-tls, signed by the CA pki.Kubernetes. The
	// control planes renew it.
	Serving []string
	// ServiceIP is the number of a fixed address in each service CIDR, which the Service has, and its
	// certificate; 0: it gets any address. Kubernetes assigns the first 16 addresses last, so that
	// they are free in a cluster that runs already.
	ServiceIP int
	// Clients are programs in kube-system that authenticate with a certificate of the same CA. It
	// is in the Secret CLIENT-client-tls.
	Clients []string
}

// HasKeys reports whether the add-on's entry in the inventory can have keys: its options, or the one that switches it off.
func (a Addon) HasKeys() bool { return len(a.Options) > 0 || a.Default }

// Probe is an object that is only created in a dry run.
type Probe struct {
	Collection string // path in the API
	Name, YAML string
}

// Image is an image of an add-on.
type Image struct {
	Artifact string // of the bundle; the program in the image has the same name
	Hosts    Hosts  // that can run its pods, and therefore need it
}

// Hosts are the hosts that get an image.
type Hosts string

// Hosts of an image.
const (
	Nodes         Hosts = "nodes" // all hosts with a kubelet
	ControlPlanes Hosts = "control planes"
)

// Option is a key of an add-on in the inventory.
type Option struct {
	Name    string
	List    bool     // it may have several values
	Boolean bool     // its value is "true" or "false"
	Default []string // one value, unless List is set; none if it has no value unless one is given
	Needs   []string // options without which this one has no effect
	// Check returns what is wrong with a value, and what to write instead. Without a problem the
	// value is accepted.
	Check func(value string) (problem, hint string)
}

// All returns the add-ons, sorted by name.
func All() []Addon {
	return []Addon{
		certManager(),
		{
			Name: Ingress, About: "Ingresses and the Gateway API, on ports 80 and 443 of the nodes",
			Images: []Image{{"traefik", Nodes}},
			Options: []Option{
				{Name: NodeSelector, List: true, Check: label},
				booleanOption("httpsOnly", false),
				booleanOption("default", true),
			},
		},
		{
			Name: LocalPath, About: "volumes on the disks of the nodes, by the default StorageClass",
			Images: []Image{{"local-path-provisioner", Nodes}}, Directories: "directories",
			Options: []Option{
				{Name: "directories", List: true, Default: []string{VolumeDirectory}, Check: directory},
				booleanOption("default", true),
			},
		},
		{
			Name: Logs, About: "logs of all pods and of the hosts' units in one place, with a web page to search them",
			Images: []Image{{"victoria-logs", Nodes}, {"vlagent", Nodes}}, Serving: []string{"logs"}, Directories: "buffer",
			Options: []Option{
				{Name: "retention", Default: []string{"30d"}, Check: days},
				{Name: "size", Default: []string{"10Gi"}, Check: size},
				{Name: "storageClass", Check: storageClass},
				{Name: "buffer", Default: []string{"/var/lib/muster-logs"}, Check: directory},
			},
		},
		{
			Name: "metallb", About: "addresses for Services of the type LoadBalancer", Entry: "loadBalancer: {addresses: [10.0.0.200-10.0.0.250]}",
			Images: []Image{{"metallb-speaker", Nodes}, {"metallb-controller", ControlPlanes}},
		},
		{
			Name: "metrics-server", About: "CPU and memory of pods and nodes, for kubectl top and HorizontalPodAutoscalers",
			Images: []Image{{"metrics-server", ControlPlanes}}, Serving: []string{"metrics-server"},
		},
		monitoring(),
		{
			Name: NetworkPolicies, About: "NetworkPolicies are enforced: which pods may connect to each other, and to what else",
			Images: []Image{{"kube-network-policies", Nodes}}, Default: true,
		},
		{
			Name: Registry, About: "a registry in the cluster, for `muster images push`",
			Images: []Image{{"distribution", Nodes}}, Serving: []string{"registry"}, ServiceIP: 11,
			Options: []Option{
				{Name: "size", Default: []string{"20Gi"}, Check: size},
				{Name: "storageClass", Check: storageClass},
				booleanOption("mirror", true),
			},
		},
		{
			Name: "vpa", About: "VerticalPodAutoscalers: pods request what they use; needs metrics-server",
			Images: []Image{{"vertical-pod-autoscaler", ControlPlanes}}, Kinds: "vertical-pod-autoscaler-kinds", Serving: []string{"vpa-webhook"},
		},
	}
}

// directory accepts the path of a directory on hosts.
func directory(value string) (problem, hint string) {
	if !path.IsAbs(value) || path.Clean(value) != value || strings.Count(value, "/") < 2 {
		return "is not the path of a directory for data", "write it as /data/volumes"
	}
	return "", ""
}

func booleanOption(name string, byDefault bool) Option {
	return Option{Name: name, Boolean: true, Default: []string{strconv.FormatBool(byDefault)}, Check: boolean}
}

func boolean(value string) (problem, hint string) {
	if value != "true" && value != "false" {
		return "is neither true nor false", ""
	}
	return "", ""
}

// Find returns the add-on with the name, and whether there is one.
func Find(name string) (Addon, bool) {
	all := All()
	i := slices.IndexFunc(all, func(a Addon) bool { return a.Name == name })
	if i < 0 {
		return Addon{}, false
	}
	return all[i], true
}

// Names returns the names of all add-ons.
func Names() []string {
	var names []string
	for _, a := range All() {
		names = append(names, a.Name)
	}
	return names
}

// Artifacts returns all artifacts of some add-ons: those of Images, and those with their kinds.
func Artifacts(names ...string) []string {
	artifacts := Images(names...)
	for _, name := range names {
		if a, _ := Find(name); a.Kinds != "" {
			artifacts = append(artifacts, a.Kinds)
		}
		if name == LocalPath {
			artifacts = append(artifacts, Restic)
		}
	}
	return artifacts
}

// Images returns the artifacts of the images of some add-ons, each once.
func Images(names ...string) []string {
	var artifacts []string
	for _, name := range names {
		a, _ := Find(name)
		for _, image := range a.Images {
			if !slices.Contains(artifacts, image.Artifact) {
				artifacts = append(artifacts, image.Artifact)
			}
		}
	}
	return artifacts
}
