// SPDX-License-Identifier: Apache-2.0

package fakefleet

import (
	"errors"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"github.com/muster-project/muster/internal/step/steptest"
)

// Snapshot is a fleet at a moment, from which others can start; see Options.From.
type Snapshot struct {
	// Time is when it was taken. A fleet that starts before has certificates that are not valid yet.
	Time time.Time

	machines []savedMachine
	members  []string
	api      *steptest.API
}

type savedMachine struct {
	files    []savedFile // parents first
	units    map[string]unit
	users    map[string]bool
	boots    int
	reported string
}

type savedFile struct {
	name, content string // of a link: its target
	info          fs.FileInfo
}

// Snapshot saves a fleet in which no agent works, and no service starts.
func (f *Fleet) Snapshot() (*Snapshot, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	s := &Snapshot{Time: time.Now(), api: f.api.Clone(failer{f})}
	for _, e := range f.members {
		s.members = append(s.members, e.on.Name)
	}
	for _, m := range f.Machines {
		saved := savedMachine{units: map[string]unit{}, users: maps.Clone(m.users), boots: m.boots, reported: m.reported}
		for name, u := range m.units {
			saved.units[name] = *u
		}
		var err error
		if saved.files, err = m.saveFiles(); err != nil {
			return nil, err
		}
		s.machines = append(s.machines, saved)
	}
	return s, nil
}

func (m *Machine) saveFiles() (files []savedFile, err error) {
	err = m.walk(func(name string, info fs.FileInfo) (err error) {
		file := savedFile{name: name, info: info}
		if info.Mode().IsRegular() {
			file.content = m.read(name)
		} else if !info.IsDir() {
			file.content, err = os.Readlink(m.path(name))
		}
		files = append(files, file)
		return err
	})
	return files, err
}

func (m *Machine) restore(saved savedMachine) error {
	m.units, m.users, m.boots, m.reported = map[string]*unit{}, maps.Clone(saved.users), saved.boots, saved.reported
	for name, u := range saved.units {
		m.units[name] = &u
	}
	return m.restoreFiles(saved.files)
}

// restoreFiles replaces all files of the machine.
func (m *Machine) restoreFiles(files []savedFile) error {
	present, err := os.ReadDir(m.Root)
	errs := []error{err}
	for _, entry := range present {
		errs = append(errs, os.RemoveAll(m.path(entry.Name())))
	}
	for _, file := range files {
		switch path, mode := m.path(file.name), file.info.Mode(); {
		case mode.IsDir():
			errs = append(errs, os.MkdirAll(path, mode.Perm()))
		case mode.IsRegular():
			errs = append(errs, os.WriteFile(path, []byte(file.content), mode))
		default:
			errs = append(errs, os.Symlink(file.content, path))
		}
	}
	for _, file := range files {
		errs = append(errs, m.touch(file.name, file.info.ModTime()))
	}
	return errors.Join(errs...)
}

func (f *Fleet) restoreCluster(s *Snapshot) {
	if s == nil {
		return
	}
	f.api, f.sharedKeys = s.api.Clone(failer{f}), f.Machines[0].sharedKeys()
	for _, name := range s.members {
		f.members = append(f.members, &member{on: f.byName[name], started: true})
	}
}

// walk calls visit for all files of the machine, as filepath.WalkDir does. It leaves out those that are deleted meanwhile.
func (m *Machine) walk(visit func(name string, info fs.FileInfo) error) error {
	return filepath.WalkDir(m.Root, func(path string, d fs.DirEntry, err error) error {
		var info fs.FileInfo
		if err == nil {
			info, err = d.Info()
		}
		if err == nil {
			err = visit(path[len(m.Root):], info)
		}
		if errors.Is(err, fs.ErrNotExist) {
			return nil
		}
		return err
	})
}

// touch sets the time of a file or link.
func (m *Machine) touch(name string, at time.Time) error {
	t := unix.NsecToTimeval(at.UnixNano())
	return unix.Lutimes(m.path(name), []unix.Timeval{t, t})
}
