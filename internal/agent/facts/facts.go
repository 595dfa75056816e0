// SPDX-License-Identifier: Apache-2.0

// Package facts reads the state of a host before anything is planned. It changes
// nothing.
package facts

import (
	"context"
	"errors"
	"io/fs"
	"os"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/pki"
)

// Facts are read from one host. A fact that could not be read has its zero value
// and a line in Problems.
type Facts struct {
	Hostname  string
	OS        string // PRETTY_NAME of os-release
	Kernel    string // release, as uname -r
	Arch      string // GOARCH
	CPUs      int
	MemoryMiB int
	SwapMiB   int
	Systemd   bool
	CgroupV2  bool
	Cgroups   []string // controllers of the root group, sorted
	Time      time.Time
	// Offset is by how much the host's clock is at least ahead of the operator's.
	// Package pool sets it.
	Offset    time.Duration
	Disks     map[string]Disk   // by path, see Paths
	Addresses []string          // of all interfaces, sorted
	Links     map[string]string // interface of each address
	Devices   []string          // names of all interfaces, sorted
	Routes    []Route           // to networks, without default routes
	// Advertised are interfaces whose IPv6 default route comes from router
	// advertisements. The kernel deletes it when the host starts to forward,
	// unless accept_ra is 2 (Documentation/networking/ip-sysctl.rst).
	Advertised []string
	Missing    []string        // those of Programs and ChoicePrograms that are not installed
	Listening  []int           // TCP ports in use, sorted
	IPVS       bool            // built into the kernel, or available as a module
	Features   map[string]bool // kernel features by name: overlay, nf_tables, vxlan, bridge-nf
	// NoBPF are options that the kernel was built without and that eBPF networks such as Cilium
	// need. Empty if the kernel's configuration is not on the host.
	NoBPF  []string `json:",omitempty"`
	CPUMHz bool     // /proc/cpuinfo has a clock rate, which the kubelet requires
	// Resolver is the resolv.conf that pods with the host's DNS should use, and
	// Servers are the name servers in it. Empty if there is none.
	Resolver string
	Servers  []string
	Cluster  string // cluster whose muster files are on this host
	Mark     string // content of ClusterFile
	// Unconfirmed reports whether a run was interrupted before the host had passed its health gate.
	Unconfirmed bool `json:",omitempty"`
	// MarkLost reports whether the host has units of muster, and a mark without the name of a cluster or none.
	MarkLost bool `json:",omitempty"`
	// ArchivedImages reports whether the host has pinned images from the archives of an inventory.
	ArchivedImages bool `json:",omitempty"`
	// Installed are the units of the cluster's services whose files are here.
	Installed []string `json:",omitempty"`
	Foreign   []string // installed units of other Kubernetes distributions
	Member    bool     `json:",omitempty"` // a member of the cluster's etcd runs here
	Database  bool     `json:",omitempty"` // data of a member are here, whether it runs or not
	Serves    bool     `json:",omitempty"` // an API server of the cluster runs here
	Served    bool     `json:",omitempty"` // an API server has worked here since the install
	// Disabled reports whether etcd or an API server is installed here, and neither runs or starts
	// at boot: they were stopped for good.
	Disabled bool `json:",omitempty"`
	// Adopting reports whether `muster adopt` has begun here and not ended.
	Adopting bool `json:",omitempty"`
	// Kubeadm is set on a node of kubeadm until it is adopted.
	Kubeadm *Kubeadm `json:",omitempty"`
	// Restoring reports whether a restore of a backup was interrupted, which has changed keys.
	Restoring bool `json:",omitempty"`
	Alone     bool `json:",omitempty"` // its controller manager works without a lease
	Signs     bool `json:",omitempty"` // all keys that control planes share are here
	// CA is the certificate of the cluster's CA on a control plane, in PEM.
	CA string `json:",omitempty"`
	// LostKeys are the files of those keys and of their CAs that a control plane lacks, below templates.PKIDir.
	LostKeys []string `json:",omitempty"`
	// Size is the largest number of hosts with the settings of this control plane; 0 for the smallest size.
	Size int `json:",omitempty"`
	// Pools are those with members, as far as this control plane knows. Paused pools do not count.
	Pools []string `json:",omitempty"`
	// ReservedMiB is kubeReserved.memory in the kubelet's configuration; 0 if that is missing or has another unit.
	ReservedMiB int `json:",omitempty"`
	// Inventory describes the copy of the inventory that a control plane got last.
	Inventory InventoryCopy `json:",omitzero"`
	// BackupRecipients are the public keys to which this control plane encrypts backups.
	BackupRecipients []string `json:",omitempty"`
	// BackupTokens are the paths of the files by which keys recognize the backups of this control plane.
	BackupTokens []string `json:",omitempty"`
	// Replicates reports whether the host is configured to keep replicas of backups.
	Replicates bool `json:",omitempty"`
	// Kubernetes are the versions whose programs are installed, such as 1.36.3: the one that is
	// used and the one before.
	Kubernetes  []string  `json:",omitempty"`
	Runtime     Runtime   `json:",omitzero"`
	Kubelet     string    `json:",omitempty"` // version of the kubelet that is installed
	KubeletRuns bool      `json:",omitempty"`
	APIServer   APIServer `json:",omitzero"`
	// EncryptionKeys are the names of the keys for Secrets in etcd that are here; the first
	// one encrypts. Encrypts reports whether the API server here is configured to use them.
	EncryptionKeys []string `json:",omitempty"`
	EncryptionHash string   `json:",omitempty"` // of the file with the keys, see encryption.Hash
	Encrypts       bool     `json:",omitempty"`
	// Rotation is the state of CAs that are being replaced, on a control plane that has both
	// generations.
	Rotation map[pki.CA]pki.Replacement `json:",omitempty"`
	// Heartbeat is the interval that the member of etcd here is configured with; 0
	// without one.
	Heartbeat time.Duration `json:",omitempty"`
	// Delays are measured on hosts that have or get a member of etcd, if there are others.
	Delays Delays `json:",omitzero"`
	// Left and DropIns were left by other programs. Left is only read on a
	// host that is in no cluster.
	Left []Data
	// CustomCNI are the configurations of other programs in templates.CustomCNIConfDir, and CNI those in
	// templates.CNIConfDir. FormerCNIDir reports whether containerd is configured with the latter.
	CNI          []string
	CustomCNI    []string `json:",omitempty"`
	FormerCNIDir bool     `json:",omitempty"`
	DropIns      []DropIn
	Proxies      []Proxy
	Firewall     Firewall
	Sysctls      []Setting // from files that muster did not write; the last one of a key applies
	Container    string    `json:",omitempty"` // the container manager that runs this host, as systemd has detected it
	SELinux      bool      // enforcing
	System       System    `json:",omitzero"`
	Machine      string    // /etc/machine-id
	Boot         string    // ID of the running kernel
	Client       string    // address that the operator connects from
	Problems     []string
	// Blocked are connections between this host and others that packets do not
	// get through. Package pool sets it.
	Blocked []Way
	// DropsPods reports whether the network between this host and another one drops packets with the
	// addresses of pods. Package cluster sets it.
	DropsPods bool `json:",omitempty"`
	// SandboxFailure is how systemd has failed to start a unit with the sandbox of the services. Package
	// cluster sets it, on hosts without a cluster and for `muster check`.
	SandboxFailure string `json:",omitempty"`
	// Encapsulates reports whether the host has EncapsulationFile.
	Encapsulates bool `json:",omitempty"`
}

// InventoryCopy describes the file templates.InventoryPath.
type InventoryCopy struct {
	SHA256  string
	Written time.Time
	Files   string // the SHA-256 checksum of templates.InventoryFilesPath
}

// Delays are what a heartbeat between members of etcd has to allow for. 0 is not known.
type Delays struct {
	RoundTrip time.Duration // to the farthest other member that answers
	Fsync     time.Duration // of the disk with the member's data
}

// Programs are the commands that a cluster's programs run on a host.
var Programs = []string{"mount", "umount", "nft", "iptables", "useradd", "userdel", "journalctl", "modprobe"}

// ChoicePrograms are commands that a cluster's programs run with some settings only.
var ChoicePrograms = []string{"ipset"}

// ClusterFile names the cluster that a host belongs to, in lines of "key: value".
// The first key is MarkCluster.
const (
	ClusterFile = "/etc/muster/cluster"
	MarkCluster = "cluster"
)

// Gather reads all facts. What could not be read is in Problems.
func Gather(ctx context.Context, h *host.Host) Facts {
	f := Facts{Arch: runtime.GOARCH, CPUs: runtime.NumCPU(), Time: h.Now(), Disks: map[string]Disk{}, Features: map[string]bool{}}
	g := gatherer{host: h, facts: &f}
	g.identity()
	g.memory()
	g.disks()
	g.cgroups()
	g.network()
	g.programs()
	g.kernel()
	g.system(ctx)
	g.configuration(ctx)
	g.cluster(ctx)
	g.controlPlane(ctx)
	g.reserved()
	g.pools()
	g.kubeadm(ctx)
	return f
}

type gatherer struct {
	host  *host.Host
	facts *Facts
}

func (g gatherer) read(path string) string {
	data, err := os.ReadFile(g.host.Path(path))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		g.facts.Problems = append(g.facts.Problems, err.Error())
	}
	return string(data)
}

func (g gatherer) exists(path string) bool {
	_, err := os.Stat(g.host.Path(path))
	return err == nil
}

func (g gatherer) identity() {
	g.facts.Hostname = strings.TrimSpace(g.read("/proc/sys/kernel/hostname"))
	g.facts.Kernel = strings.TrimSpace(g.read("/proc/sys/kernel/osrelease"))
	release := g.read("/etc/os-release")
	g.facts.OS = assigned(release, "PRETTY_NAME")
	g.facts.System.Like = strings.Fields(assigned(release, "ID") + " " + assigned(release, "ID_LIKE"))
	g.facts.Systemd = g.exists("/run/systemd/system")
	g.facts.Container = strings.TrimSpace(g.read("/run/systemd/container"))
	g.facts.CPUMHz = strings.Contains(g.read("/proc/cpuinfo"), "cpu MHz") || runtime.GOARCH != "amd64"
	g.facts.Machine = strings.TrimSpace(g.read("/etc/machine-id"))
	g.facts.Boot = strings.TrimSpace(g.read("/proc/sys/kernel/random/boot_id"))
}

func (g gatherer) memory() {
	for line := range strings.Lines(g.read("/proc/meminfo")) {
		fields := strings.Fields(line)
		if len(fields) < 2 {
			continue
		}
		kib, err := strconv.Atoi(fields[1])
		if err != nil {
			continue
		}
		switch fields[0] {
		case "MemTotal:":
			g.facts.MemoryMiB = kib >> 10
		case "SwapTotal:":
			g.facts.SwapMiB = kib >> 10
		}
	}
}

func (g gatherer) cgroups() {
	controllers := g.read("/sys/fs/cgroup/cgroup.controllers")
	g.facts.CgroupV2 = controllers != ""
	g.facts.Cgroups = slices.Sorted(slices.Values(strings.Fields(controllers)))
}
