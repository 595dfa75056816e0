// SPDX-License-Identifier: Apache-2.0

package step

import (
	"context"
	"errors"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/muster-project/muster/internal/agent/host"
)

// RunToEnd runs a program that changes several of the host's own files, and leaves them inconsistent if it is
// killed. Once it has started, it continues when ctx ends, as it does with the connection to the operator.
func RunToEnd(ctx context.Context, h *host.Host, argv ...string) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 10*time.Minute)
	defer cancel()
	_, err := h.Exec.Run(ctx, nil, argv...)
	return err
}

// ExitCode returns the code of the program whose failure err reports, and 0 for any other error.
func ExitCode(err error) int {
	var exit interface{ ExitCode() int }
	if !errors.As(err, &exit) {
		return 0
	}
	return exit.ExitCode()
}

// CommandCause returns the error of a program of Kubernetes without the rest of its log (k8s.io/component-base/cli, Run).
func CommandCause(err error) string {
	text := err.Error()
	if found := regexp.MustCompile(`"command failed" err=("(?:[^"\\]|\\.)*")`).FindStringSubmatch(text); found != nil {
		if unquoted, err := strconv.Unquote(found[1]); err == nil {
			return unquoted
		}
	}
	if _, after, found := strings.Cut(text, "Error: "); found {
		return strings.TrimSpace(after)
	}
	return text
}
