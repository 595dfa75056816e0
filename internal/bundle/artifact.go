// SPDX-License-Identifier: Apache-2.0

package bundle

import "io/fs"

// Kind is what the files of an artifact are.
type Kind string

// The kinds of artifacts.
const (
	// Binary is one or more programs or other files, to be installed under their names.
	Binary Kind = "binary"
	// Image is one container image, as a tar for `ctr images import`.
	Image Kind = "image"
)

// The groups of artifacts.
const (
	// Core is needed by every cluster.
	Core = "core"
	// Test is needed by end-to-end tests and the sample Deployment.
	Test = "test"
	// Addon is needed by clusters that have switched on an add-on; it is only built on demand.
	Addon = "addon"
	// Client is a program that people take out of the bundle, such as helm; it is only built on
	// demand, and not installed on hosts.
	Client = "client"
	// Peer is software that muster is compared with; it is only built on demand.
	Peer = "peer"
)

// Artifact is a program or an image that muster installs, with its origin.
type Artifact struct {
	Name    string `json:"Name"`    // unique in its bundle, such as "containerd"
	Version string `json:"Version"` // as its project writes it, without a leading v
	Kind    Kind   `json:"Kind"`
	Group   string `json:"Group"` // Core, Test, Addon, Client or Peer

	License   string `json:"License"`   // SPDX expression
	Module    string `json:"Module"`    // the Go module and version, or the other source, that it was built from
	Toolchain string `json:"Toolchain"` // the compiler, such as "go1.26.8"; empty if muster did not compile it

	Ref   string `json:"Ref"`   // image reference; images only
	Files []File `json:"Files"` // sorted by name; one for an image
}

// File is one file of an artifact.
type File struct {
	Name   string      `json:"Name"`   // base name: no directory
	Mode   fs.FileMode `json:"Mode"`   // permission bits only
	SHA256 string      `json:"SHA256"` // of the content; 64 hex digits
	Size   int64       `json:"Size"`   // of the content, in bytes

	Blob     string `json:"Blob"`     // sha256 of the stored zstd blob; 64 hex digits
	BlobSize int64  `json:"BlobSize"` // in bytes
}

// Size returns the size of an artifact's unpacked files, in bytes.
func (a Artifact) Size() int64 {
	var n int64
	for _, f := range a.Files {
		n += f.Size
	}
	return n
}

// BlobSize returns the size of an artifact as it is stored and sent, in bytes.
func (a Artifact) BlobSize() int64 {
	var n int64
	for _, f := range a.Files {
		n += f.BlobSize
	}
	return n
}

// File returns the file with the name.
func (a Artifact) File(name string) (File, bool) {
	for _, f := range a.Files {
		if f.Name == name {
			return f, true
		}
	}
	return File{}, false
}

// Registry is the host part of image references. No such host exists: the images
// are imported on each host, and a node that lacks one must not fetch it from a
// registry.
const Registry = "muster.local"
