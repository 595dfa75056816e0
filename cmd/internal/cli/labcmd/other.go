// SPDX-License-Identifier: Apache-2.0

//go:build !linux

package labcmd

import (
	"errors"

	"github.com/spf13/cobra"
)

// NewLabCommand refuses every command: a lab consists of Linux kernels that run as
// processes of Linux.
func NewLabCommand() *cobra.Command {
	return &cobra.Command{
		Use:                "lab",
		Short:              "Create virtual machines on this computer (Linux only)",
		DisableFlagParsing: true,
		RunE: func(*cobra.Command, []string) error {
			return errors.New("muster lab works on Linux only: run it there, or use other machines that you can reach over SSH")
		},
	}
}
