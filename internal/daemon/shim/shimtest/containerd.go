// SPDX-License-Identifier: Apache-2.0

package shimtest

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/muster-project/muster/internal/daemon/shim/api"
	"github.com/muster-project/muster/internal/daemon/shim/rootfs"
	"github.com/muster-project/muster/internal/daemon/shim/ttrpc"
	"github.com/muster-project/muster/internal/daemon/shim/wire"
)

// Containerd simulates the parts of containerd that a shim uses.
type Containerd struct {
	// Program is the shim's program, and Options are the runtime's options in the
	// form that it expects.
	Program string
	Options api.Any
	Dir     string // for bundles and sockets
	// Rootfs has the mounts of every container. Only a real runtime needs them.
	Rootfs []api.Mount

	mu         sync.Mutex
	listener   net.Listener
	publishers []net.Conn // connections that send events
	events     []Event
	more       chan struct{} // closed and replaced with each event
}

// Event is a received event.
type Event struct {
	Topic, ContainerID string
	ID                 string // of the process, if the event has one
	Data               []byte
}

// New listens for events, in a directory of its own, because sockets need short
// paths. Close ends it.
func New(program string) (*Containerd, error) {
	dir, err := os.MkdirTemp("", "shim")
	if err != nil {
		return nil, err
	}
	c := &Containerd{Program: program, Dir: dir, more: make(chan struct{})}
	if err := c.Return(); err != nil {
		return nil, errors.Join(err, os.RemoveAll(dir))
	}
	return c, nil
}

// Return listens for events, initially and after Leave.
func (c *Containerd) Return() error {
	listener, err := net.Listen("unix", c.EventSocket())
	if err != nil {
		return err
	}
	c.listener = listener
	go func() {
		for {
			conn, err := listener.Accept()
			if err != nil {
				return
			}
			c.mu.Lock()
			c.publishers = append(c.publishers, conn)
			c.mu.Unlock()
			go c.takeEvents(conn)
		}
	}()
	return nil
}

// Leave stops listening, as if containerd's process had ended.
func (c *Containerd) Leave() {
	c.listener.Close()
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, conn := range c.publishers {
		conn.Close()
	}
	c.publishers = nil
}

// Stop stops reading events, as SIGSTOP does, until goOn is called.
func (c *Containerd) Stop() (goOn func()) {
	c.mu.Lock()
	return c.mu.Unlock
}

// Close ends containerd and the remaining shims, and removes the files. A test
// that failed may have left containers, whose root file system can be that of
// this computer: everything is unmounted before it is removed.
func (c *Containerd) Close() error {
	c.endProcesses()
	err := errors.Join(c.listener.Close(), rootfs.Unmount(c.Dir))
	if err != nil {
		return fmt.Errorf("leave %s: %w", c.Dir, err)
	}
	return os.RemoveAll(c.Dir)
}

// MusterOptions returns options of muster's shim from TOML, as containerd 2
// passes them to a runtime type that it does not know.
func MusterOptions(toml string) api.Any {
	return api.Any{TypeURL: api.RuntimeOptionsURL, Value: wire.Marshal(&api.RuntimeOptions{ConfigBody: []byte(toml)})}
}

// EventSocket returns the socket that receives events.
func (c *Containerd) EventSocket() string { return filepath.Join(c.Dir, "events") }

func (c *Containerd) takeEvents(conn net.Conn) {
	defer conn.Close()
	for {
		f, err := ttrpc.Read(conn)
		if err != nil {
			return
		}
		var request api.Request
		var forward api.ForwardRequest
		if wire.Unmarshal(f.Payload, &request) != nil || wire.Unmarshal(request.Payload, &forward) != nil {
			c.note(Event{Topic: "unreadable"}) // no test expects this
			return
		}
		// The first field of each event is the container's ID, and the second
		// that of the process if there is one.
		var ids api.TaskExecAdded
		wire.Unmarshal(forward.Envelope.Event.Value, &ids) //nolint:errcheck // the second field may be a number
		c.note(Event{forward.Envelope.Topic, ids.ContainerID, ids.ExecID, forward.Envelope.Event.Value})
		answer := ttrpc.Frame{Stream: f.Stream, Type: ttrpc.ResponseFrame}
		if _, err := conn.Write(answer.Append(nil)); err != nil {
			return
		}
	}
}

func (c *Containerd) note(e Event) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.events = append(c.events, e)
	close(c.more)
	c.more = make(chan struct{})
}

// Topics returns the events of a container in order, as "exit" or, for a process
// that Exec added, "exit:ID".
func (c *Containerd) Topics(container string) []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	var topics []string
	for _, e := range c.events {
		if e.ContainerID != container {
			continue
		}
		topic := strings.TrimPrefix(e.Topic, "/tasks/")
		if e.ID != "" && e.ID != container && !strings.Contains(e.ID, "/") {
			topic += ":" + e.ID
		}
		topics = append(topics, topic)
	}
	return topics
}

// AwaitEvents waits until a container has had n events, or for 20 seconds, and
// returns Topics.
func (c *Containerd) AwaitEvents(container string, n int) []string {
	end := time.After(20 * time.Second)
	for {
		c.mu.Lock()
		more := c.more
		c.mu.Unlock()
		if topics := c.Topics(container); len(topics) >= n {
			return topics
		}
		select {
		case <-more:
		case <-end:
			return c.Topics(container)
		}
	}
}

// Spec describes a container to create.
type Spec struct {
	ID          string
	Args        []string
	Terminal    bool
	Annotations map[string]string
	SharedPIDs  bool
	Stdin       string
	Stdout      string
	Stderr      string
}

// Namespace is that of all containers.
const Namespace = "test"

// Container is a created container.
type Container struct {
	*Containerd
	Spec
	Bundle  string
	address string // address of its shim
	client  *ttrpc.Client
	mu      sync.Mutex // one call at a time
}

// bundle writes a container's directory.
func (c *Containerd) bundle(s Spec) (string, error) {
	dir := filepath.Join(c.Dir, "b", s.ID)
	for _, name := range []string{"rootfs", "work"} {
		if err := os.MkdirAll(filepath.Join(dir, name), 0o700); err != nil {
			return "", err
		}
	}
	namespaces := []map[string]string{{"type": "mount"}}
	if !s.SharedPIDs {
		namespaces = append(namespaces, map[string]string{"type": "pid"})
	}
	config, err := json.Marshal(map[string]any{
		"ociVersion": "1.2.0", "annotations": s.Annotations,
		"root": map[string]any{"path": "rootfs", "readonly": true},
		"process": map[string]any{
			"args": s.Args, "cwd": "/", "terminal": s.Terminal, "env": []string{"PATH=/usr/bin:/bin"}, "user": map[string]any{"uid": 0, "gid": 0},
		},
		"mounts": []map[string]any{
			{"destination": "/proc", "type": "proc", "source": "proc"},
			{"destination": "/dev", "type": "tmpfs", "source": "tmpfs"},
			{"destination": "/dev/pts", "type": "devpts", "source": "devpts", "options": []string{"newinstance", "ptmxmode=0666"}},
		},
		"linux": map[string]any{"namespaces": namespaces, "cgroupsPath": "/shimtest/" + filepath.Base(c.Dir) + "-" + s.ID},
	})
	if err == nil {
		err = os.WriteFile(filepath.Join(dir, "config.json"), config, 0o600)
	}
	if err == nil {
		err = Fifo(filepath.Join(dir, "log"))
	}
	return dir, err
}

// Fifo creates a fifo for output and reads it until this program ends. containerd
// does so too: its own shim waits for a reader.
func Fifo(path string) error {
	if err := unix.Mkfifo(path, 0o600); err != nil {
		return err
	}
	f, err := os.OpenFile(path, os.O_RDWR|unix.O_NONBLOCK, 0)
	if err == nil {
		go io.Copy(io.Discard, f) //nolint:errcheck // reads until this program ends
	}
	return err
}

// Start runs the shim's program with the action start, and connects to the
// address that it returns.
func (c *Containerd) Start(s Spec) (*Container, error) {
	bundle, err := c.bundle(s)
	if err != nil {
		return nil, err
	}
	params := wire.Marshal(&api.BootstrapParams{
		InstanceID: s.ID, Namespace: Namespace, TTRPCAddress: c.EventSocket(), GRPCAddress: c.Dir, SocketDir: filepath.Join(c.Dir, "s"),
		Extensions: []api.Extension{{Value: c.Options}},
	})
	out, err := c.invoke(bundle, s.ID, params, "start")
	if err != nil {
		return nil, err
	}
	var result api.BootstrapResult
	if err := wire.Unmarshal(out, &result); err != nil {
		return nil, fmt.Errorf("answer to start %q: %w", out, err)
	}
	boot, err := json.Marshal(map[string]any{"version": 3, "address": result.Address, "protocol": "ttrpc"})
	if err == nil {
		err = os.WriteFile(filepath.Join(bundle, "bootstrap.json"), boot, 0o600)
	}
	if err != nil {
		return nil, err
	}
	return c.connect(s, bundle, result.Address)
}

func (c *Containerd) invoke(bundle, id string, in []byte, action string) ([]byte, error) {
	cmd := exec.Command(c.Program, "-namespace", Namespace, "-address", c.Dir, "-publish-binary", "/bin/false", "-id", id, action)
	cmd.Dir, cmd.Stdin = bundle, bytes.NewReader(in)
	cmd.Env = append(os.Environ(), "TTRPC_ADDRESS="+c.EventSocket())
	out, err := cmd.CombinedOutput()
	if err != nil {
		return nil, fmt.Errorf("%s: %w: %s", action, err, out)
	}
	return out, nil
}

func (c *Containerd) connect(s Spec, bundle, address string) (*Container, error) {
	client, err := ttrpc.Dial(strings.TrimPrefix(address, "unix://"), 5*time.Second)
	if err != nil {
		return nil, fmt.Errorf("connect to %s: %w", address, err)
	}
	return &Container{Containerd: c, Spec: s, Bundle: bundle, address: address, client: client}, nil
}

// Join connects to the shim of another container of the pod without running
// start, as containerd 2.4 does.
func (c *Container) Join(s Spec) (*Container, error) {
	bundle, err := c.bundle(s)
	if err != nil {
		return nil, err
	}
	return c.connect(s, bundle, c.address)
}

// Disconnect ends the connection.
func (c *Container) Disconnect() { c.client.Close() } //nolint:errcheck // nothing is written any more

// Remove runs the shim's program with the action delete.
func (c *Container) Remove() (api.DeleteResponse, error) {
	var exit api.DeleteResponse
	out, err := c.invoke(c.Bundle, c.ID, nil, "delete")
	if err == nil {
		err = wire.Unmarshal(out, &exit)
	}
	return exit, err
}
