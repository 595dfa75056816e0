// SPDX-License-Identifier: Apache-2.0

package tree

import (
	"bytes"
	"context"
	"errors"
	"hash/maphash"
	"io"
	"os"

	"golang.org/x/sys/unix"
)

var zeros [blockSize]byte

// content opens a regular file in the copy, and sends its blocks that differ. It reports whether the file still exists.
func (p *pass) content(ctx context.Context, dir *os.File, name string, st *unix.Stat_t, e *entry) (exists bool, err error) {
	f, err := openRegular(dir, name, st)
	if f == nil {
		return false, err
	}
	defer f.Close()
	e.version = versionOf(st)
	if !p.last {
		// A write through mmap sets the time only if its page is clean.
		if err := unix.SyncFileRange(int(f.Fd()), 0, 0, unix.SYNC_FILE_RANGE_WRITE_AND_WAIT); err != nil {
			return false, err
		}
	}
	if e.sums != nil {
		err = p.apply(Operation{Kind: Open, Name: name, Size: st.Size})
	} else if err = p.apply(Operation{Kind: Create, Name: name, Size: st.Size}); err == nil {
		if sink, can := p.sink.(cloner); can && st.Size > 0 && sink.clone(f) {
			e.copy = cloned
			return true, nil
		}
	}
	sums := make([]uint64, (st.Size+blockSize-1)/blockSize)
	copy(sums, e.sums)
	e.copy, e.sums = present, sums
	for offset := int64(0); err == nil && offset < st.Size; offset += chunkSize {
		if ctx.Err() != nil {
			return false, context.Cause(ctx)
		}
		err = p.chunk(f, offset, p.buffer[:min(chunkSize, st.Size-offset)], sums[offset/blockSize:])
	}
	return true, err
}

// openRegular returns nil if another file has got the name. It never opens a device.
func openRegular(dir *os.File, name string, st *unix.Stat_t) (*os.File, error) {
	handle, err := openAt(dir, name, unix.O_PATH)
	if vanished(err) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	defer handle.Close()
	var now unix.Stat_t
	if err := unix.Fstat(int(handle.Fd()), &now); err != nil || now.Ino != st.Ino || now.Mode&unix.S_IFMT != unix.S_IFREG {
		return nil, err
	}
	return os.Open(reopen(handle))
}

// chunk sends the blocks of a part of a file whose sums differ. A block of zeros has the sum 0, so holes stay holes.
func (p *pass) chunk(f *os.File, offset int64, data []byte, sums []uint64) error {
	n := 0
	next, err := unix.Seek(int(f.Fd()), offset, unix.SEEK_DATA)
	if isHole := errors.Is(err, unix.ENXIO) || err == nil && next >= offset+int64(len(data)); !isHole {
		if n, err = f.ReadAt(data, offset); err != nil && !errors.Is(err, io.EOF) {
			return err
		}
	}
	clear(data[n:])
	p.Read += int64(n)
	begin := 0 // of the blocks that differ
	send := func(end int) error {
		if begin >= end {
			return nil
		}
		p.Sent += int64(end - begin)
		return p.apply(Operation{Kind: Write, Offset: offset + int64(begin), Data: data[begin:end]})
	}
	for i := 0; i < len(data); i += blockSize {
		block := data[i:min(i+blockSize, len(data))]
		var sum uint64
		if !bytes.Equal(block, zeros[:len(block)]) {
			sum = maphash.Bytes(p.seed, block) | 1
		}
		if sum == sums[i/blockSize] {
			if err := send(i); err != nil {
				return err
			}
			begin = i + blockSize
		}
		sums[i/blockSize] = sum
	}
	return send(len(data))
}
