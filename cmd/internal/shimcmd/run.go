// SPDX-License-Identifier: Apache-2.0

// Package shimcmd is the program containerd-shim-muster-v2.
package shimcmd

import (
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"os"
	"os/exec"
	"path/filepath"

	"github.com/muster-project/muster/internal/daemon/shim/daemon"
	"github.com/muster-project/muster/internal/daemon/shim/launch"
	"github.com/muster-project/muster/internal/daemon/shim/supervisor"
	"github.com/muster-project/muster/internal/daemon/shim/task"
	"github.com/muster-project/muster/internal/version"
)

const usage = `containerd calls this program with -namespace, -id and start or delete.

Also:
  containerd-shim-muster-v2 service   serves every pod of the node
  containerd-shim-muster-v2 status    prints the state of the service, as JSON
  containerd-shim-muster-v2 -info     describes the runtime, as a protobuf message
  containerd-shim-muster-v2 -v        prints the version
`

// defaultEvents is containerd's default socket for events.
const defaultEvents = "/run/containerd/containerd.sock.ttrpc"

const metricsSocket = "/run/muster-shim/metrics.sock"

// Main runs the program, and returns its exit code.
func Main() int { return run(os.Args, os.Stdin, os.Stdout, os.Stderr) }

// run executes the program and returns its exit code.
func run(args []string, in io.Reader, out, errs io.Writer) int {
	err := dispatch(args, in, out, errs)
	if errors.Is(err, flag.ErrHelp) {
		fmt.Fprint(errs, usage)
		return 0
	}
	if err != nil {
		fmt.Fprintln(errs, "containerd-shim-muster-v2:", err)
		return 1
	}
	return 0
}

func dispatch(args []string, in io.Reader, out, errs io.Writer) error {
	if len(args) < 2 {
		return flag.ErrHelp
	}
	switch args[1] {
	case "service":
		return service(args[2:], errs)
	case "worker":
		return worker(args[2:], errs)
	case "pod":
		return pod(args[2:])
	case "status":
		return status(args[2:], out, errs)
	}
	i, err := launch.Parse(args, os.Getenv)
	switch {
	case err != nil:
		return err
	case i.Version:
		_, err = fmt.Fprintln(out, daemon.Program, version.Version)
		return err
	case i.Info:
		return launch.Info(in, out, version.Version)
	case i.Action == "start":
		return launch.Start(i, in, out)
	case i.Action == "delete":
		return launch.Delete(i, out)
	}
	return fmt.Errorf("unknown action %q: want start or delete", i.Action)
}

func flags(name string) *flag.FlagSet { return flag.NewFlagSet(name, flag.ContinueOnError) }

// parse returns an error for arguments that are no flags.
func parse(f *flag.FlagSet, args []string) error {
	if err := f.Parse(args); err != nil {
		return err
	}
	if f.NArg() > 0 {
		return fmt.Errorf("%s takes no %q; -help lists what it takes", f.Name(), f.Arg(0))
	}
	return nil
}

func service(args []string, errs io.Writer) error {
	// os.Executable would return the old program after an upgrade.
	program, err := exec.LookPath(os.Args[0])
	if err != nil {
		return err
	}
	if program, err = filepath.Abs(program); err != nil {
		return err
	}
	c := daemon.NodeConfig{Version: version.Version, Program: program}
	f := flags("service")
	f.StringVar(&c.Events, "events", defaultEvents, "containerd's ttrpc `socket`")
	f.StringVar(&c.Socket, "socket", launch.ServiceSocket, "`path` to listen on")
	f.StringVar(&c.Metrics, "metrics", metricsSocket, "`path` to serve metrics on")
	f.BoolVar(&c.Dynmods, "favordynmods", false, "start containers faster, with the mount option of this name for cgroups")
	f.IntVar(&c.State, "state", 0, "`descriptor` of the previous program's state; for upgrades")
	if err := parse(f, args); err != nil {
		return err
	}
	c.Args = []string{program, "service", "-events", c.Events, "-socket", c.Socket, "-metrics", c.Metrics, fmt.Sprintf("-favordynmods=%t", c.Dynmods)}
	return daemon.Node(c, slog.New(slog.NewTextHandler(errs, nil)))
}

func worker(args []string, errs io.Writer) error {
	c := task.Config{PID: os.Getppid(), Version: version.Version, Successors: true, Log: slog.New(slog.NewTextHandler(errs, nil))}
	f := flags("worker")
	f.StringVar(&c.Events, "events", defaultEvents, "containerd's ttrpc `socket`")
	f.StringVar(&c.Dir, "dir", filepath.Dir(launch.ServiceSocket), "`directory` for sockets")
	if err := parse(f, args); err != nil {
		return err
	}
	return daemon.Worker(c, os.NewFile(supervisor.WorkerSocket, "supervisor"))
}

func status(args []string, out, errs io.Writer) error {
	f := flags("status")
	socket := f.String("metrics", metricsSocket, "`path` of the service's metrics")
	if err := parse(f, args); err != nil {
		return err
	}
	s, err := daemon.ReadStatus(*socket)
	if err != nil {
		return err
	}
	if s.Mode == "pod" {
		fmt.Fprintln(errs, "no service answers at "+*socket+": each pod gets a shim of its own")
	}
	return json.NewEncoder(out).Encode(s)
}

func pod(args []string) error {
	c := daemon.PodConfig{Version: version.Version}
	f := flags("pod")
	f.StringVar(&c.Namespace, "namespace", "", "containerd's namespace")
	f.StringVar(&c.ID, "id", "", "the pod's first container")
	f.StringVar(&c.Events, "events", defaultEvents, "containerd's ttrpc `socket`")
	f.StringVar(&c.Socket, "socket", "", "`path` of the listener")
	f.BoolVar(&c.Debug, "debug", false, "log more")
	if err := parse(f, args); err != nil {
		return err
	}
	return daemon.Pod(c, os.NewFile(listenerFile, "listener"))
}

// listenerFile is the first file that os/exec passes on.
const listenerFile = 3
