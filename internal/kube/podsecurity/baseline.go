// SPDX-License-Identifier: Apache-2.0

// Package podsecurity finds the workloads whose pods the baseline Pod Security Standard rejects.
//
// It follows k8s.io/pod-security-admission/policy, whose types are too large for muster-node. The module
// templates/oracle compares the two.
package podsecurity

import (
	"cmp"
	"slices"
	"strings"

	"github.com/muster-project/muster/internal/kube"
)

// EnforceLabel is the label with which a namespace chooses its standard.
const EnforceLabel = "pod-security.kubernetes.io/enforce"

// Pod has the fields of a pod or a pod template that the baseline standard restricts.
type Pod struct {
	Metadata kube.Meta
	Spec     podSpec
}

type podSpec struct {
	HostNetwork, HostPID, HostIPC                   bool
	HostUsers                                       *bool
	SecurityContext                                 securityContext
	Volumes                                         []struct{ HostPath *struct{} }
	InitContainers, Containers, EphemeralContainers []container
}

type container struct {
	SecurityContext                             securityContext
	Ports                                       []struct{ HostPort int }
	LivenessProbe, ReadinessProbe, StartupProbe handler
	Lifecycle                                   struct{ PostStart, PreStop handler }
}

type handler struct{ HTTPGet, TCPSocket struct{ Host string } }

// securityContext is that of a pod or of a container.
type securityContext struct {
	Privileged                      bool
	ProcMount                       string
	Capabilities                    struct{ Add []string }
	SELinuxOptions                  struct{ Type, User, Role string }
	SeccompProfile, AppArmorProfile struct{ Type string }
	WindowsOptions                  struct{ HostProcess bool }
	Sysctls                         []struct{ Name string }
}

var (
	allowedCapabilities = []string{
		"AUDIT_WRITE", "CHOWN", "DAC_OVERRIDE", "FOWNER", "FSETID", "KILL", "MKNOD", "NET_BIND_SERVICE", "SETFCAP", "SETGID", "SETPCAP", "SETUID", "SYS_CHROOT",
	}
	allowedSELinuxTypes = []string{"", "container_t", "container_init_t", "container_kvm_t", "container_engine_t"}
	// allowedSysctls are those that every supported version of Kubernetes allows.
	allowedSysctls = []string{
		"kernel.shm_rmid_forced", "net.ipv4.ip_local_port_range", "net.ipv4.ip_local_reserved_ports", "net.ipv4.ip_unprivileged_port_start",
		"net.ipv4.ping_group_range", "net.ipv4.tcp_fin_timeout", "net.ipv4.tcp_keepalive_intvl", "net.ipv4.tcp_keepalive_probes",
		"net.ipv4.tcp_keepalive_time", "net.ipv4.tcp_rmem", "net.ipv4.tcp_syncookies", "net.ipv4.tcp_wmem",
	}
)

// Violation returns the first feature of a pod that the standard forbids, such as "a hostPath volume", or "".
func (p Pod) Violation() string {
	spec := p.Spec
	userNamespace := spec.HostUsers != nil && !*spec.HostUsers
	found := spec.SecurityContext.violation(userNamespace)
	for _, c := range slices.Concat(spec.InitContainers, spec.Containers, spec.EphemeralContainers) {
		found = cmp.Or(found, c.SecurityContext.violation(userNamespace), c.violation())
	}
	switch {
	case found != "":
		return found
	case spec.HostNetwork, spec.HostPID, spec.HostIPC:
		return "a namespace of the host"
	case slices.ContainsFunc(spec.Volumes, func(v struct{ HostPath *struct{} }) bool { return v.HostPath != nil }):
		return "a hostPath volume"
	}
	for key, profile := range p.Metadata.Annotations {
		confined := profile == "" || profile == "runtime/default" || strings.HasPrefix(profile, "localhost/")
		if strings.HasPrefix(key, "container.apparmor.security.beta.kubernetes.io/") && !confined {
			return "an unconfined AppArmor profile"
		}
	}
	return ""
}

func (c container) violation() string {
	for _, port := range c.Ports {
		if port.HostPort != 0 {
			return "a hostPort"
		}
	}
	for _, h := range []handler{c.LivenessProbe, c.ReadinessProbe, c.StartupProbe, c.Lifecycle.PostStart, c.Lifecycle.PreStop} {
		if h.HTTPGet.Host != "" || h.TCPSocket.Host != "" {
			return "a probe or hook with a host"
		}
	}
	return ""
}

func (s securityContext) violation(userNamespace bool) string {
	for _, name := range s.Capabilities.Add {
		if !slices.Contains(allowedCapabilities, name) {
			return "the capability " + name
		}
	}
	for _, sysctl := range s.Sysctls {
		if !slices.Contains(allowedSysctls, sysctl.Name) {
			return "the sysctl " + sysctl.Name
		}
	}
	switch label := s.SELinuxOptions; {
	case s.Privileged, s.WindowsOptions.HostProcess:
		return "a privileged container"
	case s.ProcMount != "" && s.ProcMount != "Default" && !userNamespace:
		return "an unmasked /proc"
	case !slices.Contains(allowedSELinuxTypes, label.Type), label.User != "", label.Role != "":
		return "a custom SELinux label"
	case s.SeccompProfile.Type == "Unconfined":
		return "an unconfined seccomp profile"
	case s.AppArmorProfile.Type == "Unconfined":
		return "an unconfined AppArmor profile"
	}
	return ""
}
