// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"context"
	"io"
	"time"

	"github.com/muster-project/muster/internal/health/diagnose/connectivity"
	"github.com/muster-project/muster/internal/health/diagnose/objects"
	"github.com/muster-project/muster/internal/health/diagnose/service"
	"github.com/muster-project/muster/internal/health/diagnose/stuck"
	"github.com/muster-project/muster/internal/health/inspect"
	"github.com/muster-project/muster/internal/hostconn"
	"github.com/muster-project/muster/remote"
)

type (
	// Bench is how fast the network between two nodes is; it is what `muster bench network -o json` prints.
	Bench = inspect.Bench
	// BenchPath is how fast one path is.
	BenchPath = inspect.BenchPath
	// WayTo is a Service, and from where connections to it are tried.
	WayTo = inspect.WayTo
	// Unit is a systemd unit of a host, as `systemctl show` reports it.
	Unit = inspect.Unit
	// Release is one version of an artifact of the bundle, with the hosts that have it.
	Release = inspect.Release
	// Container names a container of a pod.
	Container = inspect.Container
	// Vulnerabilities are the known vulnerabilities of the programs on hosts; it is what `muster
	// vulnerabilities -o json` prints.
	Vulnerabilities = inspect.Vulnerabilities
	// UnknownHost is a host that did not list its programs, with the reason.
	UnknownHost = inspect.UnknownHost
	// Vulnerability is one of a module, with the programs that have this module.
	Vulnerability = inspect.Vulnerability
	// VulnerableProgram is a program with a vulnerability.
	VulnerableProgram = inspect.VulnerableProgram
	// InBundle is whether an installation from the bundle removes a vulnerability.
	InBundle = inspect.InBundle
	// Programs are the Go programs of the bundle; a *bundle.Bundle is one.
	Programs = inspect.Programs
)

// The values of InBundle.
const (
	BundleFixed      = inspect.BundleFixed      // the bundle has the program without the vulnerability
	BundleVulnerable = inspect.BundleVulnerable // the bundle has the program with the vulnerability
	BundleWithout    = inspect.BundleWithout    // muster has not installed the program
)

func (c *Cluster) inspected() *inspect.Cluster {
	return &inspect.Cluster{Inventory: c.Inventory, Pool: c.Pool}
}

// Bench measures the network from one node to another, each value for a time. Without names these are
// the first two workers, or the first two nodes if there are fewer workers. With the same name twice, and
// in a cluster of one node, it measures the paths within that node. With underlay the test pods have
// addresses of the machines' network, which is an error in a cluster without those.
func (c *Cluster) Bench(ctx context.Context, nodes []string, each time.Duration, underlay bool) (Bench, error) {
	return inspect.BenchNetwork(ctx, c.Inventory, c.Pool, nodes, each, underlay)
}

// Connectivity tests connections between the named nodes, or between all. Each tries as many others
// as peers says; 0 is all in small clusters. With underlay the test pods have addresses of the machines'
// network, which is an error in a cluster without those.
func (c *Cluster) Connectivity(ctx context.Context, nodes []string, peers int, underlay bool) (connectivity.Report, error) {
	// A slow host must not spend podTime on the start of its muster-node. Later calls return the errors.
	_ = c.Pool.Reach(ctx, c.involved(nodes))
	return inspect.TestConnectivity(ctx, c.Inventory, c.Pool, nodes, peers, underlay)
}

// Service follows the way to a Service.
func (c *Cluster) Service(ctx context.Context, to WayTo) (service.Report, error) {
	return inspect.DiagnoseService(ctx, c.Inventory, c.Pool, to)
}

// Stuck finds what is not deleted, or does not start, in a namespace or in all.
func (c *Cluster) Stuck(ctx context.Context, namespace string) (stuck.Report, error) {
	return c.inspected().Stuck(ctx, namespace)
}

// Units returns the units that should run on a host.
func (c *Cluster) Units(ctx context.Context, host string) ([]Unit, error) {
	return c.inspected().Units(ctx, host)
}

// Journal returns the last lines that a unit has logged on a host. For a timer they are those of its service.
func (c *Cluster) Journal(ctx context.Context, host, unit string, lines int) (string, error) {
	return c.inspected().Journal(ctx, host, unit, lines)
}

// Releases returns what the hosts have, sorted by artifact and version. The errors are those of the hosts that did
// not answer.
func (c *Cluster) Releases(ctx context.Context) ([]Release, []*hostconn.HostError) {
	return inspect.Releases(ctx, c.Pool, c.Names())
}

// InPod runs a program of a pod's host in the network of the pod, and copies its output to out. The
// end of what it writes to its standard error is written to errOut when it has ended. Without a
// program, InPod writes the pod's packets in the format of pcap, until ctx ends.
func (c *Cluster) InPod(ctx context.Context, namespace, name string, out, errOut io.Writer, argv ...string) error {
	return c.inspected().InPod(ctx, namespace, name, out, errOut, argv...)
}

// API returns a reader of the cluster's objects, with the administrator's rights. It waits for the first control
// plane that can be reached.
func (c *Cluster) API(ctx context.Context) objects.Getter {
	return c.inspected().API(ctx)
}

// PodLog returns the last lines of a container, each after its time. With previous they are those before its last restart.
func (c *Cluster) PodLog(ctx context.Context, of Container, lines int, previous bool) (string, error) {
	return c.inspected().PodLog(ctx, of, lines, previous)
}

// Shell starts a shell in a container. It is `kubectl exec` on a control plane whose API server answers, so the
// administrator's key stays there, and the audit log has the request. The caller closes it, also after the end of ctx.
func (c *Cluster) Shell(ctx context.Context, in Container, size remote.Size) (remote.Terminal, error) {
	return c.inspected().Shell(ctx, in, size)
}

// Explain returns how the proxier of a node forwards a Service, and why: a text for people.
func (c *Cluster) Explain(ctx context.Context, node, namespace, name string) (string, error) {
	return c.inspected().Explain(ctx, node, namespace, name)
}

// Vulnerabilities returns the known vulnerabilities of the programs on the named hosts; see
// vulnerability.Find for the database.
func (c *Cluster) Vulnerabilities(ctx context.Context, database string, hosts []string) (Vulnerabilities, error) {
	return inspect.FindVulnerabilities(ctx, c.Pool, c.Pool.Bundle, Vulnerabilities{Cluster: c.Inventory.Cluster}, database, hosts)
}
