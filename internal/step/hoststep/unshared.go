// SPDX-License-Identifier: Apache-2.0

package hoststep

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/step"
)

// Unshared checks that the cluster may own a directory entirely: that it does so already, or that
// the directory has no files of other programs. It is a step of its own before that Directory, as
// the agent records a directory as the cluster's before it runs the step.
type Unshared struct {
	Path   string
	Option string // of the inventory, which has the path
}

var _ = step.Declare[Unshared]("unshared", step.Stays, step.Verifies)

func (u Unshared) String() string { return fmt.Sprintf("check that %s is unused", u.Path) }

// Touches returns nil: the step changes nothing on the host.
func (u Unshared) Touches() []step.Touch { return nil }

// Done reports whether the cluster may own the directory.
func (u Unshared) Done(_ context.Context, h *host.Host) (bool, error) {
	name, err := u.foreign(h)
	return err == nil && name == "", err
}

// Do changes nothing: it returns an error if the directory has files of others.
func (u Unshared) Do(_ context.Context, h *host.Host) error {
	name, err := u.foreign(h)
	if err != nil || name == "" {
		return err
	}
	return fmt.Errorf("%s has files that are not the cluster's, such as %s: only root could enter it, and a reset would delete all that is added to it: "+
		"write a new directory into %s, such as %[1]s/muster", u.Path, name, u.Option)
}

// foreign returns the name of a file of another program in the directory, or "".
func (u Unshared) foreign(h *host.Host) (string, error) {
	target, err := h.Real(u.Path)
	if err != nil {
		return "", err
	}
	entries, err := os.ReadDir(h.Path(target))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return "", err
	}
	for _, e := range entries {
		// mkfs creates the first. The others are volumes of local-path, on a disk of a former machine.
		if e.Name() == "lost+found" || strings.HasPrefix(e.Name(), "pvc-") {
			continue
		}
		if owned, err := u.owned(h, target); owned || err != nil {
			return "", err
		}
		return e.Name(), nil
	}
	return "", nil
}

// owned reports whether the journal has the directory as the cluster's, by its target or, as it
// may have been moved to another disk since, by its name.
func (u Unshared) owned(h *host.Host, target string) (bool, error) {
	journal, err := os.ReadFile(h.Path(step.JournalPath))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return false, err
	}
	for line := range bytes.Lines(journal) {
		var entry struct{ Before step.Touch } // of agent.Entry; a crash can leave half a line
		if json.Unmarshal(line, &entry) == nil && entry.Before.Whole && (entry.Before.Name == target || entry.Before.Name == u.Path) {
			return true, nil
		}
	}
	return false, nil
}
