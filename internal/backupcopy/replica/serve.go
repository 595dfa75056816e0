// SPDX-License-Identifier: Apache-2.0

// Package replica keeps the backups of a cluster's control planes on some of its other hosts.
//
// These hosts fetch them every few minutes, so a control plane has no right there, and they have none at a
// control plane but to read its encrypted backups. They cannot decrypt one, and what they write themselves has
// neither the key of a CA nor a backup.Token, so a restore refuses it.
package replica

import (
	"encoding/json"
	"errors"
	"io/fs"
	"net/http"
	"path/filepath"
	"strings"
	"time"

	"github.com/muster-project/muster/backup"
)

// Path is that of the list of a control plane's backups. The name of a file may follow it.
const Path = "/backups/"

// transferTimeout limits the transfer of one file.
const transferTimeout = time.Hour

// Handler serves the backups in a directory, and no other file. It does not authenticate clients.
func Handler(dir string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		switch name := strings.TrimPrefix(r.URL.Path, Path); {
		case name == "":
			list(w, r, dir)
		case backup.IsFile(name):
			_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(transferTimeout)) // the client reports a file that is cut off
			http.ServeFile(w, r, filepath.Join(dir, name))
		default:
			http.NotFound(w, r)
		}
	}
}

func list(w http.ResponseWriter, r *http.Request, dir string) {
	found, err := backup.List(r.Context(), backup.Directory(dir), "")
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		http.Error(w, err.Error(), http.StatusInternalServerError)
		return
	}
	_ = json.NewEncoder(w).Encode(found.Entries) // the client reports a list that is cut off
}
