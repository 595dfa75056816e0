// SPDX-License-Identifier: Apache-2.0

package protocol

import (
	"fmt"
	"io"
	"sync/atomic"
	"time"
)

// Limits for messages, in bytes. An attacker who controls a host must not be able to
// exhaust the memory of the operator's computer. Requests of a host are short: they
// name certificates and blobs. Requests of muster contain whole files and objects.
const (
	maxHostRequest   = 1 << 20
	maxMusterRequest = 64 << 20
	maxAnswer        = 32 << 20
	maxAnswers       = 4 * maxAnswer // of one call
	// maxCalls are answered at the same time; further ones are refused.
	maxCalls = 256
)

// bounded reads at most limit bytes of one message.
type bounded struct {
	io.Reader
	left, limit int64
}

func oneAnswer(r io.Reader) io.Reader { return &bounded{r, maxAnswer, maxAnswer} }

// next allows another message.
func (b *bounded) next() { b.left = b.limit }

func (b *bounded) Read(p []byte) (int, error) {
	if b.left <= 0 {
		return 0, &TooLongError{b.limit}
	}
	n, err := b.Reader.Read(p[:min(int64(len(p)), b.left)])
	b.left -= int64(n)
	return n, err
}

// TooLongError reports that the other side has sent a message above the limit.
type TooLongError struct{ Limit int64 } // in bytes

func (e *TooLongError) Error() string {
	return fmt.Sprintf("longer than the limit of %d MiB", e.Limit>>20)
}

// After pingAfter without data from the other side a session pings it, and after
// silenceTimeout the session ends. A host does not notice otherwise that the operator's
// computer is disconnected, as its sshd sends nothing.
const (
	pingAfter      = 30 * time.Second
	silenceTimeout = 3 * time.Minute
)

// SilentError reports that the other side has sent no data.
type SilentError struct{ For time.Duration }

func (e *SilentError) Error() string {
	return fmt.Sprintf("the other side has sent nothing for %s", e.For)
}

// pulse records when data was last read from a connection. All data counts, not only the
// answers to pings: on a slow line these may wait behind megabytes.
type pulse struct {
	io.ReadWriteCloser
	begun time.Time
	last  atomic.Int64 // time.Duration since begun, by the monotonic clock
}

func (p *pulse) Read(b []byte) (int, error) {
	n, err := p.ReadWriteCloser.Read(b)
	if n > 0 {
		p.last.Store(int64(time.Since(p.begun)))
	}
	return n, err
}

func (p *pulse) silence() time.Duration { return time.Since(p.begun) - time.Duration(p.last.Load()) }

// watch ends the session when the other side has been silent for too long.
func (s *Session) watch() {
	time.AfterFunc(s.quiet, func() {
		switch silence := s.pulse.silence(); {
		case s.mux.IsClosed():
		case silence >= s.lost:
			s.silent.Store(&SilentError{s.lost})
			_ = s.mux.Close() // returns no error
		default:
			if s.watch(); silence >= s.quiet {
				_, _ = s.mux.Ping() // pulse records the answer
			}
		}
	})
}
