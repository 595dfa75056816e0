// SPDX-License-Identifier: Apache-2.0

package tree

import (
	"bufio"
	"encoding/gob"
	"io"
	"os"
)

// Files are compared in blocks, and read in chunks.
const (
	blockSize = 32 << 10
	chunkSize = 1 << 20
)

// Kind is the type of an Operation.
type Kind uint8

// The operations. Name is that of an entry in the directory that was entered last.
const (
	Enter  Kind = iota + 1 // a directory, which is created if necessary
	Leave                  // the directory, and set its Attributes
	Create                 // a regular file with Size bytes of zeros, in place of what has its name
	Open                   // a regular file, and set its Size
	Write                  // Data at Offset of the open file
	Close                  // the open file, and set its Attributes
	Make                   // a symbolic link to Target, a device, a FIFO or a socket
	Link                   // a hard link to Target, which is a path from the top
	Remove                 // an entry with all that is below it
	Clear                  // the whole copy
	End                    // of a pass
)

// Operation is one change of a copy.
type Operation struct {
	Kind         Kind
	Name, Target string
	Size, Offset int64
	Data         []byte
	Attributes   Attributes
}

// Attributes are those of an inode.
type Attributes struct {
	Mode, UID, GID uint32
	Device         uint64
	Modified       int64 // in nanoseconds since 1970
	Extended       map[string][]byte
}

// Sink applies operations. It does not keep their Data.
type Sink interface {
	Apply(Operation) error
}

// cloner is a Sink that may be able to share the blocks of a file with its open one.
type cloner interface {
	clone(from *os.File) bool
}

// Encoder is a Sink for Receiver.Decode on another machine.
type Encoder struct {
	buffer  *bufio.Writer
	encoder *gob.Encoder
}

// NewEncoder returns an encoder that has written all its operations once a pass has ended.
func NewEncoder(w io.Writer) Encoder {
	buffer := bufio.NewWriterSize(w, chunkSize)
	return Encoder{buffer, gob.NewEncoder(buffer)}
}

// Apply implements Sink.
func (e Encoder) Apply(op Operation) error {
	if err := e.encoder.Encode(op); err != nil || op.Kind != End {
		return err
	}
	return e.buffer.Flush()
}
