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
		Short:   "Replace the CAs, optionally with another key algorithm",
		Example: "muster certs rotate-ca\nmuster certs rotate-ca --until drop",
		Long: "Create new CAs and replace all certificates, in four stages. After the trust stage, all hosts trust both the old and the new CAs. " +
			"After reissue, the hosts have certificates from the new CAs. After switch, the API servers present certificates from the new CA. " +
			"After drop, no host trusts the old CAs. The cluster must be healthy after each stage.\n\n" +
			"API servers restart one at a time in the drop stage, and in any other stage in which they need a restart to load " +
			"a new key or CA. With a single control plane, the API is down during the restart.\n\n" +
			"By default the command stops before the drop stage, which invalidates old kubeconfigs. Reissue the kubeconfigs with `muster kubeconfig`, then run " +
			"this command with --until drop. Afterwards, reissue the kubeconfigs once more so that they no longer trust the old CA.\n\n" +
			"If the command is interrupted, run it again to resume. --abort returns to the old CAs at any point until drop has " +
			"finished. Every control plane must be reachable, and the drop stage needs every host.",
		Args:    cobra.NoArgs,
		PreRunE: o.validate,
		RunE:    o.RunE(session.Changes, o.run),
	}
	o.AddRun(cmd)
	cmd.Flags().StringVar(&o.rotate.Until, "until", cluster.StageSwitch, "last stage to run: trust, reissue, switch or drop")
	cmd.Flags().BoolVar(&o.rotate.Abort, "abort", false, "return to the old CAs, and delete the new ones")
	cmd.Flags().StringVar((*string)(&o.rotate.Algorithm), "algorithm", "", "key algorithm of the new CAs: ecdsa-p256 (the default), ecdsa-p384 or rsa-3072")
	cmd.Flags().BoolVar(&o.rotate.ServiceAccounts, "service-accounts", false, "also replace the key that signs service account tokens; tokens stored in Secrets become invalid")
	cmd.Flags().BoolVar(&o.DryRun, "dry-run", false, "print what the next stage would change, and change nothing")
	cmd.Flags().BoolVar(&o.Yes, "yes", false, "do not ask for confirmation before the drop stage")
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
		c.Say("next: write all other kubeconfigs once more. They still trust the previous CA, and anyone with its key could pose as the API server:\n" +
			"  muster kubeconfig --user NAME --group GROUP\n" +
			"Then restart the pods that use the API and started before the rotation, as `muster help rotate-ca` explains")
	case r.Left[0] != cluster.StageDrop:
		c.Say("next: `muster certs rotate-ca` continues, and `muster certs rotate-ca --abort` returns to the previous CAs")
	default:
		c.Say("next: write all kubeconfigs again, which then have both CAs:\n" +
			"  muster kubeconfig                              # yours\n" +
			"  muster kubeconfig --user NAME --group GROUP    # those of other people\n" +
			"and end the trust in the previous CA:\n" +
			"  muster certs rotate-ca --until drop")
		if people := c.Access().CertificateUsers(ctx); len(people) > 0 {
			c.Say("These people log in with certificates: %s.", strings.Join(people, ", "))
		}
	}
}
