// SPDX-License-Identifier: Apache-2.0

package imagearchive

import (
	"archive/tar"
	"bufio"
	"bytes"
	"compress/gzip"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"path"
	"strings"
)

// Limits of memory, in bytes.
const (
	maxDocument = 4 << 20 // the size of manifests that registries have to accept (OCI distribution specification)
	maxMemory   = 128 << 20
	perEntry    = 512
	bufferSize  = 256 << 10
)

// entry is a file or a link in an archive.
type entry struct {
	digest   string
	unpacked string // the digest without gzip, for a compressed layer of Docker's format
	link     string // the name of the target
}

func digestOf(content []byte) string { return fmt.Sprintf("sha256:%x", sha256.Sum256(content)) }

// scan computes the digests of all files, and keeps those that may be manifests or configurations.
func (a *Archive) scan(ctx context.Context) error {
	memory := 0
	buffered := bufio.NewReaderSize(nil, bufferSize)
	return each(ctx, a.Path, func(name string, h *tar.Header, content io.Reader) error {
		switch h.Typeflag {
		case tar.TypeSymlink:
			a.entries[name] = entry{link: path.Join(path.Dir(name), h.Linkname)}
		case tar.TypeLink:
			a.entries[name] = entry{link: path.Clean(h.Linkname)}
		case tar.TypeReg:
			scan := func(content io.Reader) (string, error) {
				buffered.Reset(content)
				err := a.scanFile(name, h.Size, buffered)
				return a.entries[name].digest, err
			}
			if err := a.keep(content, scan); err != nil {
				return err
			}
		}
		memory += perEntry + len(name) + len(h.Linkname) + len(a.documents[a.entries[name].digest])
		if memory > maxMemory {
			return fmt.Errorf("the names and manifests up to this file need more than %d MiB", maxMemory>>20)
		}
		return nil
	})
}

func (a *Archive) scanFile(name string, size int64, content *bufio.Reader) (err error) {
	var e entry
	var document []byte
	sum := sha256.New()
	named, isBlob := strings.CutPrefix(name, blobsDir)
	start, _ := content.Peek(64) // a file may be shorter
	start = bytes.TrimSpace(start)
	switch {
	case size <= maxDocument && len(start) > 0 && (start[0] == '{' || start[0] == '['):
		document, err = io.ReadAll(io.TeeReader(content, sum))
	case !isBlob && isGzip(content):
		e.unpacked, err = unpackedDigest(io.TeeReader(content, sum))
	default:
		_, err = io.Copy(sum, content)
	}
	if err != nil {
		return err
	}
	e.digest = fmt.Sprintf("sha256:%x", sum.Sum(nil))
	if isBlob && isHex(named) && e.digest != "sha256:"+named {
		return errors.New("its content does not match its checksum")
	}
	a.entries[name] = e
	a.sizes[e.digest] = size
	if document != nil {
		a.documents[e.digest] = document
	}
	return nil
}

func isHex(name string) bool {
	return len(name) == 2*sha256.Size && strings.Trim(name, "0123456789abcdef") == ""
}

func unpackedDigest(compressed io.Reader) (string, error) {
	plain, err := gzip.NewReader(compressed)
	if err != nil {
		return "", err
	}
	sum := sha256.New()
	_, err = io.Copy(sum, plain)
	return fmt.Sprintf("sha256:%x", sum.Sum(nil)), err
}

// file returns an entry, or the target of a link. Its digest is empty if there is none.
func (a *Archive) file(name string) entry {
	e := a.entries[path.Clean(name)]
	if e.link != "" {
		return a.entries[e.link]
	}
	return e
}
