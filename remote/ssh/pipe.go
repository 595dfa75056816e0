// SPDX-License-Identifier: Apache-2.0

package ssh

import (
	"bytes"
	"errors"
	"io"
	"sync"
)

// pipeSize is how many bytes a pipe holds before writers wait: enough for eight
// SFTP packets, so that many small writes are sent in few SSH packets.
const pipeSize = 256 << 10

// pipe is a bounded buffer between two goroutines. Unlike io.Pipe it combines
// small writes, and both sides can be released at once with an error.
type pipe struct {
	mu    sync.Mutex
	moved *sync.Cond
	data  bytes.Buffer
	ended bool  // nothing more is written; the rest can be read
	err   error // returned to readers at the end; nil for io.EOF
	gone  error // returned by both sides at once
}

func newPipe() *pipe {
	p := &pipe{}
	p.moved = sync.NewCond(&p.mu)
	return p
}

func (p *pipe) Write(b []byte) (n int, err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for {
		switch {
		case p.gone != nil:
			return n, p.gone
		case p.ended:
			return n, io.ErrClosedPipe
		case len(b) == 0:
			return n, nil
		case p.data.Len() >= pipeSize:
			p.moved.Wait()
			continue
		}
		part := b[:min(len(b), pipeSize-p.data.Len())]
		p.data.Write(part)
		b = b[len(part):]
		n += len(part)
		p.moved.Broadcast()
	}
}

// ready waits until there is data to read, or the end.
func (p *pipe) ready() error {
	for {
		switch {
		case p.gone != nil:
			return p.gone
		case p.data.Len() > 0:
			return nil
		case p.ended && p.err != nil:
			return p.err
		case p.ended:
			return io.EOF
		}
		p.moved.Wait()
	}
}

func (p *pipe) Read(b []byte) (int, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if len(b) == 0 {
		return 0, nil
	}
	if err := p.ready(); err != nil {
		return 0, err
	}
	p.moved.Broadcast()
	return p.data.Read(b)
}

// WriteTo copies the data to w until the end, with one write for all that is
// buffered.
func (p *pipe) WriteTo(w io.Writer) (n int64, err error) {
	var batch bytes.Buffer
	for {
		p.mu.Lock()
		if p.data.Len() == 0 && batch.Cap() < pipeSize/4 { // an upload keeps its buffers, and a thousand idle sessions do not
			batch = bytes.Buffer{}
		}
		err := p.ready()
		p.data, batch = batch, p.data
		p.moved.Broadcast()
		p.mu.Unlock()
		if errors.Is(err, io.EOF) {
			return n, nil
		}
		if err != nil {
			return n, err
		}
		m, err := batch.WriteTo(w)
		n += m
		if err != nil {
			return n, err
		}
		batch.Reset()
	}
}

// ReadFrom copies r to the pipe until r ends.
func (p *pipe) ReadFrom(r io.Reader) (n int64, err error) {
	const largest = 32 << 10
	buf := make([]byte, 2<<10) // most sessions of a thousand hosts get only short messages
	for {
		m, err := r.Read(buf)
		n += int64(m)
		if _, werr := p.Write(buf[:m]); werr != nil {
			return n, werr
		}
		if m == len(buf) && m < largest {
			buf = make([]byte, 2*m)
		}
		if err == io.EOF {
			return n, nil
		}
		if err != nil {
			return n, err
		}
	}
}

// finish ends the data; readers get err after it.
func (p *pipe) finish(err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.ended {
		p.ended, p.err = true, err
	}
	p.moved.Broadcast()
}

// fail releases both sides at once. Unread data is dropped.
func (p *pipe) fail(err error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.gone == nil {
		p.gone = err
		p.data.Reset()
	}
	p.moved.Broadcast()
}

// tailSize is how much of a command's standard error is kept.
const tailSize = 64 << 10

// tail keeps the end of the data written to it.
type tail struct {
	mu   sync.Mutex
	data []byte
}

func (t *tail) Write(b []byte) (int, error) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.data = append(t.data, b...)
	if over := len(t.data) - tailSize; over > 0 {
		t.data = append(t.data[:0], t.data[over:]...)
	}
	return len(b), nil
}

// follow copies r to its end. It ignores errors: r ends with its session, which
// reports the reason. The buffer is small because a thousand hosts each have one.
func (t *tail) follow(r io.Reader) {
	_, _ = io.CopyBuffer(t, r, make([]byte, 2<<10))
}

func (t *tail) bytes() []byte {
	t.mu.Lock()
	defer t.mu.Unlock()
	return bytes.Clone(t.data)
}
