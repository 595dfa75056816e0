// SPDX-License-Identifier: Apache-2.0

package query

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/muster-project/muster/addons"
	"github.com/muster-project/muster/internal/agent/facts"
	"github.com/muster-project/muster/internal/agent/protocol"
	"github.com/muster-project/muster/internal/daemon/etcd"
	"github.com/muster-project/muster/internal/errtree"
	"github.com/muster-project/muster/internal/health/diagnose"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/internal/step/certstep"
	"github.com/muster-project/muster/internal/workerpool"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases"
	"github.com/muster-project/muster/remote"
	"github.com/muster-project/muster/remote/ssh"
	"github.com/muster-project/muster/templates"
)

// Getter reads from the API server by the muster-node of a host.
type Getter interface {
	Get(ctx context.Context, name string, as kube.Credentials, path string) ([]byte, error)
}

// Kubectl runs kubectl with the administrator's rights on a control plane: it works
// without a kubeconfig and without a way to the API from here.
func Kubectl(ctx context.Context, inv inventory.Inventory, r Runner, host string, args ...string) ([]byte, error) {
	return r.Run(ctx, host, KubectlCommand(inv, append([]string{"--request-timeout=30s"}, args...)...)...)
}

// KubectlCommand returns the command line of kubectl with the administrator's rights.
func KubectlCommand(inv inventory.Inventory, args ...string) []string {
	as := phases.Cluster{Inventory: inv}.AsAdmin()
	return append([]string{
		templates.BinDir + "/kubectl", "--server=" + as.Server, "--certificate-authority=" + as.CA,
		"--client-certificate=" + as.Cert, "--client-key=" + as.Key, "--cache-dir=/run/muster/kubectl",
	}, args...)
}

// Get returns what the API server has at a path, from the first of the named control
// planes that answers.
func Get(ctx context.Context, inv inventory.Inventory, control []string, r Runner, path string) ([]byte, error) {
	return First(ctx, control, func(ctx context.Context, name string) ([]byte, error) {
		// kubectl takes a second to start, and works without muster-node.
		var answered error
		if agents, ok := r.(Getter); ok {
			if out, err := agents.Get(ctx, name, phases.Cluster{Inventory: inv}.AsAdmin(), path); err == nil {
				return out, nil
			} else if errtree.Has[*protocol.TooLongError](err) {
				return nil, fmt.Errorf("%w: %w", kube.ErrTooLarge, err)
			} else if errtree.Has[*protocol.RemoteError](err) {
				answered = err
			}
		}
		// One request: `get nodes` first asks what the API server has.
		out, err := Kubectl(ctx, inv, r, name, "get", "--raw", path)
		var exit *remote.ExitError
		if errors.As(err, &exit) && exit.Code == CommandNotFound {
			err = errors.New("there is no cluster on it: `muster init` installs one")
			if _, unmarked := r.Run(ctx, name, "test", "-e", facts.ClusterFile); unmarked == nil { // only kubectl is missing
				err = cmp.Or(answered, err)
			}
		} else if exit != nil {
			exit.Cmd = "kubectl on " + name // its options would hide the reason
		} else if errors.Is(err, ssh.ErrTooLong) {
			err = fmt.Errorf("%w: %w", kube.ErrTooLarge, err)
		}
		return out, err
	})
}

// FromAny is get for package kube.
func FromAny(ctx context.Context, inv inventory.Inventory, control []string, r Runner) kube.Get {
	return func(path string) ([]byte, error) { return Get(ctx, inv, control, r, path) }
}

// Nodes returns the cluster's nodes by name, from the first of the named control
// planes that answers.
func Nodes(ctx context.Context, inv inventory.Inventory, control []string, r Runner) (map[string]diagnose.Node, error) {
	all, err := kube.List[diagnose.Node](FromAny(ctx, inv, control, r), kube.Nodes)
	if err != nil {
		return nil, err
	}
	nodes := make(map[string]diagnose.Node, len(all))
	for _, n := range all {
		nodes[n.Metadata.Name] = n
	}
	return nodes, nil
}

// NetworkPolicies returns the namespace/name of each NetworkPolicy.
func NetworkPolicies(get kube.Get) ([]string, error) {
	var names []string
	err := kube.Each(get, kube.NetworkPolicies, func(p kube.Any) { names = append(names, p.Metadata.Namespace+"/"+p.Metadata.Name) })
	return names, err
}

// Abandoned returns those of Unlisted that muster has installed, and that no pool will take care of. They keep their
// pods and credentials, and miss all upgrades. Other programs may register nodes, too.
func Abandoned(inv inventory.Inventory, nodes map[string]diagnose.Node, members []etcd.Member) []string {
	return slices.DeleteFunc(Unlisted(inv, nodes, members), func(name string) bool {
		node, isNode := nodes[name]
		return isNode && len(certstep.NotedFingerprints(node.Metadata.Annotations)) == 0 || workerpool.LeftOutWarning(inv, name) != ""
	})
}

// Unlisted returns the names of nodes and members of etcd that the inventory does not
// have, sorted.
func Unlisted(inv inventory.Inventory, nodes map[string]diagnose.Node, members []etcd.Member) []string {
	var running []string
	for _, m := range members {
		if m.Name != "" { // it has run
			running = append(running, m.Name)
		}
	}
	running = slices.AppendSeq(running, maps.Keys(nodes))
	slices.Sort(running)
	inv = inv.Indexed()
	return slices.DeleteFunc(slices.Compact(running), func(name string) bool {
		_, listed := inv.Host(name)
		return listed || slices.ContainsFunc(inv.Pools, func(p inventory.Pool) bool { return slices.Contains(p.Pending, name) })
	})
}

// Revocations returns the machines that have left the cluster, and the people, whose certificates
// are refused, from the first of the named control planes that answers.
func Revocations(ctx context.Context, inv inventory.Inventory, control []string, r Runner) ([]pki.Revocation, error) {
	return addons.ListRevocations("", FromAny(ctx, inv, control, r))
}
