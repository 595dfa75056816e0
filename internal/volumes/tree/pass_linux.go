// SPDX-License-Identifier: Apache-2.0

package tree

import (
	"context"
	"fmt"
	"os"
	"path"
	"time"

	"golang.org/x/sys/unix"
)

// Result describes a pass.
type Result struct {
	Read, Sent int64     // bytes of content
	Hollow     int       // paths in the copy whose files are hollow
	Newest     time.Time // the last change of an inode
}

// pass is one call of Source.Send.
type pass struct {
	*Source
	Result
	sink    Sink
	last    bool
	number  uint32
	names   []string // of the directories that are being read, from the top
	entered int      // how many of them the sink has entered
	written bool     // whether the sink has got an operation
	links   map[inode]firstLink
	buffer  []byte
}

type inode struct{ device, number uint64 }

// firstLink is the path at which a pass has found an inode with several names.
type firstLink struct {
	path   string
	hollow bool
}

// Send runs one pass. last is set if the writers are stopped, and no other pass follows. After an error the source is useless.
func (s *Source) Send(ctx context.Context, to Sink, last bool) (Result, error) {
	s.top.pass++
	p := &pass{Source: s, sink: to, last: last, number: s.top.pass, links: map[inode]firstLink{}, buffer: make([]byte, chunkSize)}
	if !s.sent {
		s.sent = true
		if err := to.Apply(Operation{Kind: Clear}); err != nil {
			return Result{}, err
		}
	}
	err := s.open(func(top *os.File, st *unix.Stat_t) error { return p.directory(ctx, top, st, s.top) })
	if err != nil {
		return Result{}, err
	}
	return p.Result, to.Apply(Operation{Kind: End})
}

// apply sends an operation for the current directory, which the sink enters only now.
func (p *pass) apply(op Operation) error {
	for ; p.entered < len(p.names); p.entered++ {
		if err := p.sink.Apply(Operation{Kind: Enter, Name: p.names[p.entered]}); err != nil {
			return err
		}
	}
	p.written = true
	return p.sink.Apply(op)
}

func (p *pass) see(st *unix.Stat_t) {
	if changed := time.Unix(st.Ctim.Unix()); changed.After(p.Newest) {
		p.Newest = changed
	}
}

func (p *pass) directory(ctx context.Context, dir *os.File, st *unix.Stat_t, e *entry) error {
	p.see(st)
	same := e.copy == present && e.matches(st)
	e.version, e.copy, e.pass = versionOf(st), present, p.number
	err := eachEntry(ctx, dir, func(name string, st *unix.Stat_t, below *os.File) error {
		child, err := p.child(e, name, below != nil)
		switch {
		case err != nil:
			return err
		case below == nil:
			return p.file(ctx, dir, name, st, child)
		}
		p.names = append(p.names, name)
		return p.directory(ctx, below, st, child)
	})
	for name, child := range e.children {
		if err == nil && child.pass != p.number {
			delete(e.children, name)
			err = p.apply(Operation{Kind: Remove, Name: name})
		}
	}
	if touched := p.written && p.entered == len(p.names); err == nil && (touched || !same) {
		err = p.leave(dir, st, e)
	}
	p.names = p.names[:max(len(p.names)-1, 0)]
	p.entered = min(p.entered, len(p.names))
	return err
}

// child returns the entry of a name. A new one replaces that of the other type.
func (p *pass) child(parent *entry, name string, isDirectory bool) (e *entry, err error) {
	e = parent.children[name]
	if e != nil && (e.children != nil) == isDirectory {
		return e, nil
	}
	if e != nil {
		err = p.apply(Operation{Kind: Remove, Name: name})
	}
	parent.children[name] = newEntry(isDirectory)
	return parent.children[name], err
}

func (p *pass) leave(dir *os.File, st *unix.Stat_t, e *entry) error {
	a, err := readAttributes(at(dir, "."), st, p.buffer)
	if vanished(err) {
		e.version = version{}
	} else if err != nil {
		return fmt.Errorf("read %s: %w", path.Join(p.names...), err)
	}
	return p.apply(Operation{Kind: Leave, Attributes: a})
}

// file sends an entry that is not a directory. One that vanishes meanwhile is removed from the copy.
func (p *pass) file(ctx context.Context, dir *os.File, name string, st *unix.Stat_t, e *entry) error {
	p.see(st)
	if first, known := p.links[inode{st.Dev, st.Ino}]; known {
		*e = entry{copy: linked, pass: p.number}
		if first.hollow {
			p.Hollow++
		}
		return p.apply(Operation{Kind: Link, Name: name, Target: first.path})
	}
	if e.copy == absent || !e.matches(st) {
		if sent, err := p.inode(ctx, dir, name, st, e); err != nil {
			return fmt.Errorf("%s: %w", path.Join(path.Join(p.names...), name), err)
		} else if !sent {
			return nil
		}
	}
	e.pass = p.number
	if e.copy == hollow {
		p.Hollow++
	}
	if st.Nlink > 1 {
		p.links[inode{st.Dev, st.Ino}] = firstLink{path.Join(path.Join(p.names...), name), e.copy == hollow}
	}
	return nil
}

// inode sends a file that the copy lacks, or that has changed.
func (p *pass) inode(ctx context.Context, dir *os.File, name string, st *unix.Stat_t, e *entry) (sent bool, err error) {
	a, err := readAttributes(at(dir, name), st, p.buffer)
	var target string
	if err == nil && st.Mode&unix.S_IFMT == unix.S_IFLNK {
		target, err = os.Readlink(at(dir, name))
	}
	switch {
	case vanished(err):
		return false, nil
	case err != nil:
		return false, err
	case st.Mode&unix.S_IFMT != unix.S_IFREG:
		*e = entry{version: versionOf(st), copy: present}
		return true, p.apply(Operation{Kind: Make, Name: name, Target: target, Attributes: a})
	case p.scanned && e.matches(st):
		e.copy = hollow
		err = p.apply(Operation{Kind: Create, Name: name, Size: st.Size})
	default:
		if p.scanned {
			a.Modified++ // or the other program could take the file for the one that it has read
		}
		if sent, err = p.content(ctx, dir, name, st, e); !sent {
			return false, err
		}
	}
	if err != nil {
		return false, err
	}
	return true, p.apply(Operation{Kind: Close, Attributes: a})
}
