// SPDX-License-Identifier: Apache-2.0

package session

import (
	"bufio"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"sync"

	"github.com/spf13/cobra"

	"github.com/muster-project/muster/internal/text/textfile"
	"github.com/muster-project/muster/remote/ssh"
)

const sudoVariable = "MUSTER_SUDO_PASSWORD"

// SudoPassword is the password for sudo. All clusters of a command share it.
var SudoPassword sudoSource

// sudoSource is where the password for sudo is read: the file of --sudo-password-file,
// or else the variable, or else the terminal. It is the value of that flag.
type sudoSource struct {
	file     string
	variable string

	once     sync.Once
	password *ssh.SudoPassword
	err      error
}

// AddConnection adds the flags of all commands that connect to hosts.
func AddConnection(cmd *cobra.Command) {
	cmd.Flags().BoolP("verbose", "v", false, "log each connection, command and step, and the times of the phases")
	cmd.Flags().Var(&SudoPassword, "sudo-password-file", "`file` with the password for sudo; default: $"+sudoVariable+", or a prompt if a host needs one")
}

func (s *sudoSource) String() string { return s.file }
func (s *sudoSource) Type() string   { return "string" }

func (s *sudoSource) Set(file string) error {
	s.file = file
	return nil
}

// TakeVariable reads the variable and removes it, so that no child process inherits it.
func (s *sudoSource) TakeVariable() {
	s.variable = os.Getenv(sudoVariable)
	_ = os.Unsetenv(sudoVariable) // it does not fail on Unix
}

// Given reports whether the password is not asked for.
func (s *sudoSource) Given() bool { return s.file != "" || s.variable != "" }

// get reads the password once, as the file may be a pipe.
func (s *sudoSource) get() (*ssh.SudoPassword, error) {
	s.once.Do(func() {
		var err error
		switch {
		case s.file != "":
			if s.password, err = readSudoPassword(s.file); err != nil {
				s.err = fmt.Errorf("--sudo-password-file: %w; name a file whose first line is the password", err)
			}
		case s.variable != "":
			if s.password, err = ssh.NewSudoPassword(strings.TrimRight(s.variable, "\r\n")); err != nil {
				s.err = fmt.Errorf("$%s: %w; set it to the password alone", sudoVariable, err)
			}
		default:
			s.password = &ssh.SudoPassword{}
		}
	})
	return s.password, s.err
}

// readSudoPassword reads the first line of a file. Errors do not have the name: it may be
// the password, passed by mistake.
func readSudoPassword(name string) (*ssh.SudoPassword, error) {
	var line string
	file, err := os.Open(name)
	if err == nil {
		defer file.Close()
		line, err = bufio.NewReader(textfile.NewReader(io.LimitReader(file, 4<<10))).ReadString('\n')
	}
	var failed *os.PathError
	if errors.As(err, &failed) {
		return nil, failed.Err
	}
	return ssh.NewSudoPassword(strings.TrimRight(line, "\r\n"))
}
