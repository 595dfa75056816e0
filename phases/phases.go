// SPDX-License-Identifier: Apache-2.0

// Package phases defines the phases of the install and their input. A phase is a pure
// function from the inventory, the facts and the bundle to tasks, which package plan
// executes. Package all lists the phases in their order.
package phases

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"net/netip"
	"slices"
	"time"
	"unique"

	"github.com/muster-project/muster/addons"
	"github.com/muster-project/muster/backup"
	"github.com/muster-project/muster/internal/agent/facts"
	"github.com/muster-project/muster/internal/bundle"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/kube/kustomization"
	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/certstep"
	"github.com/muster-project/muster/internal/step/etcdstep"
	"github.com/muster-project/muster/internal/step/hoststep"
	"github.com/muster-project/muster/internal/step/manifeststep"
	"github.com/muster-project/muster/internal/units"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/plan"
	"github.com/muster-project/muster/templates"
)

// Phase plans one part of the install.
type Phase interface {
	// Name is the phase's name on the command line, in task IDs and in errors.
	Name() string
	// About is one line for the help text.
	About() string
	// Plan returns the phase's tasks. It connects to no host.
	Plan(Cluster) ([]plan.Task, error)
}

// Joiner is a phase of which a join needs more than the tasks about the new hosts.
type Joiner interface {
	// ForJoin reports whether a join needs another task of the phase, and returns the part that it needs.
	ForJoin(j Join, t plan.Task) (plan.Task, bool)
}

// Join is a cluster that some hosts join.
type Join struct {
	Cluster
	New             []string
	NewControlPlane bool
	NewMember       bool // of etcd
	// GrowsNetwork is set if the controller managers need a larger pod network for the new hosts.
	GrowsNetwork bool
}

// Serves reports whether a host has an API server or a member of etcd. These know of each other.
func (j Join) Serves(host string) bool {
	h, _ := j.Host(host)
	return h.Has(inventory.ControlPlane) || h.Has(inventory.Etcd)
}

// Artifacts are the artifacts of the bundle.
type Artifacts interface {
	Lookup(name string) (bundle.Artifact, error)
}

// Cluster is the input of a phase.
type Cluster struct {
	inventory.Inventory
	Artifacts Artifacts
	Facts     map[string]facts.Facts // by host name; may lack hosts that were not contacted
	Time      time.Time              // when the hosts were asked
	// Down are the cluster's hosts that are not working now: their node is not Ready, or
	// their API server or member of etcd does not answer. Unlisted hosts are only here if
	// they have a member of etcd.
	Down []string
	// Revoked are the credentials that the API servers refuse. If no API server of a running
	// cluster returned them, RevokedUnknown is set, and the files that list them are not
	// changed.
	Revoked        pki.Revoked
	RevokedUnknown bool
	// Departures are all machines that have left, also those whose certificates have expired.
	Departures []pki.Revocation
	// Returning are hosts that join with a name whose former credentials are still refused.
	Returning []string
	// Reused has the time when the last machine left whose name a host has now.
	Reused map[string]time.Time
	// Gone are the names of machines that have left and that no host has now.
	Gone []string
	// Unlisted are hosts of the running cluster that the inventory does not have, some of
	// which may be control planes, and control planes that it has as something else.
	Unlisted []string
	// PoliciesPostponed leaves the add-on network-policies as it is, although Inventory lacks it.
	PoliciesPostponed bool
	// DependentClaims are those that Kubernetes deletes with objects of the manifests and charts.
	DependentClaims []manifeststep.DependentClaim
	// Former are control planes that run and that the inventory does not have as such.
	Former []string
	// Unregistered are hosts of the cluster without a node, which was deleted, or is missing
	// in a restored backup. A kubelet registers its node only when it starts.
	Unregistered []string
	// Emulate is set after an upgrade, until it is accepted.
	Emulate templates.Emulation
	// BackupRecipients are the public keys whose owners can open the backups.
	BackupRecipients []string
	// BackupTokens are those of the recipients whose private keys the operator has.
	BackupTokens []backup.Token `json:"-"`
	// Source is the inventory file as its author has written it, or in normal form if it has a base file.
	Source []byte
	// CARotation is what the plan makes of CAs that are being replaced.
	CARotation Rotation
	// DeleteData are add-ons that are switched off and whose data is deleted.
	DeleteData []string
	// AddonVolumes are the directories that a restored cluster has for the volumes of add-ons, by node.
	AddonVolumes map[string][]string
	// ImageSteps are the steps for the archives in Settings.Images, by node. Other nodes keep the images that they have.
	ImageSteps map[string]step.List `json:",omitempty"`

	// Decrypt returns the plain text of a file that sops has encrypted. If it is nil, such files are refused.
	Decrypt func(text string) (string, error) `json:"-"`
	// Kustomize returns the manifest of a kustomization. If it is nil, these are refused.
	Kustomize func(kustomization.Files) (string, error) `json:"-"`

	arch string // see On
}

// On returns the cluster with the programs and images that a host can run. Without it, they
// are those for amd64. Tasks of a host that was not contacted are planned and not run; they
// have the programs of the control plane, because the bundle may have no others.
func (c Cluster) On(h inventory.Host) Cluster {
	c.arch = cmp.Or(c.Facts[h.Name].Arch, c.Facts[c.ControlPlane().Name].Arch)
	return c
}

// For returns the cluster with the programs and images of an architecture.
func (c Cluster) For(arch string) Cluster {
	c.arch = arch
	return c
}

// Artifact returns an artifact of the bundle.
func (c Cluster) Artifact(name string) (bundle.Artifact, error) {
	return c.Artifacts.Lookup(bundle.NameFor(name, c.arch))
}

// ControlPlanes are the hosts with an API server and the CA keys, by name.
func (c Cluster) ControlPlanes() []inventory.Host { return c.WithRole(inventory.ControlPlane) }

// UpgradeBackup returns the step with which an upgrade begins, and its host: the first control plane
// that creates backups. ok is false if none does. A backup of the last hour is enough, so that a run
// that was interrupted continues without another one.
func (c Cluster) UpgradeBackup() (on string, s etcdstep.Backup, ok bool) {
	for _, h := range c.ControlPlanes() {
		if len(c.Facts[h.Name].BackupRecipients) > 0 {
			return h.Name, etcdstep.Backup{Within: time.Hour}, true
		}
	}
	return "", etcdstep.Backup{}, false
}

// ControlPlane returns the control plane on which tasks run that need only the API, and
// from which others copy the CA keys: one that runs already, or the first of a new
// cluster.
func (c Cluster) ControlPlane() inventory.Host {
	all := c.ControlPlanes()
	for _, is := range []func(facts.Facts) bool{
		func(f facts.Facts) bool { return f.Serves && f.Signs },
		func(f facts.Facts) bool { return f.Signs },
		func(f facts.Facts) bool { return f.Serves },
	} {
		if i := slices.IndexFunc(all, func(h inventory.Host) bool { return is(c.Facts[h.Name]) }); i >= 0 {
			return all[i]
		}
	}
	return all[0]
}

// Nodes are the hosts with a kubelet: workers and control-plane hosts.
func (c Cluster) Nodes() []inventory.Host {
	return slices.DeleteFunc(slices.Clone(c.Hosts), func(h inventory.Host) bool { return !h.IsNode() })
}

// Installed reports whether a host has the unit of a service, as it was when the host was
// asked.
func (c Cluster) Installed(h inventory.Host, unit string) bool {
	return slices.Contains(c.Facts[h.Name].Installed, unit)
}

// Joins reports whether a host is a new worker of a running cluster. It gets what a pod does not need only when it is Ready.
func (c Cluster) Joins(h inventory.Host) bool {
	f := c.Facts[h.Name]
	return len(f.Installed) == 0 && !f.KubeletRuns && !h.Has(inventory.ControlPlane) && c.Facts[c.ControlPlane().Name].Serves
}

// EachNode calls one for every node and returns all tasks, in the order of the nodes.
func (c Cluster) EachNode(one func(Cluster, inventory.Host) ([]plan.Task, error)) ([]plan.Task, error) {
	var tasks []plan.Task
	for _, h := range c.Nodes() {
		perHost, err := one(c.On(h), h)
		if err != nil {
			return nil, err
		}
		tasks = append(tasks, perHost...)
	}
	return tasks, nil
}

// loopback is the address of a host's own servers. Hosts of IPv6 clusters have it too.
var loopback = netip.AddrFrom4([4]byte{127, 0, 0, 1})

// AnyServer returns the URL of a node's own load balancer, which forwards to a running API
// server.
func AnyServer() string { return "https://" + templates.LocalAPIAddress().String() }

// OwnServer returns the URL of the API server on the same control plane. The controller
// manager and the scheduler use no other, which may have another version during an
// upgrade.
func OwnServer() string { return "https://" + netip.AddrPortFrom(loopback, units.APIPort).String() }

// Start returns the steps that run a service of a node. It is restarted if the node has to
// be registered again.
func (c Cluster) Start(h inventory.Host, s units.Service) step.List {
	if !slices.Contains(c.Unregistered, h.Name) {
		return step.List{s.Step()}
	}
	return step.List{hoststep.Stopped{Unit: s.Unit}, s.Step()}
}

// ServiceIP returns the nth address of each service CIDR, in their order, for Services
// with a fixed address: 1 is kubernetes, 10 is kube-dns; package internal/catalogue has others.
func (c Cluster) ServiceIP(n int) ([]netip.Addr, error) {
	var all []netip.Addr
	for _, cidr := range c.Network.Services {
		a := cidr.Masked().Addr()
		for range n {
			a = a.Next()
		}
		if !cidr.Contains(a) {
			return nil, fmt.Errorf("service CIDR %s has no address number %d", cidr, n)
		}
		all = append(all, a)
	}
	return all, nil
}

// DNSIndex is the number of the DNS Service's address in the service CIDR, the same as
// kubeadm's.
const DNSIndex = 10

// AsAdmin returns the credentials of muster on a control plane, for its own API server.
func (c Cluster) AsAdmin() kube.Credentials {
	admin := pki.SuperAdmin()
	return kube.Credentials{
		Server: OwnServer(), CA: PKI(pki.Kubernetes.CertFile()), Cert: PKI(admin.CertFile()), Key: PKI(admin.KeyFile()),
	}
}

// AsKubelet returns the credentials of a host's own kubelet.
func (c Cluster) AsKubelet() kube.Credentials {
	return kube.Credentials{
		Server: AnyServer(), CA: PKI(pki.Kubernetes.CertFile()), Cert: step.KubeletClientCert, Key: step.KubeletClientCert,
	}
}

// Sysctl returns the kernel parameters of every node.
func (c Cluster) Sysctl() templates.Sysctl {
	return templates.Sysctl{Underlay: c.Network.CNI == inventory.UnderlayCNI, IPv6: slices.ContainsFunc(c.Network.Pods, func(p netip.Prefix) bool { return p.Addr().Is6() })}
}

// PKI returns the path of a file in the directory with the certificates.
func PKI(file string) string { return templates.PKIDir + "/" + file }

// Image returns the step that imports an artifact's image, and its reference.
func (c Cluster) Image(artifact string) (step.Image, error) {
	a, err := c.Artifact(artifact)
	if err != nil {
		return step.Image{}, err
	}
	if a.Kind != bundle.Image || len(a.Files) != 1 {
		return step.Image{}, fmt.Errorf("bundle: artifact %s is not an image", artifact)
	}
	return step.Image{Ref: a.Ref, Blob: blob(a.Files[0])}, nil
}

// Checksum returns a short text that changes with the content of any of the artifacts, for any of the
// architectures that the bundle has.
func (c Cluster) Checksum(artifacts ...string) string {
	sum := sha256.New()
	for _, artifact := range artifacts {
		for _, arch := range bundle.Architectures() {
			a, _ := c.Artifacts.Lookup(bundle.NameFor(artifact, arch)) // one that is missing has no files
			for _, f := range a.Files {
				sum.Write([]byte(f.SHA256))
			}
		}
	}
	return hex.EncodeToString(sum.Sum(nil)[:8])
}

func blob(f bundle.File) step.Blob {
	return step.Blob{SHA256: f.SHA256, Size: f.Size, Compressed: f.Blob, Transfer: f.BlobSize}
}

// renderer is an input of package templates.
type renderer interface{ Render() ([]byte, error) }

// File renders a file that is readable by all users.
func File(path string, r renderer) (step.File, error) {
	data, err := r.Render()
	return step.File{Path: path, Mode: 0o644, Data: unique.Make(string(data)).Value()}, err // most files are the same on all hosts
}

// Files renders several files, in the given order. It stops at the first error.
func Files(all ...PathAndTemplate) (step.List, error) {
	var steps step.List
	for _, f := range all {
		s, err := File(f.Path, f.Template)
		if err != nil {
			return nil, err
		}
		steps = append(steps, s)
	}
	return steps, nil
}

// PathAndTemplate is a file to render.
type PathAndTemplate struct {
	Path     string
	Template renderer
}

// Unit returns the path of a unit's file.
func Unit(name string) string { return templates.UnitDir + "/" + name }

// Valid returns a request for a certificate of a host with the validity of the inventory.
func (c Cluster) Valid(r pki.Request) pki.Request {
	r.Validity = cmp.Or(c.Certificates.Validity, r.Validity)
	return r
}

// Leaf returns the step that creates a certificate in its usual place.
func (c Cluster) Leaf(r pki.Request, owner string) certstep.Certificate {
	s := certstep.Certificate{
		Request: c.Valid(r), CertPath: PKI(r.CertFile()), KeyPath: PKI(r.KeyFile()), CAPath: PKI(r.CA.CertFile()), Owner: owner,
	}
	if presented := pki.APIServer(nil, nil); c.CARotation.Present || r.Name != presented.Name {
		s.Issuer = c.Issuer(r.CA)
	}
	return s
}

// ClientConfig renders a kubeconfig that refers to the files of a certificate and its
// key. It contains no secret itself.
func (c Cluster) ClientConfig(path, server string, r pki.Request) (step.File, error) {
	return File(path, templates.Kubeconfig{
		Cluster: c.Cluster(), Server: server, CAFile: PKI(pki.Kubernetes.CertFile()), User: r.CommonName,
		ClientCertFile: PKI(r.CertFile()), ClientKeyFile: PKI(r.KeyFile()),
	})
}

// Cluster returns the cluster's name.
func (c Cluster) Cluster() string { return c.Inventory.Cluster }

// collections are the plural names of the kinds that add-ons use
// (k8s.io/api, the +resourceName or lower-case plural of each).
var collections = map[string]string{
	"ClusterRole": "clusterroles", "ClusterRoleBinding": "clusterrolebindings", "ConfigMap": "configmaps",
	"Deployment": "deployments", "PodDisruptionBudget": "poddisruptionbudgets", "Role": "roles",
	"RoleBinding": "rolebindings", "Secret": "secrets", "Service": "services", "ServiceAccount": "serviceaccounts",
	"Namespace": "namespaces", "DaemonSet": "daemonsets", "RuntimeClass": "runtimeclasses", "APIService": "apiservices",
	"CustomResourceDefinition": "customresourcedefinitions", "PersistentVolumeClaim": "persistentvolumeclaims",
	"StorageClass": "storageclasses", "IngressClass": "ingressclasses", "GatewayClass": "gatewayclasses",
	"MutatingWebhookConfiguration": "mutatingwebhookconfigurations", "ValidatingWebhookConfiguration": "validatingwebhookconfigurations",
	"ValidatingAdmissionPolicy": "validatingadmissionpolicies", "ValidatingAdmissionPolicyBinding": "validatingadmissionpolicybindings",
	"FlowSchema": "flowschemas", "PriorityLevelConfiguration": "prioritylevelconfigurations",
	"IPAddressPool": "ipaddresspools", "L2Advertisement": "l2advertisements", "BGPPeer": "bgppeers", "BGPAdvertisement": "bgpadvertisements",
}

// Objects returns the steps that apply an add-on.
func (c Cluster) Objects(a addons.Addon) (step.List, error) {
	var steps step.List
	for _, o := range a.Objects {
		path, err := collectionPath(o)
		if err != nil {
			return nil, fmt.Errorf("add-on %s: %w", a.Name, err)
		}
		steps = append(steps, step.Object{As: c.AsAdmin(), Path: path, Name: o.Name, YAML: string(o.YAML)})
	}
	return steps, nil
}

func collectionPath(o addons.Object) (string, error) {
	plural, ok := collections[o.Kind]
	if !ok {
		return "", fmt.Errorf("no collection is known for kind %s", o.Kind)
	}
	return kube.In(kube.Group(o.APIVersion)+"/"+plural, o.Namespace), nil
}

// Kinded is a phase that does not run the services of nodes. Its tasks have that kind unless they set another one.
type Kinded interface {
	Kind() plan.TaskKind
}
