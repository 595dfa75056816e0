// SPDX-License-Identifier: Apache-2.0

package launch

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"

	"github.com/muster-project/muster/internal/daemon/shim/api"
	"github.com/muster-project/muster/internal/daemon/shim/task"
	"github.com/muster-project/muster/internal/daemon/shim/ttrpc"
	"github.com/muster-project/muster/internal/daemon/shim/wire"
)

// ServiceSocket is the socket of the node's service.
const ServiceSocket = "/run/muster-shim/shim.sock"

func serviceSocket(o task.Options) string {
	if o.Service != "" {
		return o.Service
	}
	return ServiceSocket
}

// serviceTimeout is how long the node's service may take to answer before the pod
// gets a shim of its own. It covers a busy host, and the replacement of a worker that
// hangs. A service that does not run refuses the connection at once.
const serviceTimeout = 10 * time.Second

// cleanupDialTimeout is short, as Delete tries several sockets within cleanupTimeout.
const cleanupDialTimeout = 200 * time.Millisecond

// Modes of a shim.
const (
	NodeMode = "node"
	PodMode  = "pod"
)

// Start implements the action start: it writes the address of the container's
// shim. Nothing may be written to standard error, which containerd reads as part
// of the response.
func Start(i Invocation, in io.Reader, out io.Writer) error {
	data, err := io.ReadAll(in)
	if err != nil {
		return err
	}
	params, legacy := readParams(data, &i)
	options, err := task.ReadOptions(params.options())
	if err != nil {
		return err
	}
	labels, err := task.Annotations(i.Bundle)
	if err != nil {
		return err
	}
	mode := modeOf(options, labels)
	address := ""
	switch mode {
	case "", NodeMode:
		// If no service answers, the pod gets a process of its own.
		socket := serviceSocket(options)
		if err := askService(socket, i.TTRPC); err == nil {
			address = "unix://" + socket
		} else if !errors.Is(err, fs.ErrNotExist) {
			warn(i.Bundle, fmt.Sprintf("container %s gets a shim of its own: the service at %s does not serve it: %v", i.ID, socket, err))
		}
	case PodMode:
	default:
		return fmt.Errorf("the shim's mode is %q: it can be %s or %s", mode, NodeMode, PodMode)
	}
	if address == "" {
		if address, err = startPod(i, params.SocketDir, labels, options); err != nil {
			return err
		}
	}
	return answer(out, address, legacy)
}

// warn writes a line to the fifo in the bundle, which containerd copies to its log.
func warn(bundle, text string) {
	log, err := os.OpenFile(filepath.Join(bundle, "log"), os.O_RDWR|os.O_APPEND|unix.O_NONBLOCK, 0)
	if err != nil {
		return
	}
	defer log.Close()
	fmt.Fprintf(log, "level=WARN msg=%q\n", text)
}

// modeOf returns the configured mode, if any. A configured cgroup requires a shim
// for this pod alone.
func modeOf(o task.Options, labels map[string]string) string {
	mode := cmp.Or(labels[ModeAnnotation], o.Mode)
	if mode == "" && o.ShimCgroup != "" {
		return PodMode
	}
	return mode
}

// params are those of the bootstrap protocol, or of its predecessor.
type params struct {
	api.BootstrapParams
	legacy api.Any
}

// options returns the runtime's options.
func (p params) options() api.Any {
	for _, e := range p.Extensions {
		if u := e.Value.TypeURL; u == api.RuncOptionsURL || u == api.RuntimeOptionsURL {
			return e.Value
		}
	}
	return p.legacy
}

// readParams decodes standard input. Up to containerd 2.2 it only has the
// options. Their message can also be decoded as the new one, which is therefore
// used only if it names this container.
func readParams(data []byte, i *Invocation) (p params, legacy bool) {
	if err := wire.Unmarshal(data, &p.BootstrapParams); err == nil && p.InstanceID == i.ID && p.Namespace == i.Namespace {
		if p.TTRPCAddress != "" {
			i.TTRPC = p.TTRPCAddress
		}
		i.Debug = i.Debug || p.LogLevel < 0
		return p, false
	}
	p = params{}
	if err := wire.Unmarshal(data, &p.legacy); err != nil {
		p.legacy = api.Any{}
	}
	return p, true
}

// askService asks the node's service whether it accepts containers of this
// containerd.
func askService(socket, events string) error {
	c, err := ttrpc.Dial(socket, serviceTimeout)
	if err != nil {
		return err
	}
	defer c.Close() //nolint:errcheck // the connection is not used again
	request := api.Request{Service: task.ShimService, Method: "Start", Payload: wire.Marshal(&task.StartRequest{Events: events})}
	if err := c.Call(&request, &api.Empty{}, serviceTimeout); err != nil {
		return err
	}
	pid, err := c.Peer()
	if err == nil {
		passLimits(pid)
	}
	return nil
}

// passedLimits are the resource limits that containers get from containerd's
// unit. The numbers of open files and processes are not included, because the
// service needs its own.
var passedLimits = []int{
	unix.RLIMIT_CORE, unix.RLIMIT_MEMLOCK, unix.RLIMIT_MSGQUEUE, unix.RLIMIT_NICE, unix.RLIMIT_RTPRIO,
	unix.RLIMIT_SIGPENDING, unix.RLIMIT_STACK,
}

// passLimits copies this process's limits, which are containerd's, to the
// service's process. Containers inherit them from there as they would from
// containerd: LimitMEMLOCK=infinity in a drop-in of containerd.service, for RDMA
// or eBPF, is meant for them.
func passLimits(service int) {
	for _, resource := range passedLimits {
		var limit unix.Rlimit
		if unix.Prlimit(0, resource, nil, &limit) == nil {
			unix.Prlimit(service, resource, &limit, nil) //nolint:errcheck // if it fails, the service's own limit applies
		}
	}
}

// answer writes the address. containerd 2.3 and later expect a message, earlier
// versions a plain address, which means version 2 of the task service.
func answer(out io.Writer, address string, legacy bool) error {
	if legacy {
		_, err := io.WriteString(out, address)
		return err
	}
	// An empty message means that the shim does no mounts of its own. Without it
	// containerd would run `-info` to find out (task_mounts_deprecated.go).
	result := api.BootstrapResult{Version: 3, Address: address, Protocol: "ttrpc", Extensions: []api.Extension{
		{Value: api.Any{TypeURL: api.MountCapabilitiesURL}},
	}}
	_, err := out.Write(wire.Marshal(&result))
	return err
}

// Delete implements the action delete, which containerd runs when it has lost a
// shim: it removes the container and writes the exit status. If the shim still
// runs, the shim does so.
func Delete(i Invocation, out io.Writer) error {
	exit, err := askCleanup(i)
	if err != nil {
		if exit, err = task.Cleanup(i.Namespace, i.Bundle); err != nil {
			return err
		}
	}
	_, err = out.Write(wire.Marshal(&exit))
	return err
}

// cleanupTimeout leaves one of the five seconds that containerd waits.
const cleanupTimeout = 4 * time.Second

func askCleanup(i Invocation) (api.DeleteResponse, error) {
	var exit api.DeleteResponse
	for _, socket := range socketsOf(i) {
		c, err := ttrpc.Dial(socket, cleanupDialTimeout)
		if err != nil {
			continue
		}
		defer c.Close() //nolint:errcheck // the connection is not used again
		request := api.Request{Service: task.ShimService, Method: "Cleanup", Payload: wire.Marshal(&api.ProcessRequest{ID: i.ID})}
		request.SetNamespace(i.Namespace)
		if err := c.Call(&request, &exit, cleanupTimeout); err == nil {
			return exit, nil
		}
	}
	return exit, errors.New("no shim has the container")
}
