// SPDX-License-Identifier: Apache-2.0

package hoststep

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/step"
)

// User creates a system user for services, without a shell and a home directory.
type User struct{ Name string }

var _ = step.Declare[User]("user", step.Stays)

func (u User) String() string { return "user " + u.Name }

// Touches returns the user.
func (u User) Touches() []step.Touch { return []step.Touch{{Kind: step.TouchUser, Name: u.Name}} }

// Done reports whether the user and the group of the same name exist.
func (u User) Done(_ context.Context, h *host.Host) (bool, error) {
	if _, known, err := h.User(u.Name); !known || err != nil {
		return false, err
	}
	groups, err := os.ReadFile(h.Path("/etc/group"))
	if errors.Is(err, fs.ErrNotExist) { // the host has another database
		return true, nil
	}
	return strings.Contains("\n"+string(groups), "\n"+u.Name+":"), err
}

// Do creates the user and the group. useradd writes the user first, so a power cut may leave it without its group.
func (u User) Do(ctx context.Context, h *host.Host) error {
	if done, err := u.Done(ctx, h); done || err != nil {
		return err
	}
	found, known, err := h.User(u.Name)
	if err != nil {
		return err
	}
	if !known {
		return step.RunToEnd(ctx, h, "useradd", "--system", "--user-group", "--no-create-home",
			"--home-dir", "/nonexistent", "--shell", "/usr/sbin/nologin", u.Name)
	}
	if err := step.RunToEnd(ctx, h, "groupadd", "--system", "--gid", found.Gid, u.Name); err != nil {
		return fmt.Errorf("%w: the user exists without a group of its name: run `groupadd --system %s && usermod --gid %[2]s %[2]s`", err, u.Name)
	}
	return nil
}

// RemoveUser undoes User. A user that does not exist is no error.
func RemoveUser(ctx context.Context, h *host.Host, name string) error {
	err := step.RunToEnd(ctx, h, "userdel", name)
	if step.ExitCode(err) == 6 { // userdel(8): no such user
		return nil
	}
	return err
}
