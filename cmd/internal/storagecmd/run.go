// SPDX-License-Identifier: Apache-2.0

// Package storagecmd is the program muster-storage.
package storagecmd

import (
	"context"
	"os/signal"
	"syscall"
	"time"

	"github.com/spf13/cobra"
)

// Main runs the program, and returns its exit code.
func Main() int {
	ctx, stop := signal.NotifyContext(context.Background(), syscall.SIGINT, syscall.SIGTERM)
	defer stop()
	control := &cobra.Command{Use: "control", Short: "Schedule the backups and moves of local volumes until SIGTERM", Args: cobra.NoArgs}
	every := control.Flags().Duration("every", 6*time.Hour, "time between two backups of a volume")
	control.RunE = func(cmd *cobra.Command, _ []string) error { return runController(cmd, *every) }
	root := &cobra.Command{Use: "muster-storage", SilenceUsage: true, CompletionOptions: cobra.CompletionOptions{DisableDefaultCmd: true}}
	root.AddCommand(control,
		&cobra.Command{Use: "task", Short: "Run the task on standard input, and print its progress", Args: cobra.NoArgs, RunE: runTask},
		&cobra.Command{Use: "share", Short: "Let another host read all backups by SFTP on the standard streams", Args: cobra.NoArgs, RunE: share},
		&cobra.Command{Use: "decode", Short: "Print the values of etcd on standard input as JSON", Args: cobra.NoArgs, RunE: decode},
	)
	if root.ExecuteContext(ctx) != nil { // which has printed it
		return 1
	}
	return 0
}
