// SPDX-License-Identifier: Apache-2.0

package step

import (
	"cmp"
	"context"
	"fmt"
	"io/fs"
	"os"
	"path"
	"strings"

	"github.com/rogpeppe/go-internal/diff"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/text/mask"
	"github.com/muster-project/muster/internal/workerpool"
	"github.com/muster-project/muster/templates"
)

// maxDifference is the length in bytes at which a difference is cut.
const maxDifference = 16 << 10

// isOnlyFile reports whether a step is about a single file, whose difference then needs no heading.
func isOnlyFile(s Step, name string) bool {
	switch s := s.(type) {
	case File, Absent, Firewall:
		return true
	case Revert:
		return s.Target.Name == name
	}
	return false
}

// Inspect returns Event.Present and Event.Difference of a step that is not done. It changes nothing. Neither depends
// on a secret.
func Inspect(ctx context.Context, h *host.Host, s Step) (present, difference string) {
	var state, text strings.Builder
	if g, is := s.(Group); is {
		for _, one := range g.Undone(ctx, h) {
			present, difference := Inspect(ctx, h, one)
			fmt.Fprintln(&state, one, present)
			fmt.Fprintf(&text, "applies %s\n%s", one, difference)
		}
		return Checksum("%s", state.String()), cut(text.String())
	}
	text.WriteString(describeEdits(ctx, h, s))
	for _, t := range s.Touches() {
		if t.Kind == TouchPath && !t.Whole {
			fmt.Fprintln(&state, t.Name, pathState(h, t.Name))
			text.WriteString(Exposure(h, t.Name))
		}
	}
	if s, is := s.(described); is {
		text.WriteString(s.Describe(ctx, h))
	}
	all, _ := changes(ctx, h, s) // a step without them is shown by its text alone
	for _, c := range all {
		switch {
		case c.forth == nil:
		case c.Kind != TargetFile:
			if _, masked := c.texts(c.before); !c.isPrivate() {
				fmt.Fprintln(&state, c.Target, masked)
			}
			text.WriteString(c.difference())
		case isOnlyFile(s, c.Name):
			text.WriteString(c.difference())
		case c.before+c.after != "": // one of several files
			fmt.Fprintln(&state, c.Name, pathState(h, c.Name))
			text.WriteString(c.heading() + c.difference())
		}
	}
	return Checksum("%s", state.String()), cut(text.String())
}

func cut(difference string) string {
	if len(difference) <= maxDifference {
		return difference
	}
	return difference[:strings.LastIndexByte(difference[:maxDifference], '\n')+1] + "(cut)\n"
}

// Group is a step that stands for many others.
type Group interface {
	Undone(ctx context.Context, h *host.Host) List
}

// described is a step with lines of its own for its difference.
type described interface {
	Describe(ctx context.Context, h *host.Host) string
}

// Exposure returns a warning if name is the file of a private key that not only its owner can use; else "".
func Exposure(h *host.Host, name string) string {
	if path.Ext(name) != ".key" && name != KubeletClientCert && name != KubeletServingCert {
		return ""
	}
	info, err := os.Stat(h.Path(name))
	if err != nil || !info.Mode().IsRegular() || info.Mode()&0o077 == 0 {
		return ""
	}
	return fmt.Sprintf("%s has the mode %04o:\nother users may have read this key\n", name, info.Mode().Perm())
}

// Describe returns how the program that is there differs; "" if there is none.
func (i Install) Describe(_ context.Context, h *host.Host) string {
	info, err := os.Lstat(h.Path(i.Path))
	if err != nil || !info.Mode().IsRegular() {
		return ""
	}
	sum, _ := h.Sum(i.Path) // Done reports the error
	if sum == i.Blob.SHA256 && info.Mode() == i.Mode {
		return "(the file has another owner)\n"
	}
	return fmt.Sprintf("-sha256 %.12s, mode %04o\n+sha256 %.12s, mode %04o\n", sum, info.Mode().Perm(), i.Blob.SHA256, i.Mode)
}

// pathState describes the type, the mode and the content of a path. A file that not all users can read has its time
// instead of a checksum, with which a password could be guessed.
func pathState(h *host.Host, name string) string {
	info, err := os.Lstat(h.Path(name))
	if err != nil {
		return "none"
	}
	content, _ := os.Readlink(h.Path(name))
	if regular := info.Mode().IsRegular(); regular && isPublic(info.Mode()) {
		content, _ = h.Sum(name)
	} else if regular {
		content = info.ModTime().UTC().String()
	}
	return info.Mode().String() + " " + content
}

func isPublic(mode fs.FileMode) bool { return mode&0o004 != 0 }

// Reviewed returns what of a step a person can review, as a step that must not be executed. It lacks secrets, and the
// names of keys for Secrets: a new one is named by the time of the plan.
func Reviewed(s Step) Step {
	if secret, is := s.(interface{ Reviewed() Step }); is {
		return secret.Reviewed()
	}
	return s
}

// PrivateMode is the mode of a file that muster assembles from a private source. It shows that the content is private even after the
// source has left the inventory.
const PrivateMode fs.FileMode = 0o400

// isPrivate reports whether the content before or after a change is from a private source.
func (c Change) isPrivate() bool {
	old, _ := c.back.(File)
	file, _ := c.forth.(File)
	object, _ := c.forth.(Object)
	return old.Mode == PrivateMode || file.Private || object.Private
}

// heading returns a line that names the file of a change.
func (c Change) heading() string {
	if _, creates := c.back.(Absent); creates {
		return "creates " + c.Name + "\n"
	}
	if _, deletes := c.forth.(Absent); deletes {
		return "deletes " + c.Name + "\n"
	}
	return "changes " + c.Name + "\n"
}

// texts returns the content before or after a change for people, with and without secrets.
func (c Change) texts(content string) (text, masked string) {
	if reformatted(c.Name) {
		content = canonicalTOML(content)
	}
	if c.Name == templates.InventoryFilesPath {
		content, _, _ = strings.Cut(content, `"contents":`) // in base64, where package mask finds no secret
	}
	if c.Name == workerpool.RevisionPath { // the copies of the inventory show the same change
		return "", ""
	}
	// These have whole files in one line of JSON, in which package mask does not find their Secrets.
	if c.Name == formerFiles || c.Name == workerpool.SecretsPath || c.Name == templates.InventoryFilesPath && strings.Contains(content, "Secret") {
		return content, mask.Masked + "\n"
	}
	if _, is := c.back.(Object); !is {
		return content, mask.Text(content)
	}
	text, masked, err := readable(content)
	if err != nil {
		return content, mask.Masked + "\n"
	}
	return text, masked
}

// difference returns the hunks of a unified difference, without secrets. The content of what is created or deleted
// is not shown.
func (c Change) difference() string {
	var text string
	old, existed := c.back.(File)
	if next, is := c.forth.(File); is && existed && (old.Mode != next.Mode || old.Owner != next.Owner) {
		text = fmt.Sprintf("-mode %04o, owner %s\n+mode %04o, owner %s\n", old.Mode, cmp.Or(old.Owner, "root"), next.Mode, cmp.Or(next.Owner, "root"))
	}
	if c.before == c.after || c.after == "" || c.before == "" && !existed {
		return text
	}
	if c.isPrivate() {
		return text + "(not shown, because the source is private)\n"
	}
	if c.Name == templates.InventoryFilesPath {
		return text + "(files that the inventory refers to differ)\n"
	}
	if c.Name == workerpool.RevisionPath {
		return text + "(the inventory or the binaries for new nodes differ)\n"
	}
	_, before := c.texts(c.before)
	_, after := c.texts(c.after)
	if before == after {
		return text + "(only secrets differ)\n"
	}
	const header = 3 // lines with the names
	hunks := strings.SplitAfterN(string(diff.Diff("old", []byte(before), "new", []byte(after))), "\n", header+1)[header]
	if c.Kind != TargetFile && strings.Count(before, "\n") == 1 {
		_, hunks, _ = strings.Cut(hunks, "\n") // a single value needs no numbers of lines
	}
	return text + hunks
}

// Refuser is a step that may know before it runs that it would fail.
type Refuser interface {
	Refusal(ctx context.Context, h *host.Host) string
}

// Refusal returns the error with which a step that is not done would fail, or "" if that is not known before it runs.
func Refusal(ctx context.Context, h *host.Host, s Step) string {
	if s, is := s.(NoObject); is {
		return s.Reason
	}
	if s, is := s.(Refuser); is {
		return s.Refusal(ctx, h)
	}
	if Verifies.Of(s) {
		if err := s.Do(ctx, h); err != nil {
			return err.Error()
		}
	}
	return ""
}

// KubeletClientCert is the file with the kubelet's current client certificate and its key.
const KubeletClientCert = "/var/lib/kubelet/pki/kubelet-client-current.pem"

// KubeletServingCert is a link to the file with the kubelet's current serving
// certificate and its key.
const KubeletServingCert = "/var/lib/kubelet/pki/kubelet-server-current.pem"
