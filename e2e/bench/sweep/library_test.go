// SPDX-License-Identifier: Apache-2.0

package sweep

import (
	"context"
	"errors"
	"log"
	"os"
	"testing"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/fleet"
	"github.com/muster-project/muster/phases/leave"
)

// methodVariable makes this test program call one method of the libraries, so that it is measured in a process of its own.
const methodVariable = "MUSTER_SWEEP_METHOD"

func TestMain(m *testing.M) {
	method := os.Getenv(methodVariable)
	if method == "" {
		os.Exit(m.Run())
	}
	if err := call(context.Background(), method, os.Getenv("MUSTER_INVENTORY")); err != nil {
		log.Fatal(err)
	}
}

// methods measures methods of the libraries.
func (o operator) methods(names ...string) {
	self, err := os.Executable()
	must(o.B, err)
	for _, name := range names {
		cmd := o.command(self)
		cmd.Env = append(cmd.Env, methodVariable+"="+name)
		o.measure("Go: `"+name+"`", cmd, []int{0})
	}
}

// call calls a method as its example does.
func call(ctx context.Context, method, file string) error {
	drain := leave.Drain{Timeout: cluster.DefaultDrainTimeout}
	if method == "Fleet.Apply" {
		return applyFleet(ctx, file, drain)
	}
	c, err := cluster.Open(file, cluster.Options{Confirm: cluster.Yes})
	if err != nil {
		return err
	}
	defer c.Close()
	switch method {
	case "Cluster.Init":
		_, err = c.Init(ctx)
	case "Cluster.Apply":
		_, err = c.Apply(ctx, cluster.ApplyOptions{})
	case "Cluster.Upgrade":
		_, err = c.Upgrade(ctx, cluster.VersionOptions{})
	case "Cluster.Remove":
		_, err = c.Remove(ctx, cluster.Remove{Hosts: []string{"w-2"}, Drain: drain})
	default:
		err = errors.New("unknown method " + method)
	}
	return err
}

func applyFleet(ctx context.Context, file string, drain leave.Drain) error {
	clusters, err := fleet.List{Paths: []string{file}}.Clusters()
	waves, invalid := fleet.ParseStrategy("100%")
	if err := errors.Join(err, invalid); err != nil {
		return err
	}
	f := fleet.Fleet{Clusters: clusters, AtOnce: 8}
	proposal, err := f.Propose(ctx, cluster.Converge{Drain: drain}, waves)
	if err != nil {
		return err
	}
	for _, r := range f.Apply(ctx, proposal, 0, nil).Results {
		err = errors.Join(err, r.Err)
	}
	return err
}
