// SPDX-License-Identifier: Apache-2.0

package step

import (
	"encoding/json"
	"encoding/pem"
	"os"
	"path"
	"strings"
	"time"

	"github.com/pelletier/go-toml/v2"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/templates"
)

// writtenDir has a file for each one that a step has written, with its checksum of that time.
const writtenDir = "/var/lib/muster/written"

func writtenPath(name string) string { return path.Join(writtenDir, Checksum("%s", name)[:32]) }

// NoteWritten is called after a step was executed, so that KeepEdits can tell its files from those of others.
// Errors are ignored: the step may be what frees a full disk, and a missing note causes a needless copy at worst.
func NoteWritten(h *host.Host, s Step) {
	for _, t := range s.Touches() {
		if t.Kind == TouchPath && !t.Whole {
			NoteFileWritten(h, t.Name)
		}
	}
}

// NoteDone is called for a step that had nothing to change. An interrupted run may have written its file, and no note.
func NoteDone(h *host.Host, s Step) {
	if f, is := s.(File); is && !f.Keep {
		if reformatted(f.Path) {
			f.Data = canonicalTOML(f.Data)
		}
		if Checksum("%s", f.Data) != writtenSum(h, f.Path) && MayExist(h, JournalPath) {
			NoteFileWritten(h, f.Path)
		}
	}
}

// NoteFileWritten records the content that muster has written to a file, so that a later edit is noticed.
func NoteFileWritten(h *host.Host, name string) {
	note := h.Path(writtenPath(name))
	_ = os.Remove(note + linkSuffix)
	if !isFile(h.Path(name)) {
		_ = os.Remove(note)
		if isLink(h, name) {
			_ = os.WriteFile(note+linkSuffix, nil, 0o600)
		}
		return
	}
	if sum, err := contentSum(h, name); err == nil && os.MkdirAll(h.Path(writtenDir), 0o700) == nil {
		_ = os.WriteFile(note, []byte(sum), 0o600)
	}
}

// linkSuffix is that of the empty note of a link.
const linkSuffix = ".link"

func isLink(h *host.Host, name string) bool {
	_, err := os.Readlink(h.Path(name))
	return err == nil
}

// writtenSum returns the contentSum that a file had when a step wrote it; "" if that is not known.
func writtenSum(h *host.Host, name string) string {
	sum, _ := ReadIfExists(h, writtenPath(name))
	return sum
}

// contentSum returns a checksum of a file, or of its values if others may reformat it.
func contentSum(h *host.Host, name string) (string, error) {
	if !reformatted(name) {
		return h.Sum(name)
	}
	text, err := os.ReadFile(h.Path(name))
	return Checksum("%s", canonicalTOML(string(text))), err
}

// reformatted reports whether other programs write a file again with the same values. NVIDIA's toolkit
// does so whenever it starts (pkg/config/engine/containerd, ConfigWithDropIn.Save).
func reformatted(name string) bool { return name == templates.ContainerdConfigPath }

// canonicalTOML returns a document with sorted keys and without comments, or an invalid one as it is.
func canonicalTOML(text string) string {
	var values Fields
	if toml.Unmarshal([]byte(text), &values) != nil {
		return text
	}
	sorted, err := toml.Marshal(values)
	if err != nil {
		return text
	}
	return string(sorted)
}

// onlyReformatted reports whether a file has the values that a step wrote before a time.
func onlyReformatted(h *host.Host, name string, since time.Time) bool {
	if !reformatted(name) {
		return false
	}
	note, err := os.Stat(h.Path(writtenPath(name)))
	return err == nil && !note.ModTime().After(since) && !isEdited(h, name)
}

// isEdited reports whether a file was changed or deleted since a step wrote it.
func isEdited(h *host.Host, name string) bool {
	if written := writtenSum(h, name); written != "" {
		sum, _ := contentSum(h, name)
		return sum != written || !isFile(h.Path(name))
	}
	// The first release kept no checksums. Its journal has the time of each write.
	info, err := os.Lstat(h.Path(name))
	if err != nil {
		return false
	}
	written := lastExecuted(h, File{Path: name})
	return !written.IsZero() && info.ModTime().After(written)
}

// lastExecuted returns when the journal has last recorded the end of a step; zero if it has not.
func lastExecuted(h *host.Host, s Step) (last time.Time) {
	journal, _ := ReadIfExists(h, JournalPath) // the agent has read it before any step
	id := IDOf(s)
	quoted, _ := json.Marshal(id.Key) // which cannot fail
	for line := range strings.Lines(journal) {
		if !strings.Contains(line, string(quoted[1:])) { // in earlier releases the key is the end of a description
			continue
		}
		var entry struct { // of agent.Entry
			Time time.Time `json:"Time"`
			Ref
			Before *Touch `json:"Before"`
		}
		if json.Unmarshal([]byte(line), &entry) == nil && entry.Identify() == id && entry.Before == nil {
			last = entry.Time
		}
	}
	return last
}

// Edited reports whether a file or a link that a step has written was changed or deleted. Certificates and keys, which
// services renew, only have to be in PEM.
func Edited(h *host.Host, name string) bool {
	if strings.HasPrefix(name, "/run/") {
		return false
	}
	file := writtenSum(h, name) != ""
	switch {
	case !file && !MayExist(h, writtenPath(name)+linkSuffix):
		return false
	case strings.Contains(name, "/pki/"):
		text, _ := os.ReadFile(h.Path(name))
		block, _ := pem.Decode(text)
		return block == nil
	case file:
		return isEdited(h, name)
	}
	return !isLink(h, name)
}
