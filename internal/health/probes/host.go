// SPDX-License-Identifier: Apache-2.0

package probes

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"github.com/muster-project/muster/internal/agent/facts"
	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/health/diagnose"
	"github.com/muster-project/muster/internal/health/fault"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/step/hoststep"
	"github.com/muster-project/muster/internal/units"
	"github.com/muster-project/muster/templates"
)

// disks finds a directory in which a service cannot write.
func disks(h *host.Host, present []units.Service) *diagnose.Finding {
	const minFree = 4 << 20
	dirs := []string{"/run", "/var/log", "/var/lib/muster", templates.PKIDir, templates.BackupDir}
	for _, s := range present {
		dirs = append(append(dirs, s.Data), s.Leaves...)
	}
	for _, dir := range dirs {
		var stat unix.Statfs_t
		written := strings.HasPrefix(dir, "/var/") || strings.HasPrefix(dir, "/run") || dir == templates.PKIDir
		if !written || unix.Statfs(h.Path(dir), &stat) != nil {
			continue
		}
		if err := unix.Access(h.Path(dir), unix.W_OK); err != nil {
			f := diagnose.About(dir, fault.DiskReadOnly, fmt.Sprintf("%s cannot be written: %v", dir, err))
			if errors.Is(err, unix.EPERM) { // access(2)
				f.Remedy = "`chattr -i " + dir + "` on HOST removes its immutable flag"
			}
			return f
		}
		if stat.Blocks > 0 && stat.Bavail*uint64(stat.Bsize) < minFree {
			return diagnose.About(dir, fault.DiskFull, "the file system that holds "+dir+" is full")
		}
		if stat.Files > 0 && stat.Ffree == 0 {
			f := diagnose.About(dir, fault.DiskFull, "the file system that holds "+dir+" is full: it has no inodes left")
			f.Remedy = "delete files that are not needed: `df -i " + dir + "` on HOST counts the inodes, and `du --inodes -x / | sort -n | tail` finds the directories with the most"
			return f
		}
	}
	return nil
}

// conntrack finds a table of connections that is 90 % full.
func conntrack(h *host.Host) *diagnose.Finding {
	used, _ := strconv.Atoi(read(h, "/proc/sys/net/netfilter/nf_conntrack_count")) // 0 without the module
	limit, _ := strconv.Atoi(read(h, "/proc/sys/net/netfilter/nf_conntrack_max"))
	if limit == 0 || used*10 < limit*9 {
		return nil
	}
	return diagnose.About("", fault.ConntrackFull, fmt.Sprintf("the conntrack table has %d of %d entries, and the kernel drops new connections when it is full", used, limit))
}

// upstream finds pods of CoreDNS that forward to name servers which the host no longer has.
func upstream(h *host.Host) *diagnose.Finding {
	pods, _ := hoststep.CurrentNameServers{}.Outdated(h) // a damaged configuration is drift
	if len(pods) == 0 {
		return nil
	}
	return diagnose.About("", fault.DNSUpstream, "CoreDNS still has the previous name servers of this host", pods...)
}

func readNode(ctx context.Context, h *host.Host) (diagnose.Node, error) {
	if err := allServersDead(h); err != nil {
		return diagnose.Node{}, err
	}
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	return kube.Read[diagnose.Node](kube.Reader(ctx, h.API, asKubelet), kube.Object(kube.Nodes, "", field(h, facts.ClusterFile, "host")))
}

// refusedNode returns a finding if an error of readNode is the API server's decision. Other errors fail the balancer's probe.
func refusedNode(h *host.Host, err error) *diagnose.Finding {
	if kube.IsNotFound(err) {
		return diagnose.Absent(field(h, facts.ClusterFile, "host"))
	}
	if status, ok := errors.AsType[*kube.StatusError](err); ok && status.Code == http.StatusForbidden {
		return diagnose.About("", fault.KubeletSilent, "the kubelet may not read its Node", err.Error())
	}
	return nil
}

// heartbeat finds a kubelet that does not renew its Lease. If that happens on all nodes, they stay Ready for many minutes (kube.ContactLease).
func heartbeat(ctx context.Context, h *host.Host) *diagnose.Finding {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	if err := repeat(ctx, h, hasLease, timeout); err != nil {
		return diagnose.About("", fault.HeartbeatLost, "the kubelet's heartbeats do not arrive", err.Error())
	}
	return nil
}

// hasLease compares times of this host's own clock.
func hasLease(ctx context.Context, h *host.Host) error {
	type spec struct {
		RenewTime            time.Time
		LeaseDurationSeconds float64
	}
	path := kube.Object(kube.Leases, kube.NodeLeaseNamespace, field(h, facts.ClusterFile, "host"))
	lease, err := kube.Read[struct{ Spec spec }](kube.Reader(ctx, h.API, asKubelet), path)
	if err == nil && h.Now().Sub(lease.Spec.RenewTime).Seconds() > lease.Spec.LeaseDurationSeconds {
		return errors.New("its Lease has expired")
	}
	return err
}
