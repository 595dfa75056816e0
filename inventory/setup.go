// SPDX-License-Identifier: Apache-2.0

package inventory

import (
	"bytes"
	"cmp"
	"fmt"
	"io/fs"
	"maps"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/muster-project/muster/internal/inventoryfile/shape"
)

// Setup is what the file adds to all hosts, or to one.
type Setup struct {
	Files      []HostFile
	Modules    []string // of the kernel
	DataDirs   DataDirs
	Containerd Containerd // of nodes
	Packages   []string   // of the host's distribution
}

// HostFile is a text file on a host, which belongs to root. It has one of Content and From.
type HostFile struct {
	Path    string
	Mode    FileMode // 0 if it is not given; see Permissions
	Content string
	From    Attachment
}

// Permissions returns Mode. Without one, only root can read a file whose source is private.
func (f HostFile) Permissions() fs.FileMode {
	switch {
	case f.Mode != 0:
		return fs.FileMode(f.Mode)
	case f.From.Private:
		return 0o600
	}
	return 0o644
}

// GivesMode reports whether the mode of a file on the hosts follows from that of this source. A copy of the inventory
// has to record whether such a source is private.
func (i Inventory) GivesMode(source string) bool {
	uses := func(s Setup) bool {
		return slices.ContainsFunc(s.Files, func(f HostFile) bool { return f.Mode == 0 && f.From.Path == source })
	}
	return uses(i.Settings.Setup) || slices.ContainsFunc(i.Listed(), func(h Host) bool { return uses(h.Setup) }) ||
		slices.ContainsFunc(i.Pools, func(p Pool) bool { return uses(p.Template.Setup) })
}

// FileMode has the permissions of a file.
type FileMode fs.FileMode

// MarshalYAML returns them in octal.
func (m FileMode) MarshalYAML() (any, error) { return fmt.Sprintf("%04o", uint32(m)), nil }

// DataDirs are the directories that are mounted on /var/lib/etcd and /var/lib/containerd; empty is none.
type DataDirs struct {
	Etcd       string
	Containerd string
}

// SetupOf joins what all hosts have with what one has, which takes precedence.
func (s Settings) SetupOf(h Host) Setup {
	all, own := s.Setup, h.Setup
	common := slices.DeleteFunc(slices.Clone(all.Files), func(f HostFile) bool { return hasFile(own.Files, f.Path) })
	runtimes := make(map[string]Runtime)
	maps.Copy(runtimes, all.Containerd.Runtimes)
	maps.Copy(runtimes, own.Containerd.Runtimes)
	return Setup{
		Files: append(common, own.Files...), Modules: slices.Concat(all.Modules, own.Modules),
		Packages:   slices.Concat(all.Packages, own.Packages),
		DataDirs:   DataDirs{Etcd: cmp.Or(own.DataDirs.Etcd, all.DataDirs.Etcd), Containerd: cmp.Or(own.DataDirs.Containerd, all.DataDirs.Containerd)},
		Containerd: Containerd{DropIns: slices.Concat(all.Containerd.DropIns, own.Containerd.DropIns), Runtimes: runtimes},
	}
}

func hasFile(files []HostFile, name string) bool {
	return slices.ContainsFunc(files, func(f HostFile) bool { return f.Path == name })
}

// keys returns those of the file, or of a host or a pool. hosts names the hosts that they apply to.
func (s *Setup) keys(hosts string) []key {
	return []key{
		{"files", sections("files", &s.Files, (*reader).hostFiles), "", "text files to write on " + hosts},
		{"modules", items(&s.Modules, (*reader).module).inOneLine(), "", "kernel modules to load on " + hosts},
		{"dataDirs", section("dataDirs", &s.DataDirs, plain), "",
			"where etcd and containerd store their data on " + hosts + "; cannot be changed for an installed host"},
		{"containerd", section("containerd", &s.Containerd, plain), "", "settings and runtimes of containerd on " + hosts},
		{"packages", items(&s.Packages, (*reader).packageName).inOneLine(), "", "distribution packages to install on " + hosts},
	}
}

func (d *DataDirs) keys() []key {
	return []key{
		{"etcd", field(&d.Etcd, (*reader).dataDir), "", "directory that is bind-mounted on /var/lib/etcd"},
		{"containerd", field(&d.Containerd, (*reader).dataDir), "", "directory that is bind-mounted on /var/lib/containerd"},
	}
}

var (
	moduleName = regexp.MustCompile(`^\w[\w-]*$`)
	// packageName does not end with a dash, with which apt would remove the package.
	packageName = regexp.MustCompile(`^\w[\w.+-]*[\w+]$`)
	// plainPath needs no quotes in a unit or a command.
	plainPath = regexp.MustCompile(`^(/[\w.@+:=-]+)+$`)
	// reservedPath matches what does not outlast a reboot, and the data of the cluster.
	reservedPath = regexp.MustCompile(`^/(proc|sys|dev|run|tmp|var/run|etc/muster|opt/muster|etc/kubernetes/pki|var/lib/(muster[^/]*|etcd|containerd))(/|$)`)
)

func (r *reader) module(v value) string {
	name := r.text(v)
	if name != "" && !moduleName.MatchString(name) {
		r.fault(v.path, "write it as iscsi_tcp, and its options into /etc/modprobe.d with the key files", "invalid module name %q", name)
	}
	return name
}

func (r *reader) packageName(v value) string {
	name := r.text(v)
	if name != "" && !packageName.MatchString(name) {
		r.fault(v.path, "write it as open-iscsi, without a version", "invalid package name %q", name)
	}
	return name
}

// lastingPath reads a path on hosts that outlasts a reboot, and that muster does not own.
func (r *reader) lastingPath(v value) string {
	name := r.text(v)
	switch {
	case name == "":
	case !plainPath.MatchString(name) || path.Clean(name) != name:
		r.fault(v.path, "write an absolute path without spaces, .. or a slash at its end", "invalid path %q", name)
	case reservedPath.MatchString(name):
		r.fault(v.path, "choose another directory", "%s is temporary, or holds the cluster's own data", path.Clean(reservedPath.FindString(name)))
	}
	return name
}

func (r *reader) dataDir(v value) string {
	dir := r.lastingPath(v)
	if r.clean(v.path) && slices.ContainsFunc([]string{"/var/lib/kubelet", "/etc", "/usr", "/opt/cni"}, func(d string) bool { return nested(dir, d) }) {
		r.fault(v.path, "write a directory of its own, such as /data/etcd", "%s has other files", dir)
	}
	return dir
}

// nested reports whether one of two directories is the other one, or in it.
func nested(a, b string) bool {
	return strings.HasPrefix(a+"/", b+"/") || strings.HasPrefix(b+"/", a+"/")
}

func (f *HostFile) keys() []key {
	return []key{
		{"path", field(&f.Path, (*reader).lastingPath), "", "absolute path on the host; required"},
		{"mode", field(&f.Mode, (*reader).fileMode).shaped(shape.One(shape.Single)), "",
			"permissions in octal; default: 0644, or 0600 for a source that is not world-readable. Plans hide the content of a file that is not world-readable"},
		{"content", field(&f.Content, (*reader).fileContent), "", "content of the file"},
		{"from", attachedRaw(&f.From, smallText), "", "file on your computer to copy, instead of content"},
	}
}

func (r *reader) fileMode(v value) FileMode {
	text := r.text(v)
	mode, err := strconv.ParseUint(strings.TrimPrefix(text, "0o"), 8, 9)
	if text != "" && (err != nil || mode&0o400 == 0) {
		r.fault(v.path, "write it as 0644 or 0600", "invalid mode %q", text)
	}
	return FileMode(mode)
}

func (r *reader) fileContent(v value) string {
	text := r.text(v)
	if wrong, hint := smallText([]byte(text)); wrong != "" {
		r.fault(v.path, hint, "it %s", wrong)
	}
	return text
}

func (r *reader) hostFiles(v value) (all []HostFile) {
	r.list(v, func(v value) { all = append(all, r.hostFile(v, all)) })
	return all
}

func (r *reader) hostFile(v value, earlier []HostFile) HostFile {
	var f HostFile
	r.section(v, f.keys())
	r.require(v.path, "path")
	switch {
	case !r.clean(v.path):
	case (f.Content == "") == (f.From.Path == ""):
		r.fault(v.path, "", "a file needs exactly one of content and from")
	case slices.ContainsFunc(earlier, func(o HostFile) bool { return o.Path != "" && nested(o.Path, f.Path) }):
		r.fault(v.path, "remove one", "%s is given twice, or as a file and a directory", f.Path)
	}
	return f
}

// smallText returns why a file cannot be shown as a difference, and undone.
func smallText(text []byte) (problem, hint string) {
	if len(text) > 1<<20 || !utf8.Valid(text) || bytes.IndexByte(text, 0) >= 0 {
		return "is not UTF-8 text of at most 1 MiB", "save text as UTF-8, and install programs with the hosts' package manager"
	}
	return "", ""
}

// checkSetup compares what a host has with what all have.
func checkSetup(r *reader, f file) {
	for _, h := range f.withTemplates() {
		at := "dataDirs"
		if h.Setup.DataDirs != (DataDirs{}) {
			at = child(h.path, at)
		}
		if dirs := f.inv.Settings.SetupOf(h.Host).DataDirs; dirs.Etcd != "" && dirs.Containerd != "" && nested(dirs.Etcd, dirs.Containerd) {
			r.fault(at, "write a directory of its own for each", "%s and %s overlap", dirs.Etcd, dirs.Containerd)
		}
		if key := child(h.path, "containerd"); r.given(key) && len(h.Roles) > 0 && !h.IsNode() {
			r.fault(key, "remove it", "an etcd-only host runs no containers")
		}
	}
}
