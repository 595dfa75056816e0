// SPDX-License-Identifier: Apache-2.0

package inventory

import (
	"os"
	"slices"
	"strings"

	"github.com/muster-project/muster/internal/text/textfile"
)

// Attachment is a file that the inventory refers to, and that backups contain.
type Attachment struct {
	Path string
	Text string // empty if the inventory was read by Parse, which reads no other file
	// Private is set if not all users can read the file, or one of the files of a directory. Plans do not show its content.
	Private bool
}

// isPrivate reports whether a file, relative to the inventory, is one that not all users can read.
func (r *reader) isPrivate(name string) bool {
	info, err := os.Stat(inDir(r.dir, name))
	return err == nil && info.Mode()&0o004 == 0
}

// MarshalYAML returns the path.
func (a Attachment) MarshalYAML() (any, error) { return a.Path, nil }

// maxAttachment is the size of the largest attachment, in bytes.
const maxAttachment = 8 << 20

// Attachments returns every reference to one, in an order that only depends on the inventory's values.
func (i Inventory) Attachments() []*Attachment {
	var all []*Attachment
	add := func(list []Attachment) {
		for n := range list {
			all = append(all, &list[n])
		}
	}
	addSetup := func(s Setup) {
		add(s.Containerd.DropIns)
		for n := range s.Files {
			all = append(all, &s.Files[n].From)
		}
	}
	addSetup(i.Settings.Setup)
	for _, h := range i.Listed() {
		addSetup(h.Setup)
	}
	add(i.Settings.Manifests)
	for n, c := range i.Settings.Charts {
		all = append(all, &i.Settings.Charts[n].Archive)
		add(c.Values)
		add(c.Manifests)
	}
	if ca := i.Certificates.CA; ca != nil {
		all = append(all, &ca.Certificate)
	}
	for n, p := range i.Pools {
		addSetup(p.Template.Setup)
		all = append(all, &i.Pools[n].Driver)
	}
	return slices.DeleteFunc(all, func(a *Attachment) bool { return a.Path == "" })
}

// attached binds a key to an attachment. problem returns what is wrong with its content, and what to write instead.
func attached(to *Attachment, problem func(text []byte) (problem, hint string)) binding {
	return field(to, func(r *reader, v value) Attachment { return r.attachment(v, problem) })
}

// attachedRaw is attached for a file whose bytes have to stay as they are.
func attachedRaw(to *Attachment, problem func(data []byte) (problem, hint string)) binding {
	return field(to, func(r *reader, v value) Attachment {
		return r.decodedAttachment(v, func(data string) string { return data }, problem)
	})
}

// attachments reads a list of them.
func (r *reader) attachments(v value, problem func(text []byte) (problem, hint string)) []Attachment {
	var all []Attachment
	r.list(v, func(v value) { all = append(all, r.attachment(v, problem)) })
	return all
}

// attachment is textFile for a file of limited size, which is read once: a range of hosts refers to it many times.
func (r *reader) attachment(v value, problem func(text []byte) (problem, hint string)) Attachment {
	return r.decodedAttachment(v, textfile.Decode, problem)
}

func (r *reader) decodedAttachment(v value, decode func(string) string, problem func(text []byte) (problem, hint string)) Attachment {
	a := Attachment{Path: r.localPath(v)}
	if a.Path == "" || r.dir == "" {
		return a
	}
	if r.attached[a.Path] == "" {
		r.attached[a.Path] = r.readAttachment(v, a.Path)
	}
	if a.Text = decode(r.attached[a.Path]); a.Text == "" {
		return a
	}
	a.Private = r.isPrivate(a.Path)
	if wrong, hint := problem([]byte(a.Text)); wrong != "" {
		r.fault(v.path, hint, "%s %s", a.Path, wrong)
	}
	return a
}

// readAttachment returns "" after a fault.
func (r *reader) readAttachment(v value, name string) string {
	var text []byte
	info, err := os.Stat(inDir(r.dir, name))
	switch {
	case strings.Contains(name, "://"):
		r.fault(v.path, "download it, and write the path of the file", "%s is a URL", name)
	case err != nil:
		r.fault(v.path, "a relative path is resolved from the directory of this file", "%v", err)
	case !info.Mode().IsRegular():
		r.fault(v.path, "name each file; `helm package` turns the directory of a chart into one", "%s is not a regular file", name)
	case info.Size() == 0:
		r.fault(v.path, "remove the entry", "%s is empty", name)
	case info.Size() > maxAttachment:
		r.fault(v.path, "", "%s is larger than %d MiB", name, maxAttachment>>20)
	default:
		if text, err = os.ReadFile(inDir(r.dir, name)); err != nil {
			r.fault(v.path, "", "%v", err)
		}
	}
	return string(text)
}
