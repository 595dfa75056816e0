// SPDX-License-Identifier: Apache-2.0

package task

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"github.com/muster-project/muster/internal/daemon/shim/api"
	"github.com/muster-project/muster/internal/daemon/shim/protocol"
	"github.com/muster-project/muster/internal/daemon/shim/stdio"
)

const (
	// defaultRuntime and defaultRoot are those of containerd's own shim.
	defaultRuntime = "runc"
	defaultRoot    = "/run/containerd/runc"
	// runtimeTimeout is the limit for a command of the runtime. The kubelet gives
	// up after two minutes, but a checkpoint of much memory may take longer.
	runtimeTimeout = 10 * time.Minute
)

// ociRuntime runs runc, or a program with its command line.
type ociRuntime struct {
	options   api.RuncOptions
	namespace string
}

func (c *container) runtime() ociRuntime { return ociRuntime{c.Options, c.Namespace} }

// root returns where the runtime keeps the state of the namespace's containers.
func (r ociRuntime) root() string {
	root := r.options.Root
	if root == "" {
		root = defaultRoot
	}
	return filepath.Join(root, r.namespace)
}

// RuntimePath returns the path of the OCI runtime's program.
func RuntimePath(o api.RuncOptions) (string, error) {
	path, err := exec.LookPath(cmp.Or(o.BinaryName, defaultRuntime))
	if err != nil {
		return "", fmt.Errorf("find the OCI runtime (option BinaryName): %w (%s)", err, os.Getenv("PATH"))
	}
	return path, nil
}

// command returns a command line with the flags of all commands. The runtime
// writes messages to log.
func (r ociRuntime) command(log string, args ...string) ([]string, error) {
	path, err := RuntimePath(r.options)
	if err != nil {
		return nil, err
	}
	all := []string{path, "--root", r.root(), "--log", log, "--log-format", "json"}
	if r.options.SystemdCgroup {
		all = append(all, "--systemd-cgroup")
	}
	return append(all, args...), nil
}

// Environment returns the shim's environment without the variables that are only
// for the shim. With NOTIFY_SOCKET runc would wait for a container to notify
// systemd.
func Environment() []string {
	var env []string
	for _, v := range os.Environ() {
		name, _, _ := strings.Cut(v, "=")
		switch name {
		case "NOTIFY_SOCKET", "LISTEN_FDS", "LISTEN_PID", "LISTEN_FDNAMES", "WATCHDOG_PID", "WATCHDOG_USEC", "GOMAXPROCS", "GOGC", "GOMEMLIMIT":
		default:
			env = append(env, v)
		}
	}
	return env
}

// run runs a command of the runtime that starts no process.
func (s *Service) run(c *call, ct *container, what string, args ...string) error {
	log := filepath.Join(ct.Bundle, what+".log.json")
	defer os.Remove(log) //nolint:errcheck // it may not exist
	line, err := ct.runtime().command(log, args...)
	if err != nil {
		return err
	}
	null, err := nullFiles()
	if err != nil {
		return err
	}
	r := s.backend.Run(protocol.Command{
		Call: c.id, Step: what, Args: line, Dir: ct.Bundle, Env: Environment(), Timeout: int64(runtimeTimeout), Files: null,
	})
	return runtimeError(what, log, r)
}

func nullFiles() ([]*os.File, error) {
	var files []*os.File
	for range 3 {
		f, err := os.OpenFile(os.DevNull, os.O_RDWR, 0)
		if err != nil {
			return nil, err
		}
		files = append(files, f)
	}
	return files, nil
}

// runtimeError returns the error of a command with the runtime's own message if
// there is one, because clients of containerd recognise errors by its text.
func runtimeError(what, log string, r protocol.Result) error {
	if r.Error != "" {
		return fmt.Errorf("OCI runtime %s: %s", what, r.Error)
	}
	if r.Status == 0 {
		return nil
	}
	text := lastError(log)
	if text == "" {
		text = fmt.Sprintf("it ended with status %d and wrote no message", r.Status)
	}
	return fmt.Errorf("OCI runtime %s failed: %s", what, text)
}

// lastError returns the last message of level error.
func lastError(log string) string {
	f, err := os.Open(log)
	if err != nil {
		return ""
	}
	defer f.Close()
	last := ""
	for dec := json.NewDecoder(f); ; {
		var line struct{ Level, Msg string }
		if err := dec.Decode(&line); err != nil {
			return last
		}
		if line.Level == "error" {
			last = strings.TrimSpace(line.Msg)
		}
	}
}

func (c *container) createArgs() []string {
	args := []string{"create", "--bundle", c.Bundle}
	if c.Options.NoPivotRoot {
		args = append(args, "--no-pivot")
	}
	if c.Options.NoNewKeyring {
		args = append(args, "--no-new-keyring")
	}
	return args
}

// launch runs a command of the runtime that starts the process p, connects its
// input and output, and sets the process's ID.
func (s *Service) launch(c *call, ct *container, p *process, args []string) error {
	log := ct.path(p, "log.json")
	defer os.Remove(log) //nolint:errcheck // the runtime may not have created it
	command, files, err := s.launchCommand(c, ct, p, log, args)
	if err != nil {
		return err
	}
	r := s.backend.Run(command)
	if r.Again {
		files.Close()
		files = stdio.Files{}
	}
	for i, name := range r.Held {
		files[strings.TrimPrefix(name, ct.file(p, ""))] = r.Files[i]
	}
	var pid uint32
	if err = runtimeError(args[0], log, r); err == nil {
		if pid, err = readPID(ct.path(p, "pid")); err != nil {
			err = fmt.Errorf("%w: is %s an OCI runtime?", err, command.Args[0])
		}
	}
	if err != nil {
		files.Close()
		s.backend.Commit(protocol.Commit{Release: []string{ct.file(p, "")}})
		return err
	}
	if p.Logger != 0 { // the logging program must see the end of the output when it comes
		s.backend.Commit(protocol.Commit{Release: []string{ct.file(p, loggerInput(0)), ct.file(p, loggerInput(1))}})
	}
	ct.mu.Lock() // the end of another process writes the record, which has this one
	p.PID, p.After = pid, r.After
	ct.mu.Unlock()
	ct.copyStreams(p, files)
	return nil
}

// launchCommand prepares the input and output of p. It returns the shim's ends,
// and the command that starts p with the others.
func (s *Service) launchCommand(c *call, ct *container, p *process, log string, args []string) (protocol.Command, stdio.Files, error) {
	command := protocol.Command{Call: c.id, Step: args[0], Dir: ct.Bundle, Env: Environment(), Timeout: int64(runtimeTimeout)}
	args = append(args, "--pid-file", ct.path(p, "pid"))
	if p.IO.Terminal {
		command.Console, command.Terminal = s.socket(), ct.file(p, stdio.Terminal)
		args = append(args, "--console-socket", command.Console)
	}
	var err error
	if command.Args, err = ct.runtime().command(log, append(args, ct.ID)...); err != nil {
		return command, nil, err
	}
	logger, err := s.startLogger(c, ct, p)
	if err != nil {
		return command, nil, err
	}
	if logger != nil {
		defer logger.Close()
	}
	files, own, wanted, err := stdio.Open(p.IO, int(ct.Options.IoUid), int(ct.Options.IoGid), logger)
	if err != nil {
		return command, nil, err
	}
	command.Files = own
	for name, f := range files {
		command.Hold, command.Files = append(command.Hold, ct.file(p, name)), append(command.Files, f)
	}
	for _, w := range wanted {
		command.Open = append(command.Open, protocol.Opening{Name: ct.file(p, w.Name), Path: w.Path, Flags: uint32(w.Flags)})
	}
	return command, files, nil
}

// startLogger starts the program that receives the process's output, if there is
// one.
func (s *Service) startLogger(c *call, ct *container, p *process) (*stdio.Logger, error) {
	l, err := stdio.NewLogger(p.IO.Stdout)
	if l == nil || err != nil {
		return nil, err
	}
	command := protocol.Command{
		Call: c.id, Step: "logger", Args: l.Args, Dir: ct.Bundle, Timeout: int64(runtimeTimeout), Files: l.Files, Extra: 2, Ready: true,
		Env: []string{"CONTAINER_ID=" + ct.ID, "CONTAINER_NAMESPACE=" + ct.Namespace},
	}
	if p.ExecID != "" {
		command.Env[0] = "CONTAINER_ID=" + p.ExecID // as with containerd's own shim
	}
	for i, f := range l.Inputs {
		command.Hold, command.Files = append(command.Hold, ct.file(p, loggerInput(i))), append(command.Files, f)
	}
	l.Files = nil // Run closes them
	r := s.backend.Run(command)
	for i, f := range r.Files { // an earlier worker started it
		l.Inputs[i].Close()
		l.Inputs[i] = f
	}
	if r.Error == "" && l.WritesReady && r.Status == 0 {
		r.Error = "it did not report that it is ready; it may have ended"
	}
	if r.Error != "" {
		l.Close()
		s.backend.Commit(protocol.Commit{Release: []string{ct.file(p, "")}})
		return nil, errors.New("start the logging program " + l.Args[0] + ": " + r.Error)
	}
	ct.mu.Lock()
	p.Logger, p.LoggerAfter = r.PID, r.After
	ct.mu.Unlock()
	return l, nil
}

func loggerInput(i int) string { return fmt.Sprintf("logger.%d", i) }
