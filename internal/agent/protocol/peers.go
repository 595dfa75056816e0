// SPDX-License-Identifier: Apache-2.0

package protocol

import (
	"errors"
	"net/netip"
	"time"
)

// Calls from muster with which hosts serve each other the bundle; see package peer.
const (
	// Request.Ports (one), Offers -> Sharing; the host listens and keeps blobs until the call ends
	OpShare Op = "share"
	OpGrant Op = "grant" // Request.Grant -> Ack
	OpFetch Op = "fetch" // Request.Fetch -> Fetched
)

// ErrHeld is the answer to an OpBlob if the host has the blob, by an OpFetch or an Offer.
var ErrHeld = errors.New("the host has the blob already")

// Offer is a file of the bundle that a host may have installed. It serves the file only if
// that has the checksum.
type Offer struct {
	Blob   string // the name under which it is served
	Path   string
	SHA256 string // hex, of the content
	Plain  bool   `json:",omitempty"` // it is served as it is, and not compressed
}

// Sharing reports that a host takes part.
type Sharing struct {
	Key   []byte   // SHA-256 of its public key (SubjectPublicKeyInfo), which it has created for the call
	Has   []string // blobs of the offers that it has
	Cause string   `json:",omitempty"` // why it cannot listen; it can still receive
}

// Grant allows one host to fetch one blob once. It ends an earlier grant for that host, and its transfer.
type Grant struct {
	Blob     string
	Receiver netip.Addr
	// Key is that of the receiver's Sharing. It is empty only for a Plain offer, which a host
	// without muster-node fetches.
	Key   []byte
	Token string // a secret that only source and receiver know
}

// Fetch makes a host fetch a blob, check it, and keep it.
type Fetch struct {
	Blob string // hex SHA-256 of the zstd blob
	Size int64  // of the blob, in bytes
	// Content, if not empty, is the hex SHA-256 of the content, and allows any zstd stream with that
	// content: a host compresses the files that it has installed again.
	Content     string
	ContentSize int64 // in bytes

	Source netip.AddrPort // zero is the operator
	Key    []byte         // that of the source's Sharing
	Token  string
	// Timeout is how long the source may send no data, and how far it may fall behind MinRate.
	Timeout time.Duration
}

// MinRate is the speed in bytes per second below which a source counts as failed.
const MinRate = 1 << 20

// Limit returns the most bytes that a source may send. A host compresses faster, and so less
// well, than the builder of a bundle.
func (f Fetch) Limit() int64 {
	if f.Content == "" {
		return f.Size
	}
	return 2*f.Size + 64<<10
}

// Fetched is the result of a Fetch.
type Fetched struct {
	Bytes int64  // that were received
	Cause string `json:",omitempty"` // why it has failed
	Local bool   `json:",omitempty"` // the cause is on the receiver, such as a full disk
}
