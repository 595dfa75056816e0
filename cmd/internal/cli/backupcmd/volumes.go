// SPDX-License-Identifier: Apache-2.0

package backupcmd

import (
	"context"
	"errors"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/cmd/internal/cli/console"
	"github.com/muster-project/muster/cmd/internal/cli/session"
)

// NewVolumesCommand returns the command volumes.
func NewVolumesCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "volumes", Short: "List, move and restore local volumes",
		Long: "List, move and restore local volumes.\n\n" +
			"Each volume that is a directory of a node is backed up to another node, as configured by `backup:` in the inventory. " +
			"CLAIM is NAMESPACE/NAME, or a name that only one namespace has. See `muster help volumes-guide`.",
	}
	console.AddGroup(cmd, console.Changing, newMoveCommand(), newVolumeRestoreCommand())
	console.AddGroup(cmd, console.Reading, newVolumeListCommand())
	return cmd
}

func addEvictionTimeout(cmd *cobra.Command, timeout *time.Duration) {
	cmd.Flags().DurationVar(timeout, "timeout", cluster.DefaultDrainTimeout, "how long to wait for the pods to be evicted")
}

func newMoveCommand() *cobra.Command {
	var flags session.Flags
	var move cluster.VolumeMove
	cmd := &cobra.Command{
		Use: "move CLAIM --to HOST", Short: "Move a volume to another node", Args: cobra.ExactArgs(1),
		Example: "muster volumes move shop/data-db-0 --to w-2",
		Long: "Move a volume to another node, with the other local volumes of its pods. The data is copied while the pods run. " +
			"Then they are evicted, the last changes are copied, and they start on the new node. The old copy is kept as a deleted volume is.\n\n" +
			"If the move fails, the pods continue on the old node. If you interrupt the command, the cluster completes the move.",
		RunE: flags.RunE(session.Changes, func(ctx context.Context, c *session.Session, args []string) error {
			move.Claim = args[0]
			r, err := c.MoveVolume(ctx, move)
			return c.ReportLoss(r, nil, err)
		}),
	}
	flags.Add(cmd)
	flags.AddLoss(cmd)
	cmd.Flags().StringVar(&move.To, "to", "", "the `host` that gets the volume")
	_ = cmd.MarkFlagRequired("to") // it exists
	addEvictionTimeout(cmd, &move.Timeout)
	return cmd
}

func newVolumeRestoreCommand() *cobra.Command {
	var flags session.Flags
	var restore cluster.VolumeRestore
	cmd := &cobra.Command{
		Use: "restore CLAIM", Short: "Restore a volume from a backup", Args: cobra.ExactArgs(1),
		Example: "muster volumes restore shop/data-db-0\nmuster volumes restore shop/data-db-0 --at 2h",
		Long: "Restore a volume from its newest good backup, or from an earlier one. The backup is written beside the volume while the pods run. " +
			"Then they are restarted with it. The data that it replaces is kept as a deleted volume is.\n\n" +
			"The backups of a deleted claim with the same name count, too. If there are any, choose the backup with --at.",
		RunE: flags.RunE(session.Changes, func(ctx context.Context, c *session.Session, args []string) error {
			restore.Claim = args[0]
			r, err := c.RestoreVolume(ctx, restore)
			return c.ReportLoss(r, nil, err)
		}),
	}
	flags.Add(cmd)
	flags.AddLoss(cmd)
	cmd.Flags().Func("at", "use the last backup up to this `time`, such as 2027-01-05T14:30:00Z, or 2h for two hours ago; or the backup with this snapshot ID", func(text string) (err error) {
		if snapshotID.MatchString(text) {
			restore.Snapshot = text
		} else {
			restore.At, err = parseMoment(text, time.Now())
		}
		return err
	})
	cmd.Flags().BoolVar(&restore.Inconsistent, "inconsistent", false, "also use a backup whose files are not from one point in time")
	addEvictionTimeout(cmd, &restore.Timeout)
	return cmd
}

var snapshotID = regexp.MustCompile(`^[0-9a-f]{8,64}$`)

// parseMoment needs a zone, because a time in the wrong one would select another backup.
func parseMoment(text string, now time.Time) (time.Time, error) {
	if ago, err := time.ParseDuration(text); err == nil && ago > 0 {
		return now.Add(-ago), nil
	}
	if number, is := strings.CutSuffix(text, "d"); is {
		if days, err := strconv.Atoi(number); err == nil && days > 0 {
			return now.AddDate(0, 0, -days), nil
		}
	}
	if minute, err := time.Parse("2006-01-02 15:04 UTC", text); err == nil { // as questions print it
		return minute.Add(time.Minute - time.Second), nil
	}
	at, err := time.Parse(time.RFC3339, text)
	if err != nil {
		return at, errors.New("want a time or a snapshot of `muster volumes list CLAIM`, or an age such as 2h or 3d")
	}
	return at, nil
}
