// SPDX-License-Identifier: Apache-2.0

package step_test

import (
	"context"
	"errors"
	"io"
	"slices"
	"strings"
	"testing"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/step/hoststep"
	"github.com/muster-project/muster/internal/step/steptest"
)

func TestUserGetsItsMissingGroup(t *testing.T) {
	w := steptest.New(t)
	w.Users.Add("etcd")
	w.Write("/etc/group", 0o644, "root:x:0:\nformer-etcd:x:900:\n")
	user := hoststep.User{Name: "etcd"}
	if done, err := user.Done(t.Context(), w.Host); done || err != nil {
		t.Fatalf("without the group: %v, %v", done, err)
	}
	w.Exec.Programs["groupadd"] = func(context.Context, io.Reader, []string) (string, error) { return "", steptest.ExitError(4) }
	if err := user.Do(t.Context(), w.Host); err == nil || !strings.Contains(err.Error(), "usermod --gid etcd etcd") {
		t.Errorf("another group has the user's number: %v", err)
	}
	w.Exec.Programs["groupadd"] = func(_ context.Context, _ io.Reader, argv []string) (string, error) {
		found, _, err := w.Host.User("etcd")
		if want := []string{"groupadd", "--system", "--gid", found.Gid, "etcd"}; !slices.Equal(argv, want) {
			t.Errorf("got %q, want %q", argv, want)
		}
		w.Write("/etc/group", 0o644, "root:x:0:\netcd:x:"+found.Gid+":\n")
		return "", err
	}
	if err := user.Do(t.Context(), w.Host); err != nil {
		t.Fatal(err)
	}
	if done, err := user.Done(t.Context(), w.Host); !done || err != nil {
		t.Errorf("with the group: %v, %v", done, err)
	}
}

func TestInterruptionDoesNotKillChangesOfUsers(t *testing.T) {
	for program, run := range map[string]func(context.Context, *host.Host) error{
		"useradd": hoststep.User{Name: "etcd"}.Do,
		"userdel": func(ctx context.Context, h *host.Host) error { return hoststep.RemoveUser(ctx, h, "etcd") },
	} {
		w := steptest.New(t)
		ctx, interrupt := context.WithCancel(t.Context())
		defer interrupt()
		w.Exec.Programs[program] = func(own context.Context, _ io.Reader, _ []string) (string, error) {
			interrupt()
			return "", own.Err()
		}
		if err := run(ctx, w.Host); err != nil {
			t.Errorf("%s was killed: %v", program, err)
		}
		if err := run(ctx, w.Host); !errors.Is(err, context.Canceled) || len(w.Exec.Calls()) != 1 {
			t.Errorf("%s after the interruption: %v, calls %q", program, err, w.Exec.Calls())
		}
	}
}
