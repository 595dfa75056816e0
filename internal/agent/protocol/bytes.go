// SPDX-License-Identifier: Apache-2.0

package protocol

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"io"

	"github.com/klauspost/compress/zstd"
)

// Bytes are sent in chunks: a length of four bytes, big endian, then as many bytes of
// content. The length 0 is followed by a last envelope. Without it an incomplete blob
// would look like a complete one, as a yamux stream that was interrupted ends like one
// that was closed.
const (
	chunkHeader = 4
	chunkSize   = 64 << 10
)

// Bytes sends an Ack, and then r until io.EOF. Any other error of r is sent to the caller.
func (w *Writer) Bytes(r io.Reader) error {
	if err := w.Value(Ack{}); err != nil {
		return err
	}
	chunk := make([]byte, chunkHeader+chunkSize)
	for {
		n, err := r.Read(chunk[chunkHeader:])
		if n > 0 {
			if err := w.chunk(chunk[:chunkHeader+n]); err != nil {
				return err
			}
		}
		switch {
		case errors.Is(err, io.EOF):
			return w.lastChunk(envelope{})
		case err != nil:
			return errors.Join(err, w.lastChunk(envelope{Error: err.Error()}))
		}
	}
}

// instead replaces the Ack of an answer without bytes.
type instead struct{ Held bool }

// Held answers a call of Bytes with ErrHeld.
func (w *Writer) Held() error { return w.Value(instead{Held: true}) }

// chunk writes the length into the first four bytes of c, and sends it.
func (w *Writer) chunk(c []byte) error {
	binary.BigEndian.PutUint32(c, uint32(len(c)-chunkHeader))
	_, err := w.stream.Write(c)
	return err
}

func (w *Writer) lastChunk(e envelope) error {
	if err := w.chunk(make([]byte, chunkHeader)); err != nil {
		return err
	}
	return w.enc.Encode(e)
}

// Bytes makes a call whose answer is bytes after an Ack. Reading returns io.EOF only if
// the answer is complete.
func Bytes(ctx context.Context, s *Session, r Request) (io.ReadCloser, error) {
	stream, stop, err := s.open(ctx, r)
	if err != nil {
		return nil, err
	}
	dec := json.NewDecoder(oneAnswer(stream))
	var first instead
	if _, err := receive(ctx, dec, &first); err != nil {
		stop()
		return nil, err
	}
	if first.Held {
		stop()
		return nil, ErrHeld
	}
	// The decoder has read ahead; json.Encoder ended the Ack with a newline.
	rest := io.MultiReader(dec.Buffered(), stream)
	if _, err := io.ReadFull(rest, make([]byte, 1)); err != nil {
		stop()
		return nil, brokenOff(ctx, err)
	}
	return &body{ctx: ctx, rest: rest, stop: stop}, nil
}

// ReadAll is Bytes for an answer that is held in memory, and so has the limit of other answers.
func ReadAll(ctx context.Context, s *Session, r Request) ([]byte, error) {
	answer, err := Bytes(ctx, s, r)
	if err != nil {
		return nil, s.why(err)
	}
	defer answer.Close()
	content, err := io.ReadAll(oneAnswer(answer))
	return content, s.why(err)
}

// body reads the chunks of one call. Reading fails when the caller's context ends.
type body struct {
	ctx  context.Context
	rest io.Reader
	stop func()
	left uint32 // bytes of the current chunk
	err  error  // of all further reads
}

func (b *body) Read(p []byte) (int, error) {
	if b.err == nil && b.left == 0 {
		b.err = b.next()
	}
	if b.err != nil || len(p) == 0 {
		return 0, b.err
	}
	n, err := b.rest.Read(p[:min(len(p), int(b.left))])
	b.left -= uint32(n)
	if err != nil {
		b.err = brokenOff(b.ctx, err)
	}
	return n, b.err
}

// next reads the length of the next chunk, or the last envelope.
func (b *body) next() error {
	if err := binary.Read(b.rest, binary.BigEndian, &b.left); err != nil {
		return brokenOff(b.ctx, err)
	}
	if b.left > 0 {
		return nil
	}
	if _, err := receive(b.ctx, json.NewDecoder(oneAnswer(b.rest)), &Ack{}); err != nil {
		return err
	}
	return io.EOF
}

// Close ends the call.
func (b *body) Close() error { b.stop(); return nil }

// Window is the memory in bytes that a result of Compressed needs to be decompressed.
const Window = 4 << 20

// Compressed returns content as a blob: it is compressed while it is read. Content that is an io.Closer is closed in the end.
func Compressed(content io.Reader) (io.ReadCloser, error) {
	r, w := io.Pipe()
	enc, err := zstd.NewWriter(w, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithEncoderConcurrency(1), zstd.WithWindowSize(Window))
	if err != nil {
		return nil, err
	}
	go func() {
		_, err := io.Copy(enc, content) // ends when the reader is closed
		if c, is := content.(io.Closer); is {
			_ = c.Close() // it was only read
		}
		w.CloseWithError(errors.Join(err, enc.Close()))
	}()
	return r, nil
}
