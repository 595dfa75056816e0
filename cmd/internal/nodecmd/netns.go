// SPDX-License-Identifier: Apache-2.0

package nodecmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"time"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/health/diagnose/pod"
)

// netns runs a program of the host in the network of a pod, or captures its packets if there is
// none. It ends with its input: sshd does not end programs when the connection is lost.
func netns(ctx context.Context, args []string, in io.Reader, out io.Writer) error {
	if len(args) == 0 {
		return errors.New("usage: muster-node netns UID [PROGRAM ARGUMENTS...]")
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	go func() {
		_, _ = io.Copy(io.Discard, in)
		cancel()
	}()
	return pod.Inside(&host.Host{Root: "/", Now: time.Now}, args[0], func() error {
		if len(args) == 1 {
			return pod.Capture(ctx, out)
		}
		program := exec.CommandContext(ctx, args[1], args[2:]...)
		program.Stdout, program.Stderr = out, os.Stderr
		err := program.Run()
		var exit *exec.ExitError
		if errors.As(err, &exit) && exit.ExitCode() > 0 {
			return &programError{exit.ExitCode()}
		}
		return err
	})
}

// programError is the exit code of a program that netns has run.
type programError struct{ code int }

func (e *programError) Error() string { return fmt.Sprintf("exit code %d", e.code) }
