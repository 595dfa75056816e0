// SPDX-License-Identifier: Apache-2.0

package main

import (
	"encoding/binary"
	"slices"
	"time"

	"golang.org/x/sys/unix"
)

// The work of one slice, which takes a few milliseconds.
const (
	messageBytes = 64 // of a request, and of its response
	batchSize    = 16 // connections in one system call
	batches      = 6
	singles      = 64 // connections that are timed one by one
	blockBytes   = 1 << 20
	blocks       = 2
)

// Slots of the ring.
const (
	clientSlot = iota
	serverSlot
)

// loadMemory is what the operations point to.
type loadMemory struct {
	sent, received [blockBytes]byte
	target         [unix.SizeofSockaddrInet4]byte
}

// load is both ends of the connections through one site. Its methods must run in the client's
// network namespace. Each begins with work that is not timed, which fills the processor's caches.
type load struct {
	ring                                   *ring
	open, finish, connection, batch, block []operation
}

func newLoad(r *ring, s *site) (*load, error) {
	memory, err := mapped[loadMemory](-1, 0, 1)
	if err != nil {
		return nil, err
	}
	m := &memory[0]
	binary.NativeEndian.PutUint16(m.target[0:], unix.AF_INET)
	binary.BigEndian.PutUint16(m.target[2:], s.target().Port())
	copy(m.target[4:], s.target().Addr().AsSlice())
	transfer := func(from, to int32, size uint32) []operation {
		return []operation{
			{code: opSend, flags: fixedFile, fd: from, address: addressOf(&m.sent), length: size, msgFlags: unix.MSG_WAITALL},
			{code: opReceive, flags: fixedFile, fd: to, address: addressOf(&m.received), length: size, msgFlags: unix.MSG_WAITALL},
		}
	}
	l := &load{ring: r}
	l.open = inOrder([]operation{
		{code: opSocket, fd: unix.AF_INET, offset: unix.SOCK_STREAM, slot: clientSlot + 1},
		{code: opConnect, flags: fixedFile, fd: clientSlot, address: addressOf(&m.target), offset: unix.SizeofSockaddrInet4},
		{code: opAccept, fd: int32(s.listener), slot: serverSlot + 1},
	})
	l.finish = inOrder([]operation{{code: opClose, slot: serverSlot + 1}, {code: opClose, slot: clientSlot + 1}})
	l.connection = inOrder(l.open, transfer(clientSlot, serverSlot, messageBytes), transfer(serverSlot, clientSlot, messageBytes), l.finish)
	l.batch = inOrder(slices.Repeat(l.connection, batchSize))
	// Both ends work at the same time, because a block is larger than the sockets' buffers.
	l.block = transfer(serverSlot, clientSlot, blockBytes)
	return l, nil
}

// inOrder joins lists of operations, and makes each operation wait for the one before.
func inOrder(lists ...[]operation) []operation {
	all := slices.Concat(lists...)
	for i := range len(all) - 1 {
		all[i].flags |= linked
	}
	return all
}

// repeat runs a list once without timing it, and then returns the times of n more runs.
func (l *load) repeat(list []operation, n int) ([]time.Duration, error) {
	times := make([]time.Duration, 1+n)
	for i := range times {
		var err error
		if times[i], err = l.ring.run(list); err != nil {
			return nil, err
		}
	}
	return times[1:], nil
}

// connect adds the mean time of connections that follow each other without a pause.
func (l *load) connect(to *samples) error {
	times, err := l.repeat(l.batch, batches)
	to.connection = append(to.connection, sum(times)/(batches*batchSize))
	return err
}

// connectSingly adds the time of each of some connections.
func (l *load) connectSingly(to *samples) error {
	if _, err := l.ring.run(l.batch); err != nil {
		return err
	}
	times, err := l.repeat(l.connection, singles)
	to.single = append(to.single, times...)
	return err
}

// stream adds the mean time of a block from the server. The connection is a new one, so that
// the buffers that the kernel has chosen for one connection do not decide the result.
func (l *load) stream(to *samples) error {
	if _, err := l.ring.run(l.open); err != nil {
		return err
	}
	times, err := l.repeat(l.block, blocks)
	if err != nil {
		return err
	}
	to.block = append(to.block, sum(times)/blocks)
	_, err = l.ring.run(l.finish)
	return err
}

func sum(times []time.Duration) (total time.Duration) {
	for _, t := range times {
		total += t
	}
	return total
}
