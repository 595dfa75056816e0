// SPDX-License-Identifier: Apache-2.0

// Package protocol is that between the controller of volumes and the nodes, and between nodes: HTTP with TLS.
package protocol

import (
	"net/netip"
	"time"

	"github.com/muster-project/muster/internal/volumes"
)

// Method is a call with JSON in both directions. Only the controller may make it.
type Method[In, Out any] string

// None is the argument or the result of a call that has none.
type None struct{}

// The calls.
const (
	Describe Method[None, Node]               = "describe"
	Examine  Method[string, Directory]        = "examine"
	Measure  Method[string, int64]            = "measure" // the bytes of a directory on disk
	Grant    Method[Access, string]           = "grant"   // returns a token, which replaces any other one for the same data
	Revoke   Method[string, None]             = "revoke"
	BackUp   Method[BackupRequest, []Created] = "backup"
	Restore  Method[RestoreRequest, None]     = "restore"
	Send     Method[SendRequest, None]        = "send"
	Replace  Method[ReplaceRequest, None]     = "replace"
	Discard  Method[string, None]             = "discard" // a directory
	Forget   Method[string, None]             = "forget"  // what was sent to a directory
)

// Paths for other requests.
const (
	CallPath   = "/call/"
	ResticPath = "/restic"   // PUT the program
	FilesPath  = "/files/"   // the files of repositories, for the controller
	TokenPath  = "/granted/" // what the bearer token of a request was granted for
)

// Node describes a node.
type Node struct {
	Arch   string
	Restic string // the SHA-256 of its program, or ""
	// Room is how many bytes its repositories may grow, and Volumes the same for its directories of volumes.
	Room    int64
	Volumes map[string]int64
}

// Directory describes a path.
type Directory struct{ Exists, HasParent, IsMountPoint bool }

// Access is what a token allows: the REST protocol of restic for a repository, or to write a directory by package tree.
type Access struct {
	Repository string
	Rights     Rights
	Directory  string // which is created
}

// Rights are those to a repository.
type Rights int

// Each of these includes the ones before.
const (
	Read Rights = iota
	Append
	Delete
)

// Remote is a node with a token of it.
type Remote struct {
	Node    string
	Address netip.AddrPort
	Token   string
}

// Repository is one on a keeper.
type Repository struct {
	Remote
	Name, Password string
}

// BackupRequest is for the volumes of some pods.
type BackupRequest struct {
	Volumes []BackupOf
	Pause   time.Duration
}

// BackupOf is one volume.
type BackupOf struct {
	Volume, Directory, Parent string
	Repository                Repository
}

// Created is the backup of one volume, with the parent for the next one.
type Created struct {
	Backup volumes.Backup
	Parent string
}

// RestoreRequest writes a snapshot to a new directory.
type RestoreRequest struct {
	Directory, Snapshot string
	Repository          Repository
}

// SendRequest copies a directory to the Target on another node. The Last call follows one that is not.
type SendRequest struct {
	Directory, Target string
	To                Remote
	Last              bool
}

// ReplaceRequest gives the New directory the name of the Old one, which is renamed to Kept if it exists. It can be repeated.
type ReplaceRequest struct{ New, Old, Kept string }
