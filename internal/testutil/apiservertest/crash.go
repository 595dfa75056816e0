// SPDX-License-Identifier: Apache-2.0

//go:build linux

package apiservertest

import (
	"errors"
	"os"
	"syscall"
)

// CopyData keeps a copy of etcd's files, as a snapshot of its disk does.
func (s *Server) CopyData() error {
	etcd := s.processes[0].Process
	if err := errors.Join(os.RemoveAll(s.path("copy")), etcd.Signal(syscall.SIGSTOP)); err != nil {
		return err
	}
	return errors.Join(os.CopyFS(s.path("copy"), os.DirFS(s.path("data"))), etcd.Signal(syscall.SIGCONT))
}

// Crash kills all programs and starts them again, with the files of CopyData if setBack is true.
func (s *Server) Crash(setBack bool) error {
	s.kill()
	if setBack {
		if err := errors.Join(os.RemoveAll(s.path("data")), os.Rename(s.path("copy"), s.path("data"))); err != nil {
			return err
		}
	}
	return s.run()
}
