// SPDX-License-Identifier: Apache-2.0

package step

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/templates"
)

// JournalPath is the file in which the agent records the state of a host before the
// install.
const JournalPath = "/var/lib/muster/journal.ndjson"

// Undo is a step of a reset: it restores one part of a host to its state before the
// install. The agent executes it, as it needs the journal. It never calls Do, and
// writes no journal entry for the step. Done reports whether there is nothing to undo.
//
// The steps of a reset are executed in the order of this file. Each can be interrupted
// at any point and repeated.
type Undo interface {
	Step
	// Reset calls the method for the step.
	Reset(ctx context.Context, by Resetter) error
	undoes()
}

// Resetter executes the steps of a reset. Later releases may add methods.
type Resetter interface {
	StopUnits(ctx context.Context) error
	EndProcesses(ctx context.Context, groups []string) error
	CleanUp(ctx context.Context, s CleanUp) error
	Unmount(ctx context.Context, below []string) error
	RemoveNetwork(ctx context.Context, s RemoveNetwork) error
	RestoreProtections(ctx context.Context) error
	ReplayJournal(ctx context.Context, install bool) error
	StartFormerUnits(ctx context.Context) error
	Compare(ctx context.Context) error
	RemoveMuster(ctx context.Context, dirs []string) error
}

// undo has the methods that all steps of a reset share.
type undo struct{}

func (undo) undoes()          {}
func (undo) Touches() []Touch { return nil }

func (undo) Do(context.Context, *host.Host) error {
	return errors.New("steps of a reset are executed by the agent")
}

// Done reports whether the host has no journal: nothing was installed, or a reset has
// completed.
func (undo) Done(_ context.Context, h *host.Host) (bool, error) {
	_, err := os.Lstat(h.Path(JournalPath))
	if errors.Is(err, fs.ErrNotExist) {
		return true, nil
	}
	return false, err
}

// StopUnits stops and disables the units that muster has started.
type StopUnits struct{ undo }

var _ = Declare[StopUnits]("reset-units", ReasonMembers)

func (StopUnits) Reset(ctx context.Context, by Resetter) error { return by.StopUnits(ctx) }

func (StopUnits) String() string { return "stop services" }

// EndProcesses kills the processes in control groups. Like the steps up to
// RemoveNetwork, it changes nothing on a host where muster has started no unit: its
// pods, mounts and networks belong to another runtime.
type EndProcesses struct {
	undo
	Groups []string // below /sys/fs/cgroup
}

var _ = Declare[EndProcesses]("reset-processes", ReasonMembers)

func (e EndProcesses) Reset(ctx context.Context, by Resetter) error {
	return by.EndProcesses(ctx, e.Groups)
}

func (EndProcesses) String() string { return "end pods" }

// CleanUp runs a service's own command that removes its state from the kernel. It does
// nothing if the program is not installed.
type CleanUp struct {
	undo
	Argv []string
	// For are paths of which one has to exist; without any the command always runs.
	For []string `json:",omitempty"`
}

var _ = Declare[CleanUp]("reset-command", ReasonMembers)

func (c CleanUp) Reset(ctx context.Context, by Resetter) error { return by.CleanUp(ctx, c) }

func (c CleanUp) String() string { return fmt.Sprintf("run %s", strings.Join(c.Argv, " ")) }

// Unmount detaches the file systems below some paths that were mounted after the install.
type Unmount struct {
	undo
	Below []string // the beginnings of mount points; a * stands for one directory
}

var _ = Declare[Unmount]("reset-mounts", ReasonMembers)

func (u Unmount) Reset(ctx context.Context, by Resetter) error { return by.Unmount(ctx, u.Below) }

func (Unmount) String() string { return "unmount volumes and containers" }

// RemoveNetwork removes the pod network from the kernel.
type RemoveNetwork struct {
	undo
	Links  []string // network devices
	Tables []string // of nftables: family and name
	// Subnets is flannel's subnet file, which has the networks whose routes are removed.
	Subnets string
}

var _ = Declare[RemoveNetwork]("reset-network", ReasonMembers)

func (r RemoveNetwork) Reset(ctx context.Context, by Resetter) error { return by.RemoveNetwork(ctx, r) }

func (RemoveNetwork) String() string { return "remove pod network" }

// RestoreProtections removes what muster has added to the host's firewall and to its SELinux
// policy.
type RestoreProtections struct{ undo }

var _ = Declare[RestoreProtections]("reset-protections", ReasonMembers)

func (RestoreProtections) Reset(ctx context.Context, by Resetter) error {
	return by.RestoreProtections(ctx)
}

func (RestoreProtections) String() string { return "remove firewall rules and SELinux module" }

// ReplayJournal restores files, settings and users, the latest change first.
type ReplayJournal struct {
	undo
	// Install leaves what was put aside before the install, for a host that is installed
	// again.
	Install bool
}

var _ = Declare[ReplayJournal]("reset-journal", ReasonMembers)

func (r ReplayJournal) Reset(ctx context.Context, by Resetter) error {
	return by.ReplayJournal(ctx, r.Install)
}

func (r ReplayJournal) String() string {
	if r.Install {
		return "replay the journal backwards to the start of the install"
	}
	return "replay the journal backwards"
}

// StartFormerUnits starts the units that ran before the install.
type StartFormerUnits struct{ undo }

var _ = Declare[StartFormerUnits]("reset-former-units", ReasonMembers)

func (StartFormerUnits) Reset(ctx context.Context, by Resetter) error {
	return by.StartFormerUnits(ctx)
}

func (StartFormerUnits) String() string { return "start what ran before" }

// Compare reports how the host differs from its state before the install.
type Compare struct{ undo }

var _ = Declare[Compare]("reset-compare", ReasonMembers)

func (Compare) Reset(ctx context.Context, by Resetter) error { return by.Compare(ctx) }

func (Compare) String() string { return "compare with the host before" }

// RemoveMuster removes the journal and muster's other files.
type RemoveMuster struct{ undo }

var _ = Declare[RemoveMuster]("reset-muster", ReasonMembers, Unrecorded)

func (r RemoveMuster) Reset(ctx context.Context, by Resetter) error {
	return by.RemoveMuster(ctx, r.OwnDirs())
}

func (RemoveMuster) String() string { return "remove muster itself" }

// OwnDirs returns the directories that belong to muster alone. The last one has the
// host's lock.
func (RemoveMuster) OwnDirs() []string {
	return []string{"/opt/muster", "/var/lib/muster", templates.SandboxDir, "/run/muster"}
}

// Done reports whether the host has none of muster's directories.
func (r RemoveMuster) Done(_ context.Context, h *host.Host) (bool, error) {
	for _, dir := range r.OwnDirs() {
		if _, err := os.Stat(h.Path(dir)); !errors.Is(err, fs.ErrNotExist) {
			return false, err
		}
	}
	return true, nil
}
