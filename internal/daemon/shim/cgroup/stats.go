// SPDX-License-Identifier: Apache-2.0

package cgroup

import (
	"bytes"
	"errors"
	"io/fs"
	"strings"
	"sync"

	"golang.org/x/sys/unix"
	"google.golang.org/protobuf/encoding/protowire"

	"github.com/muster-project/muster/internal/daemon/shim/api"
)

// Stats returns the group's counters as a message of containerd/cgroups:
// io.containerd.cgroups.v2.Metrics, or v1.Metrics on cgroup v1. The error is
// fs.ErrNotExist if the group was removed.
//
// Each number is copied from its file into the encoded message. The kubelet
// requests the counters of all containers of a node every ten seconds, and memory
// allocated for that would stay until the next garbage collection.
func (g Group) Stats() (api.Any, error) {
	r := readers.Get().(*reader)
	defer readers.Put(r)
	r.group, r.partitions = g, r.partitions[:0]
	if err := r.enter(processes); err != nil {
		return api.Any{}, err
	}
	defer r.leave()
	url, parts := "io.containerd.cgroups.v2.Metrics", metrics2
	if g.on.unified == "" {
		url, parts = "io.containerd.cgroups.v1.Metrics", metrics1
	}
	b := r.message[:0]
	for i := range parts {
		b = r.append(b, &parts[i])
	}
	r.message = b
	if len(b) == 0 {
		return api.Any{}, &fs.PathError{Op: "read counters of", Path: g.top(), Err: fs.ErrNotExist}
	}
	return api.Any{TypeURL: url, Value: bytes.Clone(b)}, nil
}

// A part is a message in the metrics, with the sources of its fields.
type part struct {
	field protowire.Number // in the enclosing message
	page  protowire.Number // if set, there is one part for each size of huge pages, and this field has the size
	files []file
	parts []part
}

// A file contains numbers.
type file struct {
	name   string // begins with its controller; * is the size of a huge page
	decode func(r *reader, b, text []byte, f *file) []byte
	field  protowire.Number // field that the file sets
	keys   []string         // for keyed: field 1, 2, ... is the number after the 1st, 2nd, ... key
}

var readers = sync.Pool{New: func() any { return new(reader) }}

// reader has the buffers of a call of Stats, which later calls reuse.
type reader struct {
	group      Group
	controller string // whose directory is open, on v1
	dir        int    // descriptor of that directory
	text       []byte // of the current file
	message    []byte
	partitions []byte // of /proc/partitions, once it is needed
}

// enter opens the directory of a controller.
func (r *reader) enter(controller string) error {
	name, err := r.group.dir(controller)
	if err != nil {
		return err
	}
	dir, err := unix.Open(name, unix.O_PATH|unix.O_DIRECTORY|unix.O_CLOEXEC, 0)
	if err != nil {
		return &fs.PathError{Op: "open", Path: name, Err: err}
	}
	r.controller, r.dir = controller, dir
	return nil
}

func (r *reader) leave() {
	if r.controller != "" {
		unix.Close(r.dir)
		r.controller = ""
	}
}

// read returns the text of a file, which is valid until the next call.
func (r *reader) read(name string) (_ []byte, err error) {
	if c, _, _ := strings.Cut(name, "."); r.group.on.unified == "" && c != r.controller {
		r.leave()
		if err := r.enter(c); err != nil {
			return nil, err
		}
	}
	r.text, err = readFile(r.dir, name, r.text)
	return r.text, err
}

func (r *reader) append(b []byte, p *part) []byte {
	if p.page == 0 {
		return r.appendOne(b, p, "")
	}
	for _, size := range r.group.on.pages {
		b = r.appendOne(b, p, size)
	}
	return b
}

// appendOne omits the message if none of its files exist: the controller is
// disabled, or the kernel does not have it.
func (r *reader) appendOne(b []byte, p *part, page string) []byte {
	longer, start := begin(b, p.field)
	found := false
	for i := range p.files {
		f := &p.files[i]
		name := f.name
		if page != "" {
			name = strings.Replace(name, "*", page, 1)
		}
		if text, err := r.read(name); err == nil {
			longer, found = f.decode(r, longer, text, f), true
		}
	}
	for i := range p.parts {
		before := len(longer)
		longer = r.append(longer, &p.parts[i])
		found = found || len(longer) > before
	}
	if !found {
		return b
	}
	if page != "" {
		longer = protowire.AppendString(protowire.AppendTag(longer, p.page, protowire.BytesType), page)
	}
	return end(longer, start)
}

// OOMKills returns how many processes of the group the kernel has killed because
// memory ran out. The error is fs.ErrNotExist if the group was removed or has no
// memory controller.
func (g Group) OOMKills() (uint64, error) {
	name := "memory.events"
	if g.on.unified == "" {
		name = "memory.oom_control"
	}
	dir, err := g.dir("memory")
	if err != nil {
		return 0, err
	}
	return oomKills(dir + "/" + name)
}

func oomKills(path string) (uint64, error) {
	text, err := readFile(unix.AT_FDCWD, path, nil)
	if err != nil {
		return 0, &fs.PathError{Op: "read", Path: path, Err: err}
	}
	for line := range bytes.Lines(text) {
		if key, value, _ := bytes.Cut(line, []byte(" ")); string(key) == "oom_kill" {
			return parse(value), nil
		}
	}
	return 0, &fs.PathError{Op: "find oom_kill in", Path: path, Err: errors.ErrUnsupported}
}

// podOOMKills returns the count for all containers of the group's pod, including
// deleted ones. It is 0 without a pod.
func (g Group) podOOMKills() uint64 {
	pod := g.pod()
	if pod == "" {
		return 0
	}
	kills, _ := oomKills(pod + "/memory.events") // 0 if the pod was removed
	return kills
}
