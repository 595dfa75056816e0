// SPDX-License-Identifier: Apache-2.0

package units

import (
	"net/netip"
	"slices"

	"github.com/muster-project/muster/internal/catalogue"
	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/internal/workerpool"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/templates"
)

// nodes returns the roles with a kubelet.
func nodes() []inventory.Role { return []inventory.Role{inventory.ControlPlane, inventory.Worker} }

func controlPlane() []inventory.Role { return []inventory.Role{inventory.ControlPlane} }

// others returns the roles of hosts that are no control planes.
func others() []inventory.Role { return []inventory.Role{inventory.Worker, inventory.Etcd} }

// Etcd is a member of the cluster's database. Its certificates are no inputs: etcd
// reads them for each handshake (go.etcd.io/etcd/client/pkg/v3/transport, baseConfig).
// The CA it reads once.
func Etcd() Service {
	return Service{
		Unit: templates.EtcdService, Roles: []inventory.Role{inventory.Etcd},
		Ports: []Port{
			{Network: "tcp", Number: EtcdClientPort, For: "etcd", From: controlPlane(), Own: true},
			{Network: "tcp", Number: EtcdPeerPort, For: "etcd", From: []inventory.Role{inventory.Etcd}},
			{Network: "tcp", Number: 2381, For: "metrics"},
		},
		Inputs: []string{templates.EtcdConfigPath, program("muster-etcd"), pkiFile(pki.Etcd.CertFile())},
		Data:   templates.EtcdDataDir,
	}
}

// Events is the etcd for the Events of Kubernetes. It reads certificates as Etcd does.
func Events() Service {
	return Service{
		Unit: templates.EventsService, Roles: controlPlane(), Wanted: inventory.Inventory.OwnEvents,
		Ports:  []Port{{Network: "tcp", Number: templates.EventsPort, For: "etcd for Events", From: controlPlane()}},
		Inputs: []string{program("muster-etcd"), pkiFile(pki.Etcd.CertFile())},
		Leaves: []string{templates.EventsDir},
	}
}

// APIServer is the Kubernetes API server. It reloads its serving and client
// certificates, the keys for Secrets and the configuration of authentication and
// authorization by itself; the files that it reads once are the CAs, keys and the others.
func APIServer() Service {
	s := Service{
		Unit: templates.APIServerService, Roles: controlPlane(),
		Ports:  []Port{{Network: "tcp", Number: APIPort, For: "API server", From: nodes()}},
		Inputs: []string{program("kube-apiserver"), templates.AdmissionPath, templates.AuditPolicyPath, pkiFile(pki.ServiceAccountPubFile)},
		Leaves: []string{templates.AuditLogDir},
	}
	for _, ca := range pki.CAs() {
		s.Inputs = append(s.Inputs, pkiFile(ca.CertFile()))
	}
	return s
}

// ControllerManager is the Kubernetes controller manager.
func ControllerManager() Service {
	return Service{
		Unit: templates.ControllerManagerService, Roles: controlPlane(),
		Ports: []Port{{Network: "tcp", Number: 10257, For: "metrics"}},
		Inputs: []string{
			program("kube-controller-manager"), templates.ControllerManagerConf,
			pkiFile(pki.Kubernetes.CertFile()), pkiFile(pki.KubeletServing.CertFile()),
		},
	}
}

// Scheduler is the Kubernetes scheduler.
func Scheduler() Service {
	return Service{
		Unit: templates.SchedulerService, Roles: controlPlane(),
		Ports: []Port{{Network: "tcp", Number: 10259, For: "metrics"}},
		Inputs: []string{
			program("kube-scheduler"), templates.SchedulerConf, templates.SchedulerConfigPath, pkiFile(pki.Kubernetes.CertFile()),
		},
	}
}

// Approver approves the serving certificates that kubelets ask for. It reads its own
// certificate again when that changes.
func Approver() Service {
	return Service{
		Unit: templates.ApproverService, Roles: controlPlane(),
		Inputs: []string{program("muster-node"), pkiFile(pki.Kubernetes.CertFile())},
	}
}

// VIP keeps api.vip on one control plane. It is not restarted for a renewed certificate, which
// it reads when that changes.
func VIP() Service {
	return Service{
		Unit: templates.VIPService, Roles: controlPlane(),
		Wanted: func(inv inventory.Inventory) bool { return len(inv.API.VIP) > 0 },
		Ports:  []Port{{Network: "udp", Number: templates.VIPPort, For: "choice of the host with api.vip", From: controlPlane()}},
		Inputs: []string{templates.VIPConfigPath, program("muster-node"), pkiFile(pki.Kubernetes.CertFile())},
		Kernel: Kernel{Tables: []string{"inet muster-vip"}},
	}
}

// Addresses assigns addresses of the machines' network to pods.
func Addresses() Service {
	return Service{
		Unit: templates.AddressesService, Roles: controlPlane(),
		Wanted: func(inv inventory.Inventory) bool { return inv.Network.CNI == inventory.UnderlayCNI },
		Inputs: []string{templates.UnderlayPath, program("muster-node"), pkiFile(pki.Kubernetes.CertFile())},
	}
}

// Pools keeps the worker pools at their sizes. It reads its certificate and its revision again when they change.
func Pools() Service {
	return Service{
		Unit: workerpool.Unit, Roles: controlPlane(),
		Wanted: func(inv inventory.Inventory) bool { return len(inv.Pools) > 0 },
		Ports:  []Port{{Network: "tcp", Number: workerpool.Port, For: "cluster-autoscaler", From: nodes()}},
		Inputs: []string{program(workerpool.Program)},
	}
}

// Signer renews the certificates of hosts without CA keys.
func Signer() Service {
	return Service{
		Unit: templates.SignerService, Roles: controlPlane(),
		// Own: control planes have the keys themselves.
		Ports:  []Port{{Network: "tcp", Number: templates.SignerPort, For: "renewal of certificates", From: others(), Own: true}},
		Inputs: []string{program("muster-node"), pkiFile(pki.Kubernetes.CertFile()), pkiFile(pki.Etcd.CertFile())},
	}
}

// Renewal is the timer that renews a host's certificates. The services that it restarts
// are those with a certificate among their inputs: systemd binds the files into their
// sandbox when they start.
func Renewal() Service {
	return Service{
		Unit: templates.RenewTimer, Roles: append(controlPlane(), others()...),
		Inputs: []string{templates.UnitDir + "/" + templates.RenewService},
	}
}

// Backup creates backups of the cluster at regular times. Its unit is a timer, which
// starts the service; that reads its configuration each time.
func Backup() Service {
	return Service{
		Unit: templates.BackupTimer, Roles: controlPlane(),
		Inputs: []string{templates.UnitDir + "/" + templates.BackupService},
		Leaves: []string{templates.BackupRunDir},
	}
}

func hasVolumes(inv inventory.Inventory) bool {
	_, on := inv.Addon(catalogue.LocalPath)
	return on || inv.Backup.Volumes
}

// Volumes backs up and moves the local volumes of a node, and keeps the backups of others. It reads its certificate for each connection.
func Volumes() Service {
	return Service{
		Unit: templates.VolumesService, Roles: nodes(), Wanted: hasVolumes,
		Ports:  []Port{{Network: "tcp", Number: templates.VolumesPort, For: "backups and moves of volumes", From: nodes()}},
		Inputs: []string{program("muster-node")},
		Leaves: []string{templates.VolumesRunDir},
	}
}

// VolumeController schedules that. It reads its certificate again when that changes.
func VolumeController() Service {
	return Service{
		Unit: templates.VolumeControllerService, Roles: controlPlane(), Wanted: hasVolumes,
		Inputs: []string{templates.BackupConfigPath, program("muster-storage")},
	}
}

// Shim serves the containers of a node. Their processes outlive it (KillMode=process).
func Shim() Service {
	return Service{
		Unit: templates.ShimService, Roles: nodes(),
		Wanted: func(inv inventory.Inventory) bool { return inv.Shim != inventory.Runc },
		Inputs: []string{program("containerd-shim-muster-v2")},
		Leaves: []string{"/run/muster-shim"},
		Kernel: Kernel{Groups: []string{"system.slice/" + templates.ShimService}},
	}
}

// ImageGuard keeps containerd from pulling an image elsewhere that was pushed to the registry add-on.
func ImageGuard() Service {
	return Service{
		Unit: templates.ImageGuardService, Roles: nodes(),
		Wanted: func(inv inventory.Inventory) bool {
			addon, on := inv.Addon(catalogue.Registry)
			return on && slices.Contains(addon.Options["mirror"], "true")
		},
		Ports:  []Port{{Network: "tcp", Number: templates.ImageGuardPort, For: "guard of pushed images"}},
		Inputs: []string{program("muster-node"), pkiFile(pki.Flannel("").CertFile()), pkiFile(pki.Kubernetes.CertFile())},
		Leaves: []string{templates.ImageGuardStateDir},
	}
}

// Containerd is the container runtime. The stock shims that it starts outlive it
// (KillMode=process). It mounts in directories of its own below its data directory,
// never directly in that: a mount there is a person's.
func Containerd() Service {
	return Service{
		Unit: templates.ContainerdService, Roles: nodes(),
		Inputs: []string{templates.ContainerdConfigPath, program("containerd"), templates.InventoryDropInPath},
		Leaves: []string{"/var/lib/containerd", "/run/containerd", "/opt/containerd", "/run/runc", "/run/nri", "/etc/cni", "/var/lib/cni"},
		Kernel: Kernel{
			Groups: []string{"system.slice/" + templates.ContainerdService},
			Mounts: []string{"/run/containerd/", "/var/lib/containerd/*/", "/run/netns/cni-", "/var/run/netns/cni-"},
		},
	}
}

// KubeletGroup is the control group of all pods, and the unit that systemd has for it.
const KubeletGroup = "kubepods.slice"

// speakerPorts are those of a pod that uses the host's network: MetalLB's speakers check by them
// which nodes can announce an address.
func speakerPorts() []Port {
	wanted := func(inv inventory.Inventory) bool { return len(inv.LoadBalancer.Addresses) > 0 }
	return []Port{
		{Network: "tcp", Number: 7946, For: "load balancer", From: nodes(), Wanted: wanted},
		{Network: "udp", Number: 7946, For: "load balancer", From: nodes(), Wanted: wanted},
	}
}

// exporterPort is that of the pods of the add-on monitoring on each node, which use the host's
// network.
func exporterPort() Port {
	return Port{Network: "tcp", Number: 10262, For: "monitoring", From: controlPlane(), Wanted: func(inv inventory.Inventory) bool {
		_, on := inv.Addon(catalogue.Monitoring)
		return on
	}}
}

// Kubelet is the Kubernetes node agent.
func Kubelet() Service {
	return Service{
		Unit: templates.KubeletService, Roles: nodes(),
		Ports: append([]Port{
			{Network: "tcp", Number: 10250, For: "kubelet", From: controlPlane()},
			{Network: "tcp", Number: KubeletHealthPort, For: "health"},
			exporterPort(),
		}, speakerPorts()...),
		Inputs: []string{
			templates.KubeletConfigPath, templates.KubeletConf, program("kubelet"),
			pkiFile(pki.Kubernetes.CertFile()), pkiFile(pki.KubeletServing.CertFile()),
		},
		Data:   templates.KubeletDir,
		Leaves: []string{"/var/log/pods", "/var/log/containers", "/usr/libexec/kubernetes"},
		Kernel: Kernel{
			Groups: []string{KubeletGroup},
			Mounts: []string{templates.KubeletDir + "/pods/", templates.KubeletDir + "/plugins/"},
		},
	}
}

// tunnelPorts are the ports of the pod network between hosts. Without tunnels it has none.
func tunnelPorts() []Port {
	port := func(number int, wanted func(inventory.Network) bool) Port {
		return Port{
			Network: "udp", Number: number, For: "pod network", From: nodes(), // the kernel listens
			Wanted: func(inv inventory.Inventory) bool { return wanted(inv.Network) },
		}
	}
	encrypted := func(is6 bool) func(inventory.Network) bool {
		return func(n inventory.Network) bool {
			return n.Backend == inventory.WireGuard && slices.ContainsFunc(n.Pods, func(p netip.Prefix) bool { return p.Addr().Is6() == is6 })
		}
	}
	return []Port{
		port(templates.VXLANPort, func(n inventory.Network) bool { return n.Backend == "" || n.Backend == inventory.VXLAN }),
		port(templates.WireGuardPort, encrypted(false)),
		port(templates.WireGuardV6Port, encrypted(true)),
	}
}

// Flanneld connects the pods of all nodes. Where hosts share a link it makes routes,
// which the networks of FlannelSubnetEnv identify.
func Flanneld() Service {
	return Service{
		Unit: templates.FlanneldService, Roles: nodes(),
		Wanted: func(inv inventory.Inventory) bool { return inv.Network.CNI != inventory.CustomCNI },
		Ports:  tunnelPorts(),
		Inputs: []string{
			templates.FlannelConf, templates.FlannelNetConfPath, program("flanneld"),
			pkiFile(pki.Flannel("").CertFile()), pkiFile(pki.Kubernetes.CertFile()),
		},
		Leaves: []string{"/run/flannel", "/run/muster-cni"},
		Kernel: Kernel{
			Links:  []string{"flannel.1", "flannel-v6.1", "flannel-wg", "flannel-wg-v6"},
			Tables: []string{"ip flannel-ipv4", "ip6 flannel-ipv6"}, // of earlier versions
		},
	}
}

// Reconciler keeps the pod network's state in the kernel.
func Reconciler() Service {
	return Service{
		Unit: templates.ReconcilerService, Roles: nodes(),
		Inputs: []string{
			templates.ReconcilerConfigPath, program("muster-node"),
			pkiFile(pki.Flannel("").CertFile()), pkiFile(pki.Kubernetes.CertFile()),
		},
		Kernel: Kernel{
			Links:  []string{templates.PodBridge},
			Tables: []string{"inet " + templates.PodTable, "ip cni_hostport", "ip6 cni_hostport"},
			// The host must not answer for its former pods.
			Cleanup: []string{program("muster-node"), "cni", "--release"}, CleanupFor: []string{templates.UnderlayPath},
		},
	}
}

// Balancer relays a node's connections to the API servers that are ready. It follows
// its configuration, which therefore is no input.
func Balancer() Service {
	return Service{
		Unit: templates.BalancerService, Roles: nodes(),
		Ports:  []Port{{Network: "tcp", Number: templates.LocalAPIPort, For: "API servers, for this node"}},
		Inputs: []string{program("muster-node")},
		Leaves: []string{"/var/lib/muster-balancer", "/run/muster-balancer"},
	}
}

// proxyPorts returns the ports of a service proxy of either kind.
func proxyPorts() []Port {
	return []Port{
		{Network: "tcp", Number: 10249, For: "metrics"},
		{Network: "tcp", Number: 10256, For: "health"}, // asked by load balancers
	}
}

// Proxier is muster's service proxy.
func Proxier() Service {
	return Service{
		Unit: templates.ProxierService, Roles: nodes(),
		Wanted: func(inv inventory.Inventory) bool {
			return inv.Network.Proxy != inventory.KubeProxy && inv.Network.Proxy != inventory.NoProxy
		},
		Ports: proxyPorts(),
		Inputs: []string{
			templates.ProxierConf, templates.ProxierConfigPath, program("muster-proxier"),
			pkiFile(pki.Proxier("").CertFile()), pkiFile(pki.Kubernetes.CertFile()),
		},
		Leaves: []string{"/var/lib/muster-proxier", "/run/muster-proxier"},
		Kernel: Kernel{Cleanup: []string{program("muster-proxier"), "--cleanup"}},
	}
}

// KubeProxy is the service proxy of Kubernetes. Its own cleanup also deletes the virtual
// servers of other programs, so it runs only on hosts where kube-proxy had some, or had rules
// of iptables.
func KubeProxy() Service {
	return Service{
		Unit: templates.KubeProxyService, Roles: nodes(),
		Wanted: func(inv inventory.Inventory) bool { return inv.Network.Proxy == inventory.KubeProxy },
		Ports:  proxyPorts(),
		Inputs: []string{
			templates.ProxierConf, templates.KubeProxyConfigPath, program("kube-proxy"),
			pkiFile(pki.Proxier("").CertFile()), pkiFile(pki.Kubernetes.CertFile()),
		},
		Leaves: []string{templates.KubeProxyRunDir},
		Kernel: Kernel{
			Tables:     []string{"ip kube-proxy", "ip6 kube-proxy"},
			Cleanup:    []string{program("kube-proxy"), "--cleanup"},
			CleanupFor: []string{templates.KubeProxyMark(inventory.IPTables), templates.KubeProxyMark(inventory.IPVS)},
		},
	}
}

// NetworkPolicies holds the connections of pods after a boot, until the add-on enforces policies.
// The second table is that of the add-on.
func NetworkPolicies() Service {
	return Service{
		Unit: templates.NetworkPoliciesService, Roles: nodes(),
		Wanted: func(inv inventory.Inventory) bool { _, on := inv.Addon(catalogue.NetworkPolicies); return on },
		Kernel: Kernel{Tables: []string{"inet muster-hold", "inet kube-network-policies"}},
	}
}

func pkiFile(name string) string { return templates.PKIDir + "/" + name }
