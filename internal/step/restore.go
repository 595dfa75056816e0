// SPDX-License-Identifier: Apache-2.0

package step

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/system/atomicfile"
	"github.com/muster-project/muster/templates"
)

// RestoredMember starts the host's member of etcd, which must not run, over: as the only
// member of a new cluster with the data of a snapshot. muster-etcd renames the former data
// and keeps them.
type RestoredMember struct {
	Snapshot Blob
	// Run identifies the restore. Repeated within one, the step is done; another one
	// restores the same snapshot again.
	Run string
}

var _ = declare[RestoredMember]("restored", ReasonOther)

// restoredMark has the Run of the latest restore.
const restoredMark = templates.EtcdDataDir + "/restored"

func (r RestoredMember) String() string {
	return fmt.Sprintf("etcd with the data of the backup (%d MB)", (r.Snapshot.Size+1<<19)>>20)
}

// Touches returns the directory of the member's data.
func (r RestoredMember) Touches() []Touch { return memberData() }

func memberData() []Touch {
	return []Touch{{Kind: TouchPath, Name: templates.EtcdDataDir, Whole: true, Follow: true}}
}

// Blobs returns the snapshot.
func (r RestoredMember) Blobs() []Blob { return []Blob{r.Snapshot} }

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
	err := withBlob(ctx, h, r.Snapshot, func(snapshot io.Reader) error {
		_, err := h.Exec.Run(ctx, snapshot, memberCommand("restore", "-")...)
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

var _ = declare[NoMember]("no-member", ReasonOther)

const memberDir = templates.EtcdDataDir + "/member"

func (n NoMember) String() string { return "no data of the former etcd" }

// Touches returns the directory of the member's data.
func (n NoMember) Touches() []Touch { return memberData() }

// Done reports whether there are no data.
func (n NoMember) Done(_ context.Context, h *host.Host) (bool, error) {
	_, err := os.Lstat(h.Path(memberDir))
	if errors.Is(err, fs.ErrNotExist) {
		return true, nil
	}
	return false, err
}

// Do renames the directory. muster-etcd never forms a cluster beside such a directory
// (internal/daemon/etcd/member, hadData).
func (n NoMember) Do(_ context.Context, h *host.Host) error {
	err := atomicfile.Rename(h.Path(memberDir), h.Path(memberDir+".before-restore-"+n.Run))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	return err
}

// Copied keeps a copy of a file that a later step replaces. Without the file there is
// nothing to do.
type Copied struct{ From, To string }

var _ = declare[Copied]("copied", ReasonOther)

func (c Copied) String() string { return fmt.Sprintf("copy %s to %s", c.From, c.To) }

// Touches returns the copy.
func (c Copied) Touches() []Touch { return paths(c.To) }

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
