// SPDX-License-Identifier: Apache-2.0

package accesscmd

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/cmd/internal/cli/console"
	"github.com/muster-project/muster/cmd/internal/cli/render"
	"github.com/muster-project/muster/cmd/internal/cli/session"
)

type rotateCAOptions struct {
	session.Flags
	rotate cluster.RotateOptions
}

func newRotateCACommand() *cobra.Command {
	var o rotateCAOptions
	cmd := &cobra.Command{
		Use:     "rotate-ca",
		Short:   "Replace the CAs, also by those of another algorithm",
		Example: "muster certs rotate-ca\nmuster certs rotate-ca --until drop",
		Long: "Creates new CAs and replaces all certificates in four steps: trust (all hosts have both CAs), reissue (the new one has signed the certificates of hosts), " +
			"switch (API servers present its certificates) and drop (the former one is trusted nowhere). The cluster has to be healthy after each. " +
			"API servers restart one at a time, in drop and where a program has to read a new key or CA: a single one does not answer meanwhile.\n\n" +
			"The command ends before drop, which ends the access of old kubeconfigs: write them again with `muster kubeconfig`, then run it with --until drop. " +
			"Write them once more after that, as they trust both CAs until then.\n\n" +
			"After an interruption the same command continues. --abort returns to the former CAs from every step. Every control plane has to answer, and for drop every host.",
		Args:    cobra.NoArgs,
		PreRunE: o.validate,
		RunE:    o.RunE(session.Changes, o.run),
	}
	o.AddRun(cmd)
	cmd.Flags().StringVar(&o.rotate.Until, "until", cluster.StageSwitch, "last step to do: trust, reissue, switch or drop")
	cmd.Flags().BoolVar(&o.rotate.Abort, "abort", false, "return to the former CAs, and delete the new ones")
	cmd.Flags().StringVar((*string)(&o.rotate.Algorithm), "algorithm", "", "of the new CAs: ecdsa-p256 (the default), ecdsa-p384 or rsa-3072")
	cmd.Flags().BoolVar(&o.rotate.ServiceAccounts, "service-accounts", false, "replace the key for tokens of service accounts, too; tokens in Secrets become invalid")
	cmd.Flags().BoolVar(&o.DryRun, "dry-run", false, "print what the next step would change, and change nothing")
	cmd.Flags().BoolVar(&o.Yes, "yes", false, "do not ask before drop")
	return cmd
}

func (o *rotateCAOptions) run(ctx context.Context, c *session.Session, _ []string) error {
	o.rotate.Ignore = o.Ignore
	r, err := c.RotateCA(ctx, o.rotate)
	switch {
	case r.Preview != nil && o.Output.Structured():
		return errors.Join(console.Encode(c.Out, o.Output, cluster.Summarize(*r.Preview)), err)
	case r.Preview != nil:
		return errors.Join(render.Plan(c.Out, *r.Preview), err)
	case !r.Done:
		return err
	case !o.rotate.Abort:
		explainRotation(ctx, c, r)
	}
	if !o.Output.Structured() {
		return err
	}
	return errors.Join(console.Encode(c.Out, o.Output, r), err)
}

func (o *rotateCAOptions) validate(cmd *cobra.Command, _ []string) error {
	for _, name := range []string{"until", "algorithm", "service-accounts"} {
		if o.rotate.Abort && cmd.Flags().Changed(name) {
			return fmt.Errorf("--%s cannot be combined with --abort, which returns to the CAs from before the rotation", name)
		}
	}
	if o.rotate.Until == "" { // as from a variable that is not set
		return errors.New("--until is empty: choose one of trust, reissue, switch, drop")
	}
	return o.rotate.Validate()
}

// explainRotation prints what a person has to do next.
func explainRotation(ctx context.Context, c *session.Session, r cluster.Rotation) {
	switch {
	case len(r.Stages) == 0 && len(r.Left) == 0:
	case len(r.Left) == 0:
		c.Say("next: write all other kubeconfigs once more. Those from before this step still trust the former CA, with whose key others can pose as the API server:\n" +
			"  muster kubeconfig --user NAME --group GROUP\n" +
			"and restart pods that use the API and run since before the rotation, as docs/operations/rotate-ca.md explains")
	case r.Left[0] != cluster.StageDrop:
		c.Say("next: `muster certs rotate-ca` goes on, and `muster certs rotate-ca --abort` returns")
	default:
		c.Say("next: write all kubeconfigs again, which then have both CAs:\n" +
			"  muster kubeconfig                              # yours\n" +
			"  muster kubeconfig --user NAME --group GROUP    # those of other people\n" +
			"and end the trust in the former CA:\n" +
			"  muster certs rotate-ca --until drop")
		if people := c.CertificateUsers(ctx); len(people) > 0 {
			c.Say("The audit logs name people who log in by certificates: %s.", strings.Join(people, ", "))
		}
	}
}
