// SPDX-License-Identifier: Apache-2.0

package main

import (
	"errors"
	"fmt"
	"sync/atomic"
	"time"
	"unsafe"

	"golang.org/x/sys/unix"
)

// The parts of io_uring that are used, from include/uapi/linux/io_uring.h. They need Linux 5.19.
const (
	opAccept  = 13
	opConnect = 16
	opClose   = 19
	opSend    = 26
	opReceive = 27
	opSocket  = 45

	fixedFile = 1 << 0 // fd is a slot of the ring
	linked    = 1 << 2 // the next operation begins when this one has succeeded

	enterGetEvents = 1 << 0
	enterExtArg    = 1 << 3
	registerFiles  = 2
	ringsAt        = 0
	operationsAt   = 0x10000000
)

// operation is struct io_uring_sqe.
type operation struct {
	code, flags uint8
	_           uint16
	fd          int32
	offset      uint64
	address     uint64
	length      uint32
	msgFlags    uint32
	userData    uint64
	_           uint32
	slot        uint32 // that is opened or closed, counted from 1
	_           [2]uint64
}

// completion is struct io_uring_cqe.
type completion struct {
	userData uint64
	result   int32
	_        uint32
}

// ringParams is struct io_uring_params.
type ringParams struct {
	sqEntries, cqEntries uint32
	_                    [8]uint32
	sq                   struct {
		_, tail, _, _, _, _, array uint32
		_                          [3]uint32
	}
	cq struct {
		head, tail, _, _, _, entries uint32
		_                            [4]uint32
	}
}

// waitArgs is struct io_uring_getevents_arg, followed by the timeout to which it points.
type waitArgs struct {
	_         [2]uint64
	timeoutAt uint64
	timeout   unix.Timespec
}

const (
	ringEntries = 256
	ringSlots   = 2
	// ringTimeout allows for a lost SYN, which costs a second, in each connection of a batch.
	ringTimeout = 30 * time.Second
)

// ring runs many operations on sockets with one system call. In a lab machine a system call takes
// about as long as the kernel's work for a whole connection, and would hide the proxy's part.
type ring struct {
	fd                     uintptr
	operations             []operation
	completions            []completion
	sqTail, cqHead, cqTail *atomic.Uint32
	wait                   *waitArgs
}

// mapped returns n values in memory that the kernel can refer to, for the life of this process.
// With fd -1 it is new memory.
func mapped[T any](fd int, offset int64, n uint32) ([]T, error) {
	flags := unix.MAP_SHARED | unix.MAP_POPULATE
	if fd < 0 {
		flags |= unix.MAP_ANONYMOUS
	}
	var one T
	memory, err := unix.Mmap(fd, offset, int(n)*int(unsafe.Sizeof(one)), unix.PROT_READ|unix.PROT_WRITE, flags)
	if err != nil {
		return nil, fmt.Errorf("map memory for io_uring: %w", err)
	}
	return unsafe.Slice((*T)(unsafe.Pointer(&memory[0])), n), nil
}

// addressOf returns the address of a value in memory from [mapped].
func addressOf[T any](value *T) uint64 { return uint64(uintptr(unsafe.Pointer(value))) }

func newRing() (*ring, error) {
	var p ringParams
	fd, _, errno := unix.Syscall(unix.SYS_IO_URING_SETUP, ringEntries, uintptr(unsafe.Pointer(&p)), 0)
	if errno != 0 {
		return nil, fmt.Errorf("set up io_uring: %w", errno)
	}
	empty := [ringSlots]int32{-1, -1}
	_, _, errno = unix.Syscall6(unix.SYS_IO_URING_REGISTER, fd, registerFiles, uintptr(unsafe.Pointer(&empty)), ringSlots, 0, 0)
	if errno != 0 {
		return nil, fmt.Errorf("register the slots of io_uring: %w", errno)
	}
	// Both queues are in one mapping, which ends with the indexes of the operations.
	const word = 4
	words, err := mapped[atomic.Uint32](int(fd), ringsAt, p.sq.array/word+p.sqEntries)
	if err != nil {
		return nil, err
	}
	for i := range p.sqEntries {
		words[p.sq.array/word+i].Store(i)
	}
	operations, err := mapped[operation](int(fd), operationsAt, p.sqEntries)
	if err != nil {
		return nil, err
	}
	wait, err := mapped[waitArgs](-1, 0, 1)
	if err != nil {
		return nil, err
	}
	wait[0].timeout = unix.NsecToTimespec(ringTimeout.Nanoseconds())
	wait[0].timeoutAt = addressOf(&wait[0].timeout)
	return &ring{
		fd: fd, operations: operations, wait: &wait[0],
		completions: unsafe.Slice((*completion)(unsafe.Pointer(&words[p.cq.entries/word])), p.cqEntries),
		sqTail:      &words[p.sq.tail/word], cqHead: &words[p.cq.head/word], cqTail: &words[p.cq.tail/word],
	}, nil
}

// run returns how long the operations took. After an error the ring cannot be used again.
func (r *ring) run(list []operation) (time.Duration, error) {
	tail := r.sqTail.Load()
	for i, o := range list {
		o.userData = uint64(i)
		r.operations[(tail+uint32(i))%ringEntries] = o
	}
	count := uint32(len(list))
	r.sqTail.Store(tail + count)
	head := r.cqHead.Load()
	begin := time.Now()
	for submit := uintptr(count); r.cqTail.Load()-head < count; submit = 0 {
		_, _, errno := unix.Syscall6(unix.SYS_IO_URING_ENTER, r.fd, submit, uintptr(count), enterGetEvents|enterExtArg,
			uintptr(unsafe.Pointer(r.wait)), unsafe.Offsetof(r.wait.timeout))
		if errno != 0 && errno != unix.EINTR {
			return 0, errors.Join(fmt.Errorf("run %d operations: %w", count, errno), r.check(list))
		}
		if time.Since(begin) > ringTimeout {
			return 0, errors.Join(fmt.Errorf("%d operations did not end in %s", count, ringTimeout), r.check(list))
		}
	}
	return time.Since(begin), r.check(list)
}

// check consumes the completions. Sending or receiving less than all is an error.
func (r *ring) check(list []operation) error {
	for ; r.cqHead.Load() != r.cqTail.Load(); r.cqHead.Add(1) {
		c := r.completions[r.cqHead.Load()%uint32(len(r.completions))]
		o := list[c.userData]
		if c.result < 0 {
			return fmt.Errorf("operation %d, of code %d: %w", c.userData, o.code, unix.Errno(-c.result))
		}
		if uint32(c.result) != o.length {
			return fmt.Errorf("operation %d, of code %d: %d bytes of %d", c.userData, o.code, c.result, o.length)
		}
	}
	return nil
}
