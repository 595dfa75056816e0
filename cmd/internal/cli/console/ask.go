// SPDX-License-Identifier: Apache-2.0

package console

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"

	"golang.org/x/term"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/internal/text/prose"
)

// terminalPath is the operator's terminal, whatever the standard streams are.
const terminalPath = "/dev/tty"

// prompting has a value while a question is on the terminal.
var prompting = make(chan struct{}, 1)

// OnTerminal reports whether there is an operator to ask.
func OnTerminal() bool {
	tty, err := os.OpenFile(terminalPath, os.O_RDWR, 0)
	if err != nil {
		return false
	}
	return tty.Close() == nil
}

// AskSecret reads a line that the terminal does not show.
func AskSecret(ctx context.Context, question string) ([]byte, error) {
	return ask(ctx, question, func(tty *os.File) ([]byte, error) {
		answer, err := term.ReadPassword(int(tty.Fd()))
		fmt.Fprintln(tty) // the terminal did not show the end of the line either
		return answer, err
	})
}

// AskLine reads a line.
func AskLine(ctx context.Context, question string) (string, error) {
	answer, err := ask(ctx, question, func(tty *os.File) ([]byte, error) { return bufio.NewReaderSize(tty, 1).ReadBytes('\n') })
	return strings.TrimSpace(string(answer)), err
}

// ask leaves the terminal as it was, also when the context ends first.
func ask(ctx context.Context, question string, read func(*os.File) ([]byte, error)) ([]byte, error) {
	select {
	case prompting <- struct{}{}:
		defer func() { <-prompting }()
	case <-ctx.Done():
		return nil, context.Cause(ctx)
	}
	tty, err := os.OpenFile(terminalPath, os.O_RDWR, 0)
	if err != nil {
		return nil, fmt.Errorf("cannot ask %q without a terminal: run the command in one", strings.TrimRight(question, ": "))
	}
	before, err := term.GetState(int(tty.Fd()))
	if err != nil {
		return nil, errors.Join(fmt.Errorf("ask on the terminal: %w", err), tty.Close())
	}
	fmt.Fprint(tty, question)
	type result struct {
		answer []byte
		err    error
	}
	done := make(chan result, 1)
	go func() {
		answer, err := read(tty)
		done <- result{answer, err}
	}()
	select {
	case r := <-done:
		return r.answer, errors.Join(r.err, tty.Close())
	case <-ctx.Done(): // the read ends with the program
		return nil, errors.Join(context.Cause(ctx), term.Restore(int(tty.Fd()), before))
	}
}

// Asking reports whether a question is on the terminal.
func Asking() bool { return len(prompting) > 0 }

// Typed has the person type an answer to a question, and returns an error for any other one.
func (s Streams) Typed(ctx context.Context, question, want string) error {
	fmt.Fprint(s.Err, prose.Fold(strings.TrimSpace(question), Columns(s.Err))+" ")
	answer := make(chan string, 1)
	go func() { // left behind when Ctrl-C comes first: a read cannot be taken back
		line, err := bufio.NewReader(s.In).ReadString('\n')
		if err != nil { // no answer has ended the line of the question
			fmt.Fprintln(s.Err)
		}
		answer <- strings.TrimSpace(line)
	}()
	select {
	case <-ctx.Done():
		fmt.Fprintln(s.Err)
		return cluster.ErrNothingChanged
	case line := <-answer:
		if line != want {
			return errors.New("not confirmed; nothing was changed (--yes skips the question)")
		}
	}
	return nil
}

// Attended reports whether a person reads questions and can answer them.
func (s Streams) Attended() bool {
	in, ok := s.In.(*os.File)
	return ok && IsTerminal(in) && IsTerminal(s.Raw().Err)
}
