// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"

	"filippo.io/age"
	"github.com/spf13/cobra"

	"github.com/muster-project/muster/backup"
	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/internal/inventoryfile"
	"github.com/muster-project/muster/phases/leave"
)

// clusterFlags are the options that commands for one cluster share. Each command adds the flags that it has.
type clusterFlags struct {
	file, bundle string
	ignore       []string
	output       format
	yes, dryRun  bool
}

// addFile adds the one flag of commands that contact no host.
func (f *clusterFlags) addFile(cmd *cobra.Command) {
	cmd.Flags().StringVarP(&f.file, "file", "f", inventoryfile.Default(), "inventory file; $MUSTER_INVENTORY names another default")
}

// add adds the flags of all commands that contact hosts.
func (f *clusterFlags) add(cmd *cobra.Command) {
	f.addFile(cmd)
	addBundle(cmd, &f.bundle)
	addConnection(cmd)
}

// addRun is add for a command that checks hosts, and reports its run.
func (f *clusterFlags) addRun(cmd *cobra.Command) {
	f.add(cmd)
	addIgnore(cmd, &f.ignore)
	addOutput(cmd, &f.output)
}

// addLoss adds the flags of a command that deletes what cannot be created again.
func (f *clusterFlags) addLoss(cmd *cobra.Command) {
	f.addYes(cmd)
	f.addDryRun(cmd)
	addOutput(cmd, &f.output)
}

// addYes adds --yes.
func (f *clusterFlags) addYes(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&f.yes, "yes", false, "do not ask")
}

// addDryRun adds --dry-run.
func (f *clusterFlags) addDryRun(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&f.dryRun, "dry-run", false, "print what would be lost, and change nothing")
}

// addIgnore adds --ignore.
func addIgnore(cmd *cobra.Command, checks *[]string) {
	cmd.Flags().StringSliceVar(checks, "ignore", nil, "checks whose errors only warn")
}

// addBundle adds --bundle.
func addBundle(cmd *cobra.Command, dir *string) {
	cmd.Flags().StringVar(dir, "bundle", "", "bundle: a directory, or a file; $MUSTER_BUNDLE names another default")
}

// addDrain adds the flags of a command that evicts pods.
func addDrain(cmd *cobra.Command, drain *leave.Drain) {
	cmd.Flags().DurationVar(&drain.Timeout, "timeout", cluster.DefaultDrainTimeout, "how long pods may take to leave a host")
	cmd.Flags().BoolVar(&drain.DeleteLocalData, "delete-local-data", false, "evict pods with emptyDir volumes, too, and remove hosts with volumes of local-path: the data is lost")
	cmd.Flags().BoolVar(&drain.DeleteUnmanaged, "delete-unmanaged", false, "evict pods that no controller starts elsewhere, too")
}

// addConverge adds the flags that change what apply does.
func addConverge(cmd *cobra.Command, goal *cluster.Converge) {
	addDrain(cmd, &goal.Drain)
	cmd.Flags().BoolVar(&goal.AcceptUpgrade, "accept-upgrade", false, "use the APIs of the new version of Kubernetes, after which a rollback to the one before is impossible")
	cmd.Flags().StringSliceVar(&goal.DeleteData, "delete-data", nil, "delete the data of these `add-ons`, which are switched off")
	cmd.Flags().BoolVar(&goal.DeleteBackups, "delete-backups", false, "allow an outdated inventory to keep fewer backups")
	cmd.Flags().BoolVar(&goal.StartStopped, "start-stopped", false, "start a cluster that a switchover has stopped at this site; it must not run at the other one")
}

// addKubeconfig adds the flags that choose an entry of a kubeconfig.
func addKubeconfig(cmd *cobra.Command, k *cluster.Kubeconfig) {
	cmd.Flags().StringVar(&k.Path, "kubeconfig", "", "file to add the cluster to (default: as kubectl has it)")
	cmd.Flags().StringVar(&k.Context, "context", "", "name of the context (default: the cluster's)")
	cmd.Flags().BoolVar(&k.Use, "use", false, "make it the current context")
}

// addKeys adds --key.
func addKeys(cmd *cobra.Command, keys *[]string) {
	cmd.Flags().StringSliceVar(keys, "key", nil, "private keys that may open the backup (default: muster's own, then ~/.ssh/id_ed25519 and id_rsa)")
}

// readKeys reads the named private keys. Without names it returns the default ones, which need not exist.
func readKeys(ctx context.Context, paths []string) (all []age.Identity, _ error) {
	if len(paths) == 0 {
		all, _ = cluster.DefaultKeys()
	}
	for _, path := range paths {
		some, err := backup.LoadProtectedIdentities(path, func() ([]byte, error) { return askSecret(ctx, "passphrase of "+path+": ") })
		if err != nil {
			return nil, err
		}
		all = append(all, some...)
	}
	return all, nil
}
