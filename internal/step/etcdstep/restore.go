// SPDX-License-Identifier: Apache-2.0

package etcdstep

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/system/atomicfile"
	"github.com/muster-project/muster/templates"
)

// RestoredMember starts the host's member of etcd, which must not run, over: as the only
// member of a new cluster with the data of a snapshot. muster-etcd renames the former data
// and keeps them.
type RestoredMember struct {
	Snapshot step.Blob
	// Run identifies the restore. Repeated within one, the step is done; another one
	// restores the same snapshot again.
	Run string
}

var _ = step.Declare[RestoredMember]("restored", step.ReasonOther)

// restoredMark has the Run of the latest restore.
const restoredMark = templates.EtcdDataDir + "/restored"

func (r RestoredMember) String() string {
	return fmt.Sprintf("etcd with the data of the backup (%d MB)", (r.Snapshot.Size+1<<19)>>20)
}

// Touches returns the directory of the member's data.
func (r RestoredMember) Touches() []step.Touch { return memberData() }

func memberData() []step.Touch {
	return []step.Touch{{Kind: step.TouchPath, Name: templates.EtcdDataDir, Whole: true, Follow: true}}
}

// Blobs returns the snapshot.
func (r RestoredMember) Blobs() []step.Blob { return []step.Blob{r.Snapshot} }

// Done reports whether this restore has replaced the data.
func (r RestoredMember) Done(_ context.Context, h *host.Host) (bool, error) {
	run, err := os.ReadFile(h.Path(restoredMark))
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil && string(run) == r.Run, err
}

// Do sends the snapshot to muster-etcd, which checks it before it changes anything.
func (r RestoredMember) Do(ctx context.Context, h *host.Host) error {
	err := step.WithBlob(ctx, h, r.Snapshot, func(snapshot io.Reader) error {
		_, err := h.Exec.Run(ctx, snapshot, MemberCommand("restore", "-")...)
		return err
	})
	if err != nil {
		return fmt.Errorf("restore etcd: %w", err)
	}
	return h.WriteFile(restoredMark, 0o600, "", strings.NewReader(r.Run))
}

// NoMember renames the data of the host's member of etcd, which must not run, so that it
// joins a restored cluster as a new member. It deletes nothing.
type NoMember struct {
	Run string // as of RestoredMember; it is part of the new name
}

var _ = step.Declare[NoMember]("no-member", step.ReasonOther)

// MemberDir has the database and the log of a host's member.
const MemberDir = templates.EtcdDataDir + "/member"

func (n NoMember) String() string { return "no data of the previous etcd" }

// Touches returns the directory of the member's data.
func (n NoMember) Touches() []step.Touch { return memberData() }

// Done reports whether there are no data.
func (n NoMember) Done(_ context.Context, h *host.Host) (bool, error) {
	_, err := os.Lstat(h.Path(MemberDir))
	if errors.Is(err, fs.ErrNotExist) {
		return true, nil
	}
	return false, err
}

// Do renames the directory. muster-etcd never forms a cluster beside such a directory
// (internal/daemon/etcd/member, hadData).
func (n NoMember) Do(_ context.Context, h *host.Host) error {
	err := atomicfile.Rename(h.Path(MemberDir), h.Path(MemberDir+".before-restore-"+n.Run))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// Copied keeps a copy of a file that a later step replaces. Without the file there is
// nothing to do.
type Copied struct{ From, To string }

var _ = step.Declare[Copied]("copied", step.ReasonOther)

func (c Copied) String() string { return fmt.Sprintf("copy %s to %s", c.From, c.To) }

// Touches returns the copy.
func (c Copied) Touches() []step.Touch { return step.TouchPaths(c.To) }

// Done reports whether there is a copy, or nothing to copy.
func (c Copied) Done(_ context.Context, h *host.Host) (bool, error) {
	for _, decisive := range []struct {
		path string
		done bool
	}{{c.To, true}, {c.From, false}} {
		_, err := os.Lstat(h.Path(decisive.path))
		if err == nil {
			return decisive.done, nil
		}
		if !errors.Is(err, fs.ErrNotExist) {
			return false, err
		}
	}
	return true, nil
}

// Do copies the file. Only root can read the copy.
func (c Copied) Do(_ context.Context, h *host.Host) error {
	from, err := os.Open(h.Path(c.From))
	if err != nil {
		return err
	}
	defer from.Close()
	return h.WriteFile(c.To, 0o600, "", from)
}
