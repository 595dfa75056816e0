// SPDX-License-Identifier: Apache-2.0

package step

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/muster-project/muster/internal/agent/host"
)

const (
	// StampDir has, for each unit, the checksums of the inputs on which it was started.
	StampDir = "/run/muster/units/"
	// restartStamp matches no inputs.
	restartStamp = "to be restarted"
)

// stamp returns a line for each input as it is now: its hash, a space, and its path.
func (u Unit) stamp(h *host.Host) (string, error) {
	var lines strings.Builder
	for _, p := range u.inputs() {
		sum, err := inputSum(h, p)
		if err != nil {
			return "", err
		}
		fmt.Fprintf(&lines, "%s %s\n", sum, p)
	}
	return lines.String(), nil
}

// inputSum returns the hash of what counts of an input.
func inputSum(h *host.Host, file string) (string, error) {
	if path.Ext(file) != ".crt" {
		return contentSum(h, file)
	}
	data, err := os.ReadFile(h.Path(file))
	sum := sha256.Sum256(FirstCertificate(data))
	return hex.EncodeToString(sum[:]), err
}

// MustRestart makes the next step.Unit of each service restart it although its inputs are the same. If it is called in the task of
// that Unit, a step there has to touch the stamp or an input, or the restart takes no slot of its lane.
func MustRestart(h *host.Host, units ...string) error {
	for _, unit := range units {
		if err := h.WriteFile(StampDir+unit, 0o644, "", strings.NewReader(restartStamp)); err != nil {
			return err
		}
	}
	return nil
}

// StartTime returns when a service was started, by Unit or else by the boot. A later start that
// changed none of its inputs does not count.
func StartTime(h *host.Host, unit string) (time.Time, error) {
	info, err := os.Stat(h.Path(StampDir + unit))
	if errors.Is(err, fs.ErrNotExist) {
		return bootTime(h)
	}
	if err != nil {
		return time.Time{}, err
	}
	return info.ModTime(), nil
}

// NoteEdits is called before s is executed, with the rest of its task. A service is then restarted if s overwrites an
// input that is not the one of its stamp, even if s restores that: an administrator may have restarted it with the edited one.
// An undo only does so for services that it restores, as it has no step that would restart the others.
func NoteEdits(h *host.Host, s Step, later List) error {
	if len(s.Touches()) == 0 {
		return nil
	}
	stamps, err := os.ReadDir(h.Path(StampDir))
	if errors.Is(err, fs.ErrNotExist) {
		return nil // without a stamp, any write since the boot counts
	}
	if err != nil {
		return err
	}
	_, undoes := s.(Revert)
	var units []string
	for _, entry := range stamps {
		unit := entry.Name()
		if strings.HasPrefix(unit, ".") || undoes && !later.reverts(unit) { // see host.Temporary
			continue
		}
		stamp, _ := os.ReadFile(h.Path(StampDir + unit)) // Unit.Done reports the error
		if overwritesEdit(h, s, string(stamp)) {
			units = append(units, unit)
		}
	}
	return MustRestart(h, units...)
}

// overwritesEdit reports whether s touches an input of a stamp that has another hash now.
func overwritesEdit(h *host.Host, s Step, stamp string) bool {
	touches := s.Touches()
	_, installs := s.(Install)
	for line := range strings.Lines(stamp) {
		stamped, input, _ := strings.Cut(strings.TrimSuffix(line, "\n"), " ")
		file := input
		if installs { // a program is a link to the version in use
			if target, err := os.Readlink(h.Path(input)); err == nil {
				file = target
			}
		}
		if !slices.ContainsFunc(touches, func(t Touch) bool { return t.Kind == TouchPath && t.Name == file }) {
			continue
		}
		if sum, err := inputSum(h, input); err != nil || sum != stamped {
			return true
		}
	}
	return false
}

// reverts reports whether a step of the list restores a unit, alone or Together with others.
func (l List) reverts(unit string) bool {
	return slices.ContainsFunc(l, func(s Step) bool {
		r, is := s.(Revert)
		return is && r.Target.Kind == TargetUnit && slices.Contains(strings.Fields(r.Target.Name), unit)
	})
}

// FirstCertificate returns a file of certificates up to the second one. Of any other file it returns
// everything.
func FirstCertificate(data []byte) []byte {
	begin := []byte("-----BEGIN CERTIFICATE-----")
	first := bytes.Index(data, begin)
	if first < 0 {
		return data
	}
	next := bytes.Index(data[first+len(begin):], begin)
	if next < 0 {
		return data
	}
	return data[:first+len(begin)+next]
}
