// SPDX-License-Identifier: Apache-2.0

// Command program installs the cluster of an inventory file, and upgrades it to a version.
package main

import (
	"context"
	"log"
	"os"

	"github.com/muster-project/muster/cluster"
)

func main() {
	if err := run(context.Background(), os.Args[1], os.Args[2]); err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context, file, version string) error {
	c, err := cluster.Open(file, cluster.Options{Confirm: cluster.Yes})
	if err != nil {
		return err
	}
	defer c.Close()
	if _, err := c.Init(ctx); err != nil {
		return err
	}
	_, err = c.Upgrade(ctx, cluster.VersionOptions{To: version})
	return err
}
