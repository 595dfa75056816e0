// SPDX-License-Identifier: Apache-2.0

package step

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"

	"github.com/muster-project/muster/host"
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
	undoes()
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

func (StopUnits) String() string { return "stop services" }

// EndProcesses kills the processes in control groups. Like the steps up to
// RemoveNetwork, it changes nothing on a host where muster has started no unit: its
// pods, mounts and networks belong to another runtime.
type EndProcesses struct {
	undo
	Groups []string // below /sys/fs/cgroup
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

func (c CleanUp) String() string { return fmt.Sprintf("run %s", strings.Join(c.Argv, " ")) }

// Unmount detaches the file systems below some paths that were mounted after the install.
type Unmount struct {
	undo
	Below []string // the beginnings of mount points; a * stands for one directory
}

func (Unmount) String() string { return "unmount volumes and containers" }

// RemoveNetwork removes the pod network from the kernel.
type RemoveNetwork struct {
	undo
	Links  []string // network devices
	Tables []string // of nftables: family and name
	// Subnets is flannel's subnet file, which has the networks whose routes are removed.
	Subnets string
}

func (RemoveNetwork) String() string { return "remove pod network" }

// RestoreProtections removes what muster has added to the host's firewall and to its SELinux
// policy.
type RestoreProtections struct{ undo }

func (RestoreProtections) String() string { return "remove firewall rules and SELinux module" }

// ReplayJournal restores files, settings and users, the latest change first.
type ReplayJournal struct {
	undo
	// Install leaves what was put aside before the install, for a host that is installed
	// again.
	Install bool
}

func (r ReplayJournal) String() string {
	if r.Install {
		return "replay the journal backwards to the start of the install"
	}
	return "replay the journal backwards"
}

// StartFormerUnits starts the units that ran before the install.
type StartFormerUnits struct{ undo }

func (StartFormerUnits) String() string { return "start what ran before" }

// Compare reports how the host differs from its state before the install.
type Compare struct{ undo }

func (Compare) String() string { return "compare with the host before" }

// RemoveMuster removes the journal and muster's other files.
type RemoveMuster struct{ undo }

func (RemoveMuster) String() string { return "remove muster itself" }

// OwnDirs returns the directories that belong to muster alone. The last one has the
// host's lock.
func (RemoveMuster) OwnDirs() []string {
	return []string{"/opt/muster", "/var/lib/muster", "/run/muster"}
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
