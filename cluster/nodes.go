// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/muster-project/muster/agent/protocol"
	"github.com/muster-project/muster/diagnose"
	"github.com/muster-project/muster/etcd"
	"github.com/muster-project/muster/host"
	"github.com/muster-project/muster/internal/errtree"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases"
	"github.com/muster-project/muster/pool"
	"github.com/muster-project/muster/remote"
	"github.com/muster-project/muster/remote/ssh"
	"github.com/muster-project/muster/templates"
)

// Runner runs a program on a host and returns its standard output.
type Runner interface {
	Run(ctx context.Context, host string, argv ...string) ([]byte, error)
}

// querying is a pool for callers that run only programs which change nothing.
type querying struct{ *pool.Pool }

func (q querying) Run(ctx context.Context, host string, argv ...string) ([]byte, error) {
	if argv[0] == templates.BinDir+"/kubectl" { // it is the fallback of get, and may print much
		return q.Pool.Run(ctx, host, argv...)
	}
	return q.Query(ctx, host, argv...)
}

// getter reads from the API server by the muster-node of a host.
type getter interface {
	Get(ctx context.Context, name string, as host.Credentials, path string) ([]byte, error)
}

// kubectl runs kubectl with the administrator's rights on a control plane: it works
// without a kubeconfig and without a way to the API from here.
func kubectl(ctx context.Context, inv inventory.Inventory, r Runner, host string, args ...string) ([]byte, error) {
	return r.Run(ctx, host, kubectlCommand(inv, append([]string{"--request-timeout=30s"}, args...)...)...)
}

// kubectlCommand returns the command line of kubectl with the administrator's rights.
func kubectlCommand(inv inventory.Inventory, args ...string) []string {
	as := phases.Cluster{Inventory: inv}.AsAdmin()
	return append([]string{
		templates.BinDir + "/kubectl", "--server=" + as.Server, "--certificate-authority=" + as.CA,
		"--client-certificate=" + as.Cert, "--client-key=" + as.Key, "--cache-dir=/run/muster/kubectl",
	}, args...)
}

// commandNotFound is what a shell exits with when there is no such program.
const commandNotFound = 127

// get returns what the API server has at a path, from the first of the named control
// planes that answers.
func get(ctx context.Context, inv inventory.Inventory, control []string, r Runner, path string) ([]byte, error) {
	return firstAnswer(ctx, control, func(ctx context.Context, name string) ([]byte, error) {
		// kubectl takes a second to start, and works without muster-node.
		if agents, ok := r.(getter); ok {
			if out, err := agents.Get(ctx, name, phases.Cluster{Inventory: inv}.AsAdmin(), path); err == nil {
				return out, nil
			} else if errtree.Has[*protocol.TooLongError](err) {
				return nil, fmt.Errorf("%w: %w", kube.ErrTooLarge, err)
			}
		}
		// One request: `get nodes` first asks what the API server has.
		out, err := kubectl(ctx, inv, r, name, "get", "--raw", path)
		var exit *remote.ExitError
		if errors.As(err, &exit) && exit.Code == commandNotFound {
			err = errors.New("there is no cluster on it: `muster init` installs one")
		} else if exit != nil {
			exit.Cmd = "kubectl on " + name // its options would hide the reason
		} else if errors.Is(err, ssh.ErrTooLong) {
			err = fmt.Errorf("%w: %w", kube.ErrTooLarge, err)
		}
		return out, err
	})
}

// fromAny is get for package kube.
func fromAny(ctx context.Context, inv inventory.Inventory, control []string, r Runner) kube.Get {
	return func(path string) ([]byte, error) { return get(ctx, inv, control, r, path) }
}

// Nodes returns the cluster's nodes by name, from the first of the named control
// planes that answers.
func Nodes(ctx context.Context, inv inventory.Inventory, control []string, r Runner) (map[string]diagnose.Node, error) {
	all, err := kube.List[diagnose.Node](fromAny(ctx, inv, control, r), kube.Nodes)
	if err != nil {
		return nil, err
	}
	nodes := make(map[string]diagnose.Node, len(all))
	for _, n := range all {
		nodes[n.Metadata.Name] = n
	}
	return nodes, nil
}

// formerControlPlanes returns the nodes that are control planes and that the inventory does
// not have as such: the programs there work until the hosts are reset.
func (s State) formerControlPlanes(inv inventory.Inventory) []string {
	var former []string
	for name, node := range s.Nodes {
		_, is := node.Metadata.Labels[inventory.ControlPlane.Label()]
		f, asked := s.Facts[name]
		wasReset := asked && f.Cluster == ""
		if h, _ := inv.Host(name); is && !wasReset && !h.Has(inventory.ControlPlane) {
			former = append(former, name)
		}
	}
	slices.Sort(former)
	return former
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
	return slices.DeleteFunc(union(slices.Collect(maps.Keys(nodes)), running), func(name string) bool {
		_, listed := inv.Host(name)
		return listed
	})
}

// unregistered returns the hosts of the cluster that run a kubelet and have no node.
func (s State) unregistered(inv inventory.Inventory) []string {
	if s.Nodes == nil {
		return nil
	}
	var all []string
	for _, h := range inv.Hosts {
		if _, is := s.Nodes[h.Name]; !is && h.IsNode() && s.Facts[h.Name].Cluster == inv.Cluster {
			all = append(all, h.Name)
		}
	}
	return all
}
