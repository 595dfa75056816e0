// SPDX-License-Identifier: Apache-2.0

package query

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strings"

	"github.com/muster-project/muster/remote"
	"github.com/muster-project/muster/templates"
)

// systemd ends a process with a status in this range if it cannot apply a setting (systemd.exec(5), PROCESS EXIT CODES).
const (
	firstSetupStatus = 200
	lastSetupStatus  = 245
)

// setupSteps are systemd's names for the statuses that a security policy is likely to cause.
var setupSteps = map[int]string{
	203: "/EXEC", 218: "/CAPABILITIES", 226: "/NAMESPACE", 227: "/NO_NEW_PRIVILEGES", 228: "/SECCOMP", 233: "/RUNTIME_DIRECTORY", 243: "/CREDENTIALS",
}

// TrySandbox runs the program true on a host, in a transient unit with the sandbox of muster's services. It returns
// how systemd has failed to set up the sandbox, or "" if the program has run. After an error neither is known.
func TrySandbox(ctx context.Context, r Runner, host string) (failure string, err error) {
	unit := "muster-sandbox-test-" + strings.ToLower(rand.Text()[:8]) // two operators may check a host at the same time
	properties, err := templates.SandboxProperties(unit)
	if err != nil {
		return "", err
	}
	// With Type=simple the status of a failed set-up becomes that of systemd-run. --collect unloads a failed unit, too.
	argv := []string{"systemd-run", "--quiet", "--wait", "--collect", "--unit=" + unit, "--description=Test of muster's sandbox", "--property=RuntimeMaxSec=30"}
	for _, p := range properties {
		argv = append(argv, "--property="+p)
	}
	ctx, cancel := context.WithTimeoutCause(ctx, Timeout, fmt.Errorf("no answer within %s", Timeout))
	defer cancel()
	_, err = r.Run(ctx, host, append(argv, "true")...)
	exit, exited := errors.AsType[*remote.ExitError](err)
	switch {
	case !exited:
		return "", err
	case exit.Code < firstSetupStatus || exit.Code > lastSetupStatus: // without the long command line
		return "", &remote.ExitError{Cmd: "systemd-run --unit=" + unit, Code: exit.Code, Stderr: exit.Stderr}
	}
	return fmt.Sprintf("a test unit ended with status %d%s", exit.Code, setupSteps[exit.Code]), nil
}
