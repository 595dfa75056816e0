// SPDX-License-Identifier: Apache-2.0

// Package cri is a client for the parts of the Container Runtime Interface that a
// diagnosis needs: the status of the runtime and of an image, and a pod sandbox.
//
// muster-node is copied to every host, and the gRPC library would double its
// size. A unary call is a POST over HTTP/2, which the standard library supports.
package cri

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"time"
)

// Client makes calls to one runtime.
type Client struct{ http *http.Client }

// New returns a client of the runtime that listens on a Unix socket.
func New(socket string) *Client {
	transport := &http.Transport{
		DialContext: func(ctx context.Context, _, _ string) (net.Conn, error) {
			return (&net.Dialer{}).DialContext(ctx, "unix", socket)
		},
		Protocols:         new(http.Protocols),
		DisableKeepAlives: true,
	}
	transport.Protocols.SetUnencryptedHTTP2(true)
	return &Client{&http.Client{Transport: transport}}
}

// StatusError reports a call that the runtime refused.
type StatusError struct {
	Code    int // a gRPC code
	Message string
}

func (e *StatusError) Error() string { return e.Message }

// Codes of gRPC (google/rpc/code.proto).
const (
	deadlineExceeded = 4
	notFound         = 5
)

// call makes one call of a method, which is named SERVICE/METHOD. Each message is preceded by a byte
// for uncompressed data and four for its length.
func (c *Client) call(ctx context.Context, method string, message []byte) ([]byte, error) {
	body := binary.BigEndian.AppendUint32([]byte{0}, uint32(len(message)))
	req, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://localhost/runtime.v1."+method,
		bytes.NewReader(append(body, message...)))
	if err != nil {
		return nil, err
	}
	req.Header.Set("Content-Type", "application/grpc")
	req.Header.Set("Te", "trailers")
	if deadline, ok := ctx.Deadline(); ok {
		// With a deadline the runtime ends the call too, and undoes what it had
		// begun.
		req.Header.Set("Grpc-Timeout", strconv.FormatInt(max(time.Until(deadline).Milliseconds(), 1), 10)+"m")
	}
	resp, err := c.http.Do(req)
	if err != nil {
		return nil, plain(ctx, err)
	}
	defer resp.Body.Close()
	answer, err := io.ReadAll(io.LimitReader(resp.Body, 16<<20))
	if err != nil {
		return nil, plain(ctx, err)
	}
	if err := status(resp); err != nil {
		var refused *StatusError
		if errors.As(err, &refused) && refused.Code == deadlineExceeded {
			return nil, errLate // the runtime's deadline was first
		}
		return nil, err
	}
	if len(answer) < 5 || uint32(len(answer)-5) != binary.BigEndian.Uint32(answer[1:]) {
		return nil, fmt.Errorf("%s: an answer of %d bytes that is cut off", method, len(answer))
	}
	return answer[5:], nil
}

// deadlineMargin is the maximum difference between the deadlines of two
// processes.
const deadlineMargin = 100 * time.Millisecond

var errLate = errors.New("no answer in time")

// plain removes the URL from an error, because its host does not exist.
func plain(ctx context.Context, err error) error {
	// The runtime has the same deadline, and may end the call just before it.
	if deadline, ok := ctx.Deadline(); ok && time.Until(deadline) < deadlineMargin {
		return errLate
	}
	var u *url.Error
	if errors.As(err, &u) {
		return u.Err
	}
	return err
}

// status returns the result of a call, from the trailer, or from the header if
// there is no message.
func status(resp *http.Response) error {
	if resp.StatusCode != http.StatusOK {
		return fmt.Errorf("it says %s", resp.Status)
	}
	end := resp.Trailer
	if resp.Header.Get("Grpc-Status") != "" {
		end = resp.Header
	}
	code, err := strconv.Atoi(end.Get("Grpc-Status"))
	if err != nil {
		return fmt.Errorf("an answer without a status: %w", err)
	}
	if code == 0 {
		return nil
	}
	text, err := url.PathUnescape(end.Get("Grpc-Message"))
	if err != nil {
		text = end.Get("Grpc-Message")
	}
	return &StatusError{Code: code, Message: text}
}
