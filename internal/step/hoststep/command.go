// SPDX-License-Identifier: Apache-2.0

package hoststep

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"strings"
	"time"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/poll"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/remote"
)

// Command runs a program that the operator has chosen, as root and without input. systemd runs it as a
// unit of its own, so that it does not end with the operator's connection: that would leave a package
// manager in the middle of an upgrade.
type Command struct {
	Argv []string
	// Run identifies the operator's command: with another one, the program runs again.
	Run string
}

var _ = step.Declare[Command]("command", step.ReasonOther, step.Repairs)

const (
	rollingDir = "/var/lib/muster/rolling"
	// CommandOutput has the output of the last Command on a host.
	CommandOutput = rollingDir + "/output"
	commandScript = rollingDir + "/script"
	commandResult = rollingDir + "/result" // Command.Run and the exit code
	commandUnit   = "muster-rolling.service"
)

// Redacted leaves out the arguments.
func (Command) Redacted() string { return "run the operator's command" }

func (c Command) String() string {
	const most = 100
	text := []rune("run " + strings.Join(strings.Fields(strings.Join(c.Argv, " ")), " "))
	if len(text) > most {
		return string(text[:most]) + "..."
	}
	return string(text)
}

// Touches returns nil: a reset deletes the directory with the output.
func (c Command) Touches() []step.Touch { return nil }

// Done reports whether the program has succeeded in this run.
func (c Command) Done(_ context.Context, h *host.Host) (bool, error) {
	code, ended, err := c.result(h)
	return ended && code == "0", err
}

// result returns the program's exit code. ended is false as long as it has none.
func (c Command) result(h *host.Host) (code string, ended bool, err error) {
	text, err := os.ReadFile(h.Path(commandResult))
	if errors.Is(err, fs.ErrNotExist) {
		return "", false, nil
	}
	code, ended = strings.CutPrefix(strings.TrimSpace(string(text)), c.Run+" ")
	return code, ended, err
}

// Do runs the program and waits until it ends.
func (c Command) Do(ctx context.Context, h *host.Host) error {
	return c.DoReporting(ctx, h, step.Silently)
}

// DoReporting is Do; report is called with the program's output, in whole lines. It is also called with
// "" now and then, as the operator considers a host that sends nothing as lost.
func (c Command) DoReporting(ctx context.Context, h *host.Host, report func(string)) error {
	if err := c.start(ctx, h); err != nil {
		return err
	}
	out := output{host: h, report: report, last: time.Now()}
	return poll.Until(ctx, func(ctx context.Context) (bool, error) {
		// Read before the result, which a unit has written when it ends. An upgrade may restart the
		// service manager, which does not answer meanwhile.
		state, unknown := h.Units.State(ctx, commandUnit)
		code, ended, err := c.result(h)
		stopped := !ended && unknown == nil && !state.Active
		err = errors.Join(err, out.read(ended || stopped))
		switch {
		case err != nil:
			return true, err
		case stopped:
			return true, errors.New("it has ended without an exit code: it was stopped, or the disk is full")
		case ended && code != "0":
			return true, fmt.Errorf("exit code %s", code)
		}
		return ended, nil
	})
}

// start starts the program.
func (c Command) start(ctx context.Context, h *host.Host) error {
	state, err := h.Units.State(ctx, commandUnit)
	if err != nil {
		return err
	}
	if state.Active {
		return fmt.Errorf("the command of an earlier run has not ended: wait until `systemctl is-active %s` on the host returns inactive", commandUnit)
	}
	words, err := remote.Quote(c.Argv)
	if err != nil {
		return err
	}
	done, err := remote.Quote([]string{"echo", c.Run})
	if err != nil {
		return err
	}
	result := h.Path(commandResult)
	script := fmt.Sprintf("cd /root 2>/dev/null || cd /\n(%s) </dev/null >%s 2>&1\n%s $? >%s.part && mv %s.part %s\n",
		words, h.Path(CommandOutput), done, result, result, result)
	if err := errors.Join(
		h.WriteFile(CommandOutput, 0o600, "", strings.NewReader("")), h.WriteFile(commandScript, 0o600, "", strings.NewReader(script)),
	); err != nil {
		return err
	}
	_, err = h.Exec.Run(ctx, nil, "systemd-run", "--quiet", "--collect", "--unit="+commandUnit, "--description=Command of muster rolling",
		"--setenv=HOME=/root", "--setenv=DEBIAN_FRONTEND=noninteractive", "/bin/sh", h.Path(commandScript))
	return err
}

// output follows the output of a Command.
type output struct {
	host   *host.Host
	report func(string)
	offset int64 // of what was not reported yet
	last   time.Time
}

const (
	// mostOutput is how many bytes are reported. The file on the host has all.
	mostOutput = 16 << 20
)

// read reports the lines that were added since the last call, and at the end also an incomplete one.
func (o *output) read(ended bool) error {
	f, err := os.Open(o.host.Path(CommandOutput))
	if err != nil {
		return err
	}
	defer f.Close()
	buf := make([]byte, 64<<10)
	for o.offset < mostOutput {
		n, err := f.ReadAt(buf, o.offset)
		if err != nil && !errors.Is(err, io.EOF) {
			return err
		}
		text := buf[:n]
		if n < len(buf) && !ended || bytes.IndexByte(text, '\n') >= 0 && n == len(buf) {
			text = text[:bytes.LastIndexByte(text, '\n')+1]
		}
		if len(text) == 0 {
			break
		}
		o.report(string(text))
		o.offset, o.last = o.offset+int64(len(text)), time.Now()
	}
	if time.Since(o.last) >= step.SignOfLife {
		o.report("")
		o.last = time.Now()
	}
	return nil
}

// Explain returns the last lines of the output.
func (c Command) Explain(_ context.Context, h *host.Host) []string {
	const most = 10
	text, err := os.ReadFile(h.Path(CommandOutput))
	if err != nil {
		return []string{fmt.Sprintf("its output cannot be read: %v", err)}
	}
	text = bytes.TrimSpace(text[max(0, len(text)-4<<10):])
	if len(text) == 0 {
		return nil
	}
	lines := strings.Split(string(text), "\n")
	return lines[max(0, len(lines)-most):]
}
