// SPDX-License-Identifier: Apache-2.0

// The examples of package cluster in commit 2e888a9e. They only have to compile, and are never changed.

package released_test

import (
	"context"
	"errors"
	"log"
	"os"
	"slices"

	"github.com/muster-project/muster/backup"
	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/phases/leave"
	"github.com/muster-project/muster/plan"
)

func ExampleCluster_Init() {
	c, err := cluster.Open("muster.yaml", cluster.Options{Events: func(e cluster.Event) {
		if e.Text != "" {
			log.Print(e.Text)
		}
	}})
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()
	if _, err := c.Init(context.Background()); err != nil {
		log.Print(err)
	} else if _, _, err := c.MergeKubeconfig(context.Background(), cluster.Kubeconfig{}); err != nil {
		log.Print(err)
	}
}

func ExampleCluster_Apply() {
	c, err := cluster.Open("muster.yaml", cluster.Options{})
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()
	r, err := c.Apply(context.Background(), cluster.ApplyOptions{})
	if left, ok := errors.AsType[*cluster.LeftOutError](err); ok && r.Done {
		log.Printf("%d steps changed; unreachable: %v", r.Report.Changed, left.Hosts)
	} else if err != nil {
		log.Print(err)
	}
}

func ExampleCluster_Upgrade() {
	c, err := cluster.Open("muster.yaml", cluster.Options{Confirm: cluster.Yes})
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()
	r, err := c.Upgrade(context.Background(), cluster.VersionOptions{To: "1.37"})
	if err != nil && !r.Done && r.Report.Changed > 0 {
		_, failed := c.Rollback(context.Background(), cluster.VersionOptions{})
		err = errors.Join(err, failed)
	}
	log.Print(c.Inventory.Kubernetes, err)
}

// The question has what would be lost.
func ExampleCluster_Remove() {
	keepBackups := func(_ context.Context, q cluster.Question) error {
		if slices.ContainsFunc(q.Losses, func(l plan.Loss) bool { return l.Kind == plan.LossBackups }) {
			return errors.New("the host has backups")
		}
		return nil
	}
	c, err := cluster.Open("muster.yaml", cluster.Options{Confirm: keepBackups})
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()
	g := cluster.Remove{Hosts: []string{"w-2"}, Drain: leave.Drain{Timeout: cluster.DefaultDrainTimeout}}
	if _, err := c.Remove(context.Background(), g); err != nil {
		log.Print(err)
	}
}

func ExampleCluster_Restore() {
	keys, noKeys := cluster.DefaultKeys()
	file, err := os.Open("demo.backup")
	if err := errors.Join(noKeys, err); err != nil {
		log.Fatal(err)
	}
	defer file.Close()
	archive, err := backup.Open(file, keys...)
	if err != nil {
		log.Fatal(err)
	}
	defer archive.Close()
	c, err := cluster.Open("muster.yaml", cluster.Options{Confirm: cluster.Yes})
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()
	if _, err := c.Restore(context.Background(), archive, cluster.RestoreOptions{}); err != nil {
		log.Print(err)
	}
}

// A dry run returns the question, with the age of the backup.
func ExampleCluster_Failover() {
	c, err := cluster.Open("second.yaml", cluster.Options{DryRun: true})
	if err != nil {
		log.Fatal(err)
	}
	defer c.Close()
	r, err := c.Failover(context.Background(), cluster.FailoverOptions{})
	log.Print(r.Question, err)
}
