// SPDX-License-Identifier: Apache-2.0

package peer

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"os"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/klauspost/compress/zstd"
	"golang.org/x/sys/unix"

	"github.com/muster-project/muster/internal/agent/protocol"
)

const (
	// spoolDir is on the file system on which blobs are kept.
	spoolDir = "/opt"
	// A blob is kept only if this much space stays free: bytes for the programs that are installed,
	// and the share below which the kubelet evicts pods by default (imagefs.available).
	reserveBytes   = 512 << 20
	reservePercent = 15
)

// fetch fetches a blob, checks it and keeps it.
func (p *Peer) fetch(ctx context.Context, s *share, f protocol.Fetch) protocol.Fetched {
	spool, err := p.spool(f.Limit())
	if err != nil {
		return protocol.Fetched{Cause: err.Error(), Local: true}
	}
	size, err := p.receive(ctx, s, f, spool)
	if err == nil {
		err = s.keep(f.Blob, held{file: spool, size: size})
	} else {
		_ = spool.Close() // which deletes it
	}
	if err != nil {
		var disk *fs.PathError
		return protocol.Fetched{Bytes: size, Cause: err.Error(), Local: errors.As(err, &disk)}
	}
	return protocol.Fetched{Bytes: size}
}

// spool creates a file without a name (O_TMPFILE, open(2)), if there is room for size bytes.
func (p *Peer) spool(size int64) (*os.File, error) {
	f, err := os.OpenFile(p.Host.Path(spoolDir), unix.O_TMPFILE|os.O_EXCL|os.O_RDWR, 0o600)
	if err != nil {
		return nil, fmt.Errorf("create a temporary file: %w", err)
	}
	space := p.Space
	if space == nil {
		space = statfs
	}
	free, total, err := space(f)
	if reserve := max(reserveBytes, total/100*reservePercent); err == nil && free-size < reserve {
		err = fmt.Errorf("%s has too little space to keep blobs: %s have to stay free", spoolDir, humanize.Bytes(uint64(reserve)))
	}
	if err != nil {
		return nil, errors.Join(err, f.Close())
	}
	return f, nil
}

func statfs(f *os.File) (free, total int64, err error) {
	var st unix.Statfs_t
	err = unix.Fstatfs(int(f.Fd()), &st)
	return int64(st.Bavail) * st.Bsize, int64(st.Blocks) * st.Bsize, err
}

// receive writes a blob to spool and checks it. It returns the bytes received, also with an error.
func (p *Peer) receive(ctx context.Context, s *share, f protocol.Fetch, spool *os.File) (int64, error) {
	var blob io.ReadCloser
	var err error
	if f.Source.IsValid() {
		blob, err = s.request(ctx, f)
	} else {
		blob, err = protocol.Bytes(ctx, p.Session, protocol.Request{Op: protocol.OpBlob, Name: f.Blob, Direct: true})
	}
	if err != nil {
		return 0, err
	}
	digest := sha256.New()
	size, err := io.CopyBuffer(io.MultiWriter(spool, digest), io.LimitReader(blob, f.Limit()+1), make([]byte, 256<<10))
	_ = blob.Close() // it was only read
	switch {
	case err != nil:
		return size, err
	case size > f.Limit():
		return size, errors.New("it has sent more than the size of the blob")
	case size == f.Size && hex.EncodeToString(digest.Sum(nil)) == f.Blob:
		return size, nil
	case f.Content != "" && hasContent(io.NewSectionReader(spool, 0, size), f):
		return size, nil
	}
	return size, errors.New("the data differs from its SHA-256")
}

// hasContent reports whether a zstd stream has the content of a blob. Time and memory are
// limited, whatever the stream contains.
func hasContent(stream io.Reader, f protocol.Fetch) bool {
	content, err := zstd.NewReader(stream, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(protocol.Window), zstd.WithDecoderMaxMemory(protocol.Window))
	if err != nil {
		return false
	}
	defer content.Close()
	digest := sha256.New()
	size, err := io.Copy(digest, io.LimitReader(content, f.ContentSize+1))
	return err == nil && size == f.ContentSize && hex.EncodeToString(digest.Sum(nil)) == f.Content
}

// request opens a blob of another host. Reading fails if the source stalls or is too slow.
func (s *share) request(ctx context.Context, f protocol.Fetch) (io.ReadCloser, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, fmt.Sprintf("https://%s/%s", f.Source, f.Blob), nil)
	if err != nil {
		cancel(nil)
		return nil, err
	}
	r.Header.Set("Authorization", "Bearer "+f.Token)
	// The grant has the host's address in the cluster, which the kernel may not choose by itself.
	dial := func(ctx context.Context, _, address string) (net.Conn, error) {
		ctx, cancel := context.WithTimeout(ctx, f.Timeout/2)
		defer cancel()
		return s.host.Net().DialFrom(ctx, s.address, address)
	}
	transport := &http.Transport{
		DialContext: dial, TLSClientConfig: s.client(f.Key),
		DisableKeepAlives: true, DisableCompression: true, MaxResponseHeaderBytes: 4 << 10,
		TLSHandshakeTimeout: 2 * f.Timeout, // net/http continues a handshake after its request was cancelled
	}
	body := &paced{ctx: ctx, cancel: cancel, timeout: f.Timeout, credit: f.Timeout}
	err = body.timed(func() error {
		answer, err := transport.RoundTrip(r) //nolint:bodyclose // paced closes it
		if err != nil {
			return err
		}
		body.body = answer.Body
		if answer.StatusCode != http.StatusOK {
			return errors.Join(fmt.Errorf("it has refused the request with status %d", answer.StatusCode), answer.Body.Close())
		}
		return nil
	})
	if err != nil {
		cancel(nil)
		return nil, err
	}
	return body, nil
}

// paced reads from a source that has to keep up protocol.MinRate. Only the time spent waiting
// for the source counts, not that for the receiver's own disk.
type paced struct {
	ctx     context.Context
	cancel  context.CancelCauseFunc
	body    io.ReadCloser
	timeout time.Duration
	credit  time.Duration // how long the source may still take; data adds to it, up to timeout
}

// timed calls wait, and cancels the request when the credit is used up.
func (p *paced) timed(wait func() error) error {
	begun := time.Now()
	timer := time.AfterFunc(p.credit, func() {
		p.cancel(fmt.Errorf("it has sent nothing, or less than %s/s, for %s", humanize.IBytes(protocol.MinRate), p.timeout))
	})
	err := wait()
	timer.Stop()
	p.credit -= time.Since(begun)
	if err != nil && !errors.Is(err, io.EOF) {
		return cmp.Or(context.Cause(p.ctx), err)
	}
	return err
}

func (p *paced) Read(b []byte) (n int, err error) {
	err = p.timed(func() error {
		n, err = p.body.Read(b)
		return err
	})
	p.credit = min(p.timeout, p.credit+time.Duration(n)*time.Second/protocol.MinRate)
	return n, err
}

func (p *paced) Close() error {
	p.cancel(nil)
	return p.body.Close()
}
