// SPDX-License-Identifier: Apache-2.0

// Package userdir has the places of muster's files on the operator's computer.
package userdir

import (
	"fmt"
	"os"
	"path/filepath"
)

// BackupKey returns the file of the private key with which this operator opens backups.
func BackupKey() (string, error) {
	dir, err := os.UserConfigDir()
	if err != nil {
		return "", fmt.Errorf("find the key of the backups: %w", err)
	}
	return filepath.Join(dir, "muster", "backup.key"), nil
}

// Backups returns the directory in which the backups of a cluster outlive it.
func Backups(cluster string) (string, error) {
	data, err := xdg("XDG_DATA_HOME", "share")
	return filepath.Join(data, "backups", cluster), err
}

// State returns the path of a directory for logs, locks or labs.
func State(names ...string) (string, error) {
	dir, err := xdg("XDG_STATE_HOME", "state")
	return filepath.Join(append([]string{dir}, names...)...), err
}

// CreateState is State, and creates the directory.
func CreateState(names ...string) (string, error) {
	dir, err := State(names...)
	if err != nil {
		return "", err
	}
	return dir, os.MkdirAll(dir, 0o700)
}

// xdg returns muster's directory in the one that an XDG variable names, or in its default below ~/.local.
func xdg(variable, local string) (string, error) {
	dir := os.Getenv(variable)
	if !filepath.IsAbs(dir) {
		home, err := os.UserHomeDir()
		if err != nil {
			return "", fmt.Errorf("find muster's directory: %w: set %s or HOME", err, variable)
		}
		dir = filepath.Join(home, ".local", local)
	}
	return filepath.Join(dir, "muster"), nil
}
