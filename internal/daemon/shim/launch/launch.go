// SPDX-License-Identifier: Apache-2.0

// Package launch implements the commands that containerd runs: the shim's program
// with the action start, delete or -info (core/runtime/v2, README.md, "Shim
// lifecycle").
//
// start returns the address of the node's service if there is one, and otherwise
// starts a process for the pod. It supports containerd 1.7 to 2.4; the later
// versions use the bootstrap protocol, the earlier ones do not.
package launch

import (
	"encoding/json"
	"errors"
	"flag"
	"io"
	"os"
	"os/exec"
	"path/filepath"

	"github.com/muster-project/muster/internal/daemon/shim/api"
	"github.com/muster-project/muster/internal/daemon/shim/task"
	"github.com/muster-project/muster/internal/daemon/shim/wire"
)

// Name is the runtime's name in containerd's configuration.
const Name = "io.containerd.muster.v2"

// Invocation is one execution of the program by containerd.
type Invocation struct {
	Namespace string
	ID        string // of the container
	Bundle    string // its directory
	GRPC      string // containerd's socket; only used in the names of sockets
	TTRPC     string // containerd's socket for events
	Debug     bool
	Info      bool
	Version   bool
	Action    string // start or delete
}

// Parse reads the command line and the environment as containerd sets them.
func Parse(args []string, getenv func(string) string) (Invocation, error) {
	i := Invocation{TTRPC: getenv("TTRPC_ADDRESS")}
	flags := flag.NewFlagSet(filepath.Base(args[0]), flag.ContinueOnError)
	flags.SetOutput(io.Discard)
	flags.StringVar(&i.Namespace, "namespace", "", "containerd's namespace of the container")
	flags.StringVar(&i.ID, "id", "", "the container's ID")
	flags.StringVar(&i.Bundle, "bundle", "", "the container's directory; the working directory if empty")
	flags.StringVar(&i.GRPC, "address", "", "containerd's socket")
	flags.String("publish-binary", "", "not used")
	flags.BoolVar(&i.Debug, "debug", false, "log more")
	flags.BoolVar(&i.Info, "info", false, "describe the runtime")
	flags.BoolVar(&i.Version, "v", false, "print the version")
	if err := flags.Parse(args[1:]); err != nil {
		return i, err
	}
	i.Action = flags.Arg(0)
	if i.Info || i.Version {
		return i, nil
	}
	if i.Namespace == "" || i.ID == "" || i.Action == "" {
		return i, errors.New("containerd calls this program with -namespace, -id and an action; -help lists other uses")
	}
	if i.Bundle == "" {
		var err error
		if i.Bundle, err = os.Getwd(); err != nil {
			return i, err
		}
	}
	return i, nil
}

// groupAnnotations identify the containers that share a shim. The first one that
// a container has applies, as with containerd's own shim.
var groupAnnotations = []string{"io.containerd.runc.v2.group", "io.kubernetes.cri.sandbox-id"}

// ModeAnnotation selects the mode for one pod: node or pod.
const ModeAnnotation = "muster-project.github.io/shim-mode"

// Info implements -info: it prints the features of the OCI runtime, which decide
// whether Kubernetes may use user namespaces and recursive read-only mounts.
func Info(in io.Reader, out io.Writer, version string) error {
	data, err := io.ReadAll(in)
	if err != nil {
		return err
	}
	info := api.RuntimeInfo{Name: Name, Version: api.RuntimeVersion{Version: version}}
	if err := wire.Unmarshal(data, &info.Options); err != nil {
		return err
	}
	options, err := task.ReadOptions(info.Options)
	if err != nil {
		return err
	}
	path, err := task.RuntimePath(options.RuncOptions)
	if err != nil {
		return err
	}
	// A runtime without the command reports no features.
	if features, err := exec.Command(path, "features").Output(); err == nil && json.Valid(features) {
		info.Features = api.Any{TypeURL: api.FeaturesURL, Value: features}
	}
	_, err = out.Write(wire.Marshal(&info))
	return err
}
