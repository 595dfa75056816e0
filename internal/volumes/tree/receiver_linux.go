// SPDX-License-Identifier: Apache-2.0

package tree

import (
	"encoding/gob"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"strings"

	"golang.org/x/sys/unix"
)

// Receiver is a Sink that writes a directory, which no other program may change. No operation has an effect outside of it.
type Receiver struct {
	root    *os.Root
	reserve func(bytes int64) error
	entered []*os.File // the top first
	file    *os.File
	buffer  []byte
}

// inodeSize is the space that is reserved for a new entry, in bytes.
const inodeSize = 4 << 10

// NewReceiver opens an existing directory. reserve can refuse a number of bytes before they are written.
func NewReceiver(dir string, reserve func(bytes int64) error) (*Receiver, error) {
	root, err := os.OpenRoot(dir)
	if err != nil {
		return nil, err
	}
	top, err := root.Open(".")
	if err != nil {
		return nil, errors.Join(err, root.Close())
	}
	return &Receiver{root: root, reserve: reserve, entered: []*os.File{top}, buffer: make([]byte, extendedSize)}, nil
}

// Sync returns when the copy is on disk.
func (r *Receiver) Sync() error { return unix.Syncfs(int(r.entered[0].Fd())) }

// Close releases the directory.
func (r *Receiver) Close() {
	for _, f := range append(r.entered, r.file) {
		_ = f.Close() // Sync reports the errors of writes
	}
	_ = r.root.Close()
}

// Apply implements Sink.
func (r *Receiver) Apply(op Operation) error {
	if err := r.apply(op); err != nil {
		return fmt.Errorf("copy to %s: %w", path.Join(r.root.Name(), r.path(op.Name)), err)
	}
	return nil
}

// path returns that of an entry, from the top.
func (r *Receiver) path(name string) string {
	var names []string
	for _, dir := range r.entered[1:] {
		names = append(names, dir.Name())
	}
	return path.Join(append(names, name)...)
}

func (r *Receiver) apply(op Operation) error {
	dir := r.entered[len(r.entered)-1]
	switch op.Kind {
	case Write:
		if err := r.reserve(int64(len(op.Data))); err != nil {
			return err
		}
		_, err := r.file.WriteAt(op.Data, op.Offset)
		return err
	case Close:
		if r.file == nil {
			return os.ErrInvalid
		}
		err := errors.Join(op.Attributes.write(at(dir, r.file.Name()), r.buffer), r.file.Close())
		r.file = nil
		return err
	}
	if r.file != nil {
		return errors.New("the previous file is still open")
	}
	switch op.Kind {
	case Leave:
		return r.leave(dir, op.Attributes)
	case Clear:
		return r.clear()
	case End:
		return nil
	}
	if op.Name == "" || op.Name == "." || op.Name == ".." || strings.Contains(op.Name, "/") {
		return fmt.Errorf("invalid name %q", op.Name)
	}
	return r.applyToEntry(dir, op)
}

func (r *Receiver) applyToEntry(dir *os.File, op Operation) (err error) {
	if op.Kind != Open && op.Kind != Remove {
		if err := r.reserve(inodeSize); err != nil {
			return err
		}
	}
	if op.Kind != Enter && op.Kind != Open {
		if err := os.RemoveAll(at(dir, op.Name)); err != nil {
			return err
		}
	}
	switch op.Kind {
	case Enter:
		return r.enter(dir, op.Name)
	case Create:
		return r.open(dir, op, unix.O_CREAT|unix.O_EXCL)
	case Open:
		// To open a device can have an effect.
		if info, err := os.Lstat(at(dir, op.Name)); err != nil || !info.Mode().IsRegular() {
			return errors.Join(errors.New("it is not a regular file"), err)
		}
		return r.open(dir, op, 0)
	case Make:
		return r.make(dir, op)
	case Link:
		return r.root.Link(op.Target, r.path(op.Name))
	case Remove:
		return nil
	}
	return fmt.Errorf("unknown operation %d", op.Kind)
}

func (r *Receiver) enter(dir *os.File, name string) error {
	if err := unix.Mkdirat(int(dir.Fd()), name, 0o700); err != nil && !errors.Is(err, unix.EEXIST) {
		return err
	}
	below, err := openAt(dir, name, unix.O_DIRECTORY)
	if err == nil {
		r.entered = append(r.entered, below)
	}
	return err
}

func (r *Receiver) leave(dir *os.File, a Attributes) error {
	err := a.write(at(dir, "."), r.buffer)
	if len(r.entered) > 1 {
		r.entered = r.entered[:len(r.entered)-1]
		err = errors.Join(err, dir.Close())
	}
	return err
}

func (r *Receiver) clear() error {
	entries, err := os.ReadDir(at(r.entered[0], "."))
	for _, e := range entries {
		err = errors.Join(err, r.root.RemoveAll(e.Name()))
	}
	return err
}

func (r *Receiver) open(dir *os.File, op Operation, flags int) (err error) {
	if r.file, err = openAt(dir, op.Name, unix.O_WRONLY|flags); err != nil {
		return err
	}
	return r.file.Truncate(op.Size)
}

func (r *Receiver) make(dir *os.File, op Operation) (err error) {
	if op.Attributes.Mode&unix.S_IFMT == unix.S_IFLNK {
		err = unix.Symlinkat(op.Target, int(dir.Fd()), op.Name)
	} else {
		err = unix.Mknodat(int(dir.Fd()), op.Name, op.Attributes.Mode&unix.S_IFMT, int(op.Attributes.Device))
	}
	if err != nil {
		return err
	}
	return op.Attributes.write(at(dir, op.Name), r.buffer)
}

// clone needs a file system with reflinks, such as XFS.
func (r *Receiver) clone(from *os.File) bool {
	return unix.IoctlFileClone(int(r.file.Fd()), int(from.Fd())) == nil
}

// Decode applies the operations of one pass.
func (r *Receiver) Decode(from io.Reader) error {
	decoder := gob.NewDecoder(from)
	buffer := make([]byte, 0, chunkSize)
	for {
		op := Operation{Data: buffer}
		if err := decoder.Decode(&op); errors.Is(err, io.EOF) {
			return fmt.Errorf("receive a copy: %w", io.ErrUnexpectedEOF)
		} else if err != nil {
			return fmt.Errorf("receive a copy: %w", err)
		}
		if err := r.Apply(op); err != nil || op.Kind == End {
			return err
		}
	}
}
