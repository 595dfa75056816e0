// SPDX-License-Identifier: Apache-2.0

package hoststep

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/step"
)

// CheckDir has the files of Accepted.
const CheckDir = "/run/muster/check"

// checkTimeout is how long a program may take on a busy host. It would run on if it did not end after its checks.
const checkTimeout = 5 * time.Minute

// Accepted has an installed program of Kubernetes check the settings of the inventory file, before a service is started
// with them. The arguments make the program end after that.
type Accepted struct {
	Name string   // of the program, and of the host's note of the check
	Argv []string // with the path of its version
	// Settings and Files, which are in CheckDir, are what is checked: once for each version of the program.
	Settings []string          `json:",omitempty"`
	Files    map[string]string `json:",omitempty"`
	// Ends is the end of the error that the program returns if it accepts the settings; empty: it returns none.
	Ends string `json:",omitempty"`
}

var _ = step.Declare[Accepted]("accepted", step.Inverted, step.Checks)

func (a Accepted) Changes(ctx context.Context, h *host.Host) ([]step.Change, error) {
	return step.FileChanges(ctx, h, a.note(), nil)
}

func (a Accepted) String() string {
	return "have " + a.Name + " check the settings of the inventory file"
}

// Touches returns nil: a reset deletes the directories of muster.
func (a Accepted) Touches() []step.Touch { return nil }

func (a Accepted) note() string { return "/var/lib/muster/accepted/" + a.Name }

func (a Accepted) hash() (string, error) {
	text, err := json.Marshal([]any{a.Argv[0], a.Settings, a.Files})
	sum := sha256.Sum256(text)
	return hex.EncodeToString(sum[:]), err
}

// Done reports whether this version has accepted the same settings before.
func (a Accepted) Done(_ context.Context, h *host.Host) (bool, error) {
	want, err := a.hash()
	if err != nil {
		return false, err
	}
	got, err := os.ReadFile(h.Path(a.note()))
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil && string(got) == want, err
}

// Do runs the program.
func (a Accepted) Do(ctx context.Context, h *host.Host) error {
	for _, name := range slices.Sorted(maps.Keys(a.Files)) {
		if err := h.WriteFile(CheckDir+"/"+name, 0o600, "", strings.NewReader(a.Files[name])); err != nil {
			return err
		}
	}
	ctx, cancel := context.WithTimeout(ctx, checkTimeout)
	defer cancel()
	_, err := h.Exec.Run(ctx, nil, a.Argv...)
	switch {
	case ctx.Err() != nil:
		return fmt.Errorf("%s has not checked the settings of the inventory file within %s: %w", a.Name, checkTimeout, err)
	case err == nil && a.Ends != "":
		return fmt.Errorf("%s has ended without an error while it checked the settings of the inventory file: expected %q", a.Name, a.Ends)
	case err != nil && (a.Ends == "" || !strings.HasSuffix(step.CommandCause(err), a.Ends)):
		faults := step.CommandCause(err)
		if a.Ends != "" {
			faults = strings.Replace(faults, a.Ends+", ", "", 1)
		}
		return fmt.Errorf("%s does not accept the settings of the inventory file: %s; correct them and run the same command again", a.Name, faults)
	}
	return a.record(h)
}

// record notes that the settings were accepted.
func (a Accepted) record(h *host.Host) error {
	want, err := a.hash()
	if err != nil {
		return err
	}
	return h.WriteFile(a.note(), 0o600, "", strings.NewReader(want))
}
