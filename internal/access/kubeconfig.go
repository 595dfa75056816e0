// SPDX-License-Identifier: Apache-2.0

package access

import (
	"cmp"
	"context"
	"os"

	"github.com/muster-project/muster/internal/kube/kubeconfig"
)

// Kubeconfig is the entry of a cluster in the operator's kubeconfig.
type Kubeconfig struct {
	Path    string // the default is that of kubectl
	Context string // the default is the name of the cluster
	Use     bool   // makes it the current context
}

// SetDefaults fills in the empty fields for a cluster.
func (k *Kubeconfig) SetDefaults(cluster string) error {
	if k.Context = cmp.Or(k.Context, cluster); k.Path != "" {
		return nil
	}
	home, err := os.UserHomeDir()
	k.Path = kubeconfig.Path(os.Getenv("KUBECONFIG"), home)
	return err
}

// MergeKubeconfig adds the login of an administrator to a kubeconfig. It returns the entry with its defaults, and
// whether the file has changed.
func (c *Cluster) MergeKubeconfig(ctx context.Context, k Kubeconfig) (_ Kubeconfig, changed bool, err error) {
	if err := k.SetDefaults(c.Inventory.Cluster); err != nil {
		return k, false, err
	}
	entry, err := c.Credentials(ctx, k.Path, k.Context)
	if err == nil {
		changed, err = kubeconfig.Merge(k.Path, entry, k.Use)
	}
	return k, changed, err
}
