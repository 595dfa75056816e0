// SPDX-License-Identifier: Apache-2.0

// Package terminal connects a browser to a command on a pseudo-terminal. The terminal is emulated here, and the
// browser gets lines of text with their colours over a WebSocket: it never interprets what a program prints.
package terminal

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"sync"
	"time"

	"github.com/gorilla/websocket"

	"github.com/muster-project/muster/remote"
)

// Input is a message of the browser, with one of size, key, text and paste. The first one is a size.
type Input struct {
	Columns, Rows    int
	Key              string // as in a KeyboardEvent: ArrowUp, or c
	Ctrl, Alt, Shift bool
	Text, Paste      string
}

// Frame is a message to the browser.
type Frame struct {
	Scrolled []Line `json:"scrolled,omitempty"` // lines that have left the screen at its top since the last frame
	Screen   []Line `json:"screen,omitempty"`
	End      string `json:"end,omitempty"` // why the command has ended; only in the last frame
}

const (
	// frameTime is the shortest time between two frames.
	frameTime = 25 * time.Millisecond
	// sendTime is how long the browser may take to receive one.
	sendTime = time.Minute
	// longestInput is the size of the largest message of the browser, in bytes.
	longestInput = 1 << 20
)

// Serve answers a request for a WebSocket. It starts the command once the browser has sent a size, and returns
// when either has ended. The error is that of closing the command; the browser gets all others.
func Serve(w http.ResponseWriter, r *http.Request, start func(context.Context, remote.Size) (remote.Terminal, error)) error {
	socket, err := new(websocket.Upgrader).Upgrade(w, r, nil)
	if err != nil {
		return nil // Upgrade has answered
	}
	defer socket.Close()
	socket.SetReadLimit(longestInput)
	ctx, cancel := context.WithCancel(r.Context())
	defer cancel()
	context.AfterFunc(ctx, func() { _ = socket.Close() }) // ends a write to a browser that does not read
	inputs := make(chan Input, 1024)                      // so that the browser's end is noticed while the command starts
	go func() {
		defer cancel()
		for ctx.Err() == nil {
			var in Input
			if socket.ReadJSON(&in) != nil {
				return
			}
			select {
			case inputs <- in:
			case <-ctx.Done():
			}
		}
	}()
	send := func(f Frame) error {
		return errors.Join(socket.SetWriteDeadline(time.Now().Add(sendTime)), socket.WriteJSON(f))
	}
	select {
	case first := <-inputs:
		command, err := start(ctx, first.size())
		if err != nil {
			_ = send(Frame{End: "No shell: " + err.Error() + "."}) // the browser may have left
			return nil
		}
		hangUp := sync.OnceValue(command.Close)
		context.AfterFunc(ctx, func() { _ = hangUp() }) // ends a write to a command that does not read
		_ = send(Frame{End: ending(relay(ctx, command, newScreen(first.size()), inputs, send))})
		return hangUp()
	case <-ctx.Done():
		return nil
	}
}

func ending(err error) string {
	var exit *remote.ExitError
	switch {
	case err == nil:
		return "The shell has ended."
	case errors.As(err, &exit):
		return fmt.Sprintf("The shell has ended with exit code %d.", exit.Code)
	}
	return "The shell is lost: " + err.Error()
}

// relay runs a command's screen until the command or ctx ends.
func relay(ctx context.Context, command remote.Terminal, s *screen, inputs <-chan Input, send func(Frame) error) error {
	defer s.Close()
	go func() {
		_, _ = io.Copy(command, s)    // keys, and answers to the command's queries
		_, _ = io.Copy(io.Discard, s) // the emulator waits until they are read
	}()
	output := chunks(ctx, command)
	var due <-chan time.Time
	for {
		var err error
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-due:
			if due, err = nil, send(s.frame()); err == nil {
				continue
			}
		case chunk, more := <-output:
			if !more {
				return errors.Join(send(s.frame()), command.Wait())
			}
			_, err = s.Write(chunk)
		case in := <-inputs:
			if s.input(in); in.Columns > 0 {
				_ = command.Resize(in.size()) // fails if the command has ended, which its output shows
			}
		}
		if err != nil {
			return err
		}
		if due == nil {
			due = time.After(frameTime)
		}
	}
}

// chunks returns what r has, until it or ctx ends.
func chunks(ctx context.Context, r io.Reader) <-chan []byte {
	all := make(chan []byte)
	go func() {
		defer close(all)
		for {
			chunk := make([]byte, 4096)
			n, err := r.Read(chunk)
			select {
			case all <- chunk[:n]:
			case <-ctx.Done():
				return
			}
			if err != nil {
				return // the command's Wait has the reason
			}
		}
	}()
	return all
}
