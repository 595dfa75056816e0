// SPDX-License-Identifier: Apache-2.0

package backupcmd

import (
	"context"
	"errors"

	"github.com/spf13/cobra"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/cmd/internal/cli/console"
)

func addUnverified(cmd *cobra.Command, unverified *bool) {
	cmd.Flags().BoolVar(unverified, "unverified", false, "use a backup whose author neither your keys nor your kubeconfig can verify")
}

// askIfUnverified calls run. If that cannot verify the author of a backup, a person at a terminal may set
// unverified for a second call. --yes does not answer this question.
func askIfUnverified(ctx context.Context, s console.Streams, yes bool, unverified *bool, run func() error) error {
	err := run()
	unknown, is := errors.AsType[*cluster.UnverifiedError](err)
	if !is || yes || !s.Attended() {
		return err
	}
	if s.Typed(ctx, "Caution: "+unknown.Reason()+".\nIf no one else could have replaced the file, type unverified to use it:", "unverified") != nil {
		return err
	}
	*unverified = true
	return run()
}
