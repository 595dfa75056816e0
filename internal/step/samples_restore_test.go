// SPDX-License-Identifier: Apache-2.0

package step_test

import (
	"context"
	"errors"
	"io"
	"testing"

	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/etcdstep"
	"github.com/muster-project/muster/internal/step/steptest"
)

const memberData = "/var/lib/etcd/member/snap/db"

// addRestore installs a muster-etcd that restores a snapshot from its standard input.
func addRestore(w world) {
	w.Write(musterEtcd, 0o755, "")
	w.Exec.Programs[musterEtcd] = func(_ context.Context, stdin io.Reader, _ []string) (string, error) {
		snapshot, err := io.ReadAll(stdin)
		if err != nil {
			return "", err
		}
		w.Write(memberData, 0o600, string(snapshot))
		return "", nil
	}
}

func restoreSamples() []sample {
	return []sample{
		{
			kind: "restored",
			make: func(w world) step.Step {
				addRestore(w)
				return etcdstep.RestoredMember{Snapshot: w.Upstream.AddBlob("snapshot"), Run: "20261222T010203Z"}
			},
			corrupt: map[string]func(world){
				"restored by another run": func(w world) { w.Write("/var/lib/etcd/restored", 0o600, "20261221T010203Z") },
			},
			silence: loop("/var/lib/etcd/restored"),
		},
		{
			kind: "copied",
			make: func(w world) step.Step {
				w.Write("/etc/app/key", 0o600, "old")
				return etcdstep.Copied{From: "/etc/app/key", To: "/etc/app/key.before"}
			},
			corrupt: map[string]func(world){"gone": func(w world) { w.Remove("/etc/app/key.before") }},
			silence: loop("/etc/app/key"),
		},
		{
			kind: "no-member",
			make: func(w world) step.Step {
				w.Write(memberData, 0o600, "old")
				return etcdstep.NoMember{Run: "20261222T010203Z"}
			},
			corrupt: map[string]func(world){"started": func(w world) {
				w.Remove("/var/lib/etcd")
				w.Write(memberData, 0o600, "old")
			}},
			silence: loop(memberData[:len("/var/lib/etcd/member")]),
		},
	}
}

func TestFormerDataOfEtcdStay(t *testing.T) {
	w := steptest.New(t)
	w.Write(memberData, 0o600, "old")
	apply(t, w, etcdstep.NoMember{Run: "20261222T010203Z"})
	if got := w.Read("/var/lib/etcd/member.before-restore-20261222T010203Z/snap/db"); got != "old" {
		t.Errorf("got %q", got)
	}
}

// A snapshot that differs from its checksum must not become the cluster's data.
func TestRestoreOfADamagedSnapshot(t *testing.T) {
	w := steptest.New(t)
	addRestore(w)
	s := etcdstep.RestoredMember{Snapshot: w.Upstream.AddBlob("snapshot"), Run: "20261222T010203Z"}
	s.Snapshot.SHA256 = w.Upstream.AddBlob("another").SHA256
	if err := s.Do(t.Context(), w.Host); !errors.Is(err, step.ErrContent) {
		t.Errorf("got %v", err)
	}
	if w.Exists(memberData) {
		t.Error("the member has the damaged data")
	}
	done(t, w, s, false)
}
