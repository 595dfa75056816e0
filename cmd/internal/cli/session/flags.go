// SPDX-License-Identifier: Apache-2.0

package session

import (
	"context"

	"filippo.io/age"
	"github.com/spf13/cobra"

	"github.com/muster-project/muster/backup"
	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/cmd/internal/cli/console"
	"github.com/muster-project/muster/internal/inventoryfile"
	"github.com/muster-project/muster/phases/leave"
)

// Flags are the options that commands for one cluster share. Each command adds the flags that it has.
type Flags struct {
	File, Bundle string
	Ignore       []string
	Output       console.Format
	Yes, DryRun  bool
	// Artifacts are those of the bundle that the command needs, and that an install does not.
	Artifacts []string
}

// AddFile adds the one flag of commands that contact no host.
func (f *Flags) AddFile(cmd *cobra.Command) {
	cmd.Flags().StringVarP(&f.File, "file", "f", inventoryfile.Default(), "inventory file; $MUSTER_INVENTORY overrides the default")
}

// Add adds the flags of all commands that contact hosts.
func (f *Flags) Add(cmd *cobra.Command) {
	f.AddFile(cmd)
	AddBundle(cmd, &f.Bundle)
	AddConnection(cmd)
}

// AddRun is Add for a command that checks hosts, and reports its run.
func (f *Flags) AddRun(cmd *cobra.Command) {
	f.Add(cmd)
	AddIgnore(cmd, &f.Ignore)
	console.AddOutput(cmd, &f.Output)
}

// AddLoss adds the flags of a command that deletes what cannot be created again.
func (f *Flags) AddLoss(cmd *cobra.Command) {
	f.AddConsent(cmd)
	console.AddOutput(cmd, &f.Output)
}

// AddConsent adds the flags of a command that can ask: --yes and --dry-run.
func (f *Flags) AddConsent(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&f.Yes, "yes", false, "do not ask for confirmation")
	f.AddDryRun(cmd)
}

// AddDryRun adds --dry-run.
func (f *Flags) AddDryRun(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&f.DryRun, "dry-run", false, "run the checks, print what would happen, and change nothing")
}

// AddIgnore adds --ignore.
func AddIgnore(cmd *cobra.Command, checks *[]string) {
	cmd.Flags().StringSliceVar(checks, "ignore", nil, "checks whose errors are treated as warnings")
}

// AddBundle adds --bundle.
func AddBundle(cmd *cobra.Command, dir *string) {
	cmd.Flags().StringVar(dir, "bundle", "", "bundle directory or file; $MUSTER_BUNDLE overrides the default")
}

// AddDrain adds the flags of a command that evicts pods.
func AddDrain(cmd *cobra.Command, drain *leave.Drain) {
	cmd.Flags().DurationVar(&drain.Timeout, "timeout", cluster.DefaultDrainTimeout, "how long to wait for a node to drain")
	cmd.Flags().BoolVar(&drain.DeleteLocalData, "delete-local-data", false, "also evict pods with emptyDir volumes, and remove hosts with local volumes that cannot be moved or restored; their data is lost")
	cmd.Flags().BoolVar(&drain.DeleteUnmanaged, "delete-unmanaged", false, "also evict pods that have no controller to recreate them")
}

// AddConverge adds the flags that change what apply does.
func AddConverge(cmd *cobra.Command, goal *cluster.Converge) {
	AddDrain(cmd, &goal.Drain)
	cmd.Flags().BoolVar(&goal.AcceptUpgrade, "accept-upgrade", false, "enable the APIs of the new Kubernetes version; you cannot roll back afterwards")
	cmd.Flags().StringSliceVar(&goal.DeleteData, "delete-data", nil, "delete the data of these disabled `add-ons`")
	cmd.Flags().BoolVar(&goal.DeleteBackups, "delete-backups", false, "apply an outdated inventory even if its lower backup.keep deletes backups")
	cmd.Flags().BoolVar(&goal.StartStopped, "start-stopped", false, "start a cluster that a switchover stopped at this site; it must not be running at the other site")
}

// AddKubeconfig adds the flags that choose an entry of a kubeconfig.
func AddKubeconfig(cmd *cobra.Command, k *cluster.Kubeconfig) {
	cmd.Flags().StringVar(&k.Path, "kubeconfig", "", "kubeconfig file to add the cluster to (default: the file that kubectl uses)")
	cmd.Flags().StringVar(&k.Context, "context", "", "name of the context (default: the cluster's name)")
	cmd.Flags().BoolVar(&k.Use, "use", false, "switch the current context to this cluster")
}

// AddKeys adds --key.
func AddKeys(cmd *cobra.Command, keys *[]string) {
	cmd.Flags().StringSliceVar(keys, "key", nil, "private keys to decrypt the backup with (default: muster's own key, then ~/.ssh/id_ed25519, id_rsa and the inventory's SSH keys)")
}

// ReadKeys reads the named private keys. Without names it returns the default ones, which need not exist.
func ReadKeys(ctx context.Context, paths []string) (all []age.Identity, _ error) {
	if len(paths) == 0 {
		all, _ = cluster.DefaultKeys()
	}
	for _, path := range paths {
		some, err := backup.LoadProtectedIdentities(path, func() ([]byte, error) { return console.AskSecret(ctx, "passphrase of "+path+": ") })
		if err != nil {
			return nil, err
		}
		all = append(all, some...)
	}
	return all, nil
}
