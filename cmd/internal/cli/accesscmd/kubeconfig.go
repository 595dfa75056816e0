// SPDX-License-Identifier: Apache-2.0

// Package accesscmd has the commands for logins, certificates and the key of Secrets.
package accesscmd

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"os"

	"github.com/spf13/cobra"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/cmd/internal/cli/session"
	"github.com/muster-project/muster/internal/kube/kubeconfig"
)

type kubeconfigOptions struct {
	session.Flags
	kube   cluster.Kubeconfig
	person loginFlags
	print  bool
}

// NewKubeconfigCommand returns the command kubeconfig.
func NewKubeconfigCommand() *cobra.Command {
	var o kubeconfigOptions
	cmd := &cobra.Command{
		Use:     "kubeconfig",
		Short:   "Add the cluster to your kubeconfig, or issue one for a user",
		Example: "muster kubeconfig --use\nmuster kubeconfig --user dev --group team --for 24h > dev.yaml",
		Long: "Add the cluster to your kubeconfig, with full administrator rights. muster creates a private key on this computer, and a " +
			"control plane signs the certificate. An entry that belongs to another cluster is never overwritten.\n\n" +
			"With --user, muster prints a kubeconfig for another person, who has the rights that you grant to that user " +
			"name and its groups. Add --kubeconfig to write the login to a file instead.",
		Args:    cobra.NoArgs,
		PreRunE: func(cmd *cobra.Command, _ []string) error { return o.person.check(cmd, o.kube) },
		RunE:    o.RunE(session.Reads, o.run),
	}
	o.Add(cmd)
	session.AddKubeconfig(cmd, &o.kube)
	o.person.add(cmd)
	cmd.Flags().BoolVar(&o.print, "print", false, "print a kubeconfig for this cluster only, and change no file")
	return cmd
}

func (o *kubeconfigOptions) run(ctx context.Context, c *session.Session, _ []string) error {
	if o.person.oidc && c.Inventory.API.OIDC.Issuer == "" {
		return errNoProvider
	}
	switch _, err := c.Running(ctx); {
	case err != nil:
		return err
	case o.person.user != "":
		return logInPerson(ctx, c, o.kube, o.person)
	case o.person.oidc:
		return logInByOIDC(ctx, c, o.kube)
	case !o.print:
		return c.LogIn(ctx, o.kube)
	}
	entry, err := c.Access().Credentials(ctx, "", cmp.Or(o.kube.Context, c.Inventory.Cluster))
	if err != nil {
		return err
	}
	return printEntry(c, entry)
}

func printEntry(c *session.Session, e kubeconfig.Entry) error {
	data, err := kubeconfig.Render(e)
	if err != nil {
		return err
	}
	if e.Key != nil {
		if err := makePrivate(c.Raw().Out); err != nil {
			c.Warn(fmt.Sprintf("other users may be able to read the private key in the output: %v", err))
		}
	}
	_, err = c.Out.Write(data)
	return err
}

// makePrivate leaves only its owner access to a file to which the shell has redirected the output.
func makePrivate(out io.Writer) error {
	file, ok := out.(*os.File)
	if !ok {
		return nil
	}
	info, err := file.Stat()
	if err != nil || !info.Mode().IsRegular() {
		return err
	}
	return file.Chmod(info.Mode().Perm() & 0o700)
}
