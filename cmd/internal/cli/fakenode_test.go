// SPDX-License-Identifier: Apache-2.0

package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/netip"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/muster-project/muster/backup"
	"github.com/muster-project/muster/internal/agent/facts"
	"github.com/muster-project/muster/internal/agent/protocol"
	"github.com/muster-project/muster/internal/goprogram/vulnerability"
	"github.com/muster-project/muster/internal/goprogram/vulnerability/vulnerabilitytest"
	"github.com/muster-project/muster/internal/health/diagnose"
	"github.com/muster-project/muster/internal/health/diagnose/connectivity"
	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/hoststep"
	"github.com/muster-project/muster/internal/testutil/sshtest"
	"github.com/muster-project/muster/plan/history"
	"github.com/muster-project/muster/templates"
)

// fakeNode is a muster-node that remembers which steps were done and does
// none. It has a CA, so that it can sign.
type fakeNode struct {
	nodeSum   string
	fleet     []string // all hosts that a script has, each with a node
	caCert    []byte
	caKey     []byte
	mu        sync.Mutex
	facts     facts.Facts
	done      map[string]bool
	breaks    string        // the text of the step that fails
	hangs     string        // the text of the step that takes for ever
	hung      chan struct{} // closed when it has come to that step
	released  chan struct{} // not nil: closed when that step, which heeds nothing, may end
	blocked   []int         // ports of others that it cannot reach
	wasLocked bool
	unlisted  string // a node of the cluster that no inventory has
	secretive bool   // says no facts
	units     string // the state of all units; empty: active
	copy      savedCopy
	peers     map[string]*fakeNode // all hosts of the script
	saved     savedBackups
	api       net.Listener // of its API server; nil: it does not answer
	programs  string       // what `muster-node programs` prints; empty: it has no such command
	images    string       // address of its registry; empty: it has none
	// objects are those of the API, by the end of the path of their list, as JSON.
	objects  map[string]json.RawMessage
	runs     []history.Run
	command  string // of the last run
	gets     int    // requests to its API server
	undoable step.Undoable
	files    map[string]string // that cat prints, by path
	cluster  string            // that the host belongs to once it is installed; empty: demo
}

// fitHost passes every check.
func fitHost(address string) facts.Facts {
	return facts.Facts{
		Arch: "amd64", CPUs: 2, MemoryMiB: 4096, Systemd: true, CgroupV2: true, Cgroups: []string{"cpu", "memory", "pids"},
		Disks:     map[string]facts.Disk{"/opt": {FreeMiB: 10000}, "/var/lib": {FreeMiB: 10000}},
		Addresses: []string{address}, IPVS: true, CPUMHz: true, Resolver: "/etc/resolv.conf",
		Features: map[string]bool{"overlay": true, "bridge-nf": true, "seccomp": true, "conntrack": true},
	}
}

// exec is the machine's shell.
func (n *fakeNode) exec(c sshtest.Call) int {
	switch {
	case strings.Contains(c.Line, " muster-sum "):
		fmt.Fprintln(c.Stdout, n.nodeSum) // without " started", so muster starts it
		return 0
	case strings.HasSuffix(c.Line, "/muster-node serve"):
		session, err := protocol.Server(stdio{c.Stdin, c.Stdout})
		if err != nil {
			return 1
		}
		session.Serve(context.Background(), n)
		return 0
	case strings.HasSuffix(c.Line, "/muster-node programs"):
		n.mu.Lock()
		defer n.mu.Unlock()
		if n.programs == "" {
			fmt.Fprintln(c.Stderr, "usage: muster-node COMMAND")
			return 1
		}
		fmt.Fprintln(c.Stdout, n.programs)
		return 0
	case strings.Contains(c.Line, "/muster-node netns "):
		_, rest, _ := strings.Cut(c.Line, " netns ")
		fmt.Fprintln(c.Stdout, "in the network of "+rest)
		if strings.HasSuffix(rest, " false") {
			fmt.Fprintln(c.Stderr, "it is false")
			return 3
		}
		return 0
	case strings.HasPrefix(c.Line, "sh -c '{ "): // a file for `muster support`
		fmt.Fprintf(c.Stdout, "a line\nrequest with token=%s refused\n", "Zq7xW2mK9pL4vN8s")
		return 0
	case strings.HasSuffix(c.Line, "/muster-node connect 10.96.0.11:443"):
		return n.connect(c)
	case strings.HasPrefix(c.Line, execPrefix):
		return n.run(c)
	case strings.HasPrefix(c.Line, "systemd-run ") && strings.Contains(c.Line, "--unit=muster-sandbox-test-"):
		return 0
	case strings.HasPrefix(c.Line, "systemctl is-active "):
		n.mu.Lock()
		defer n.mu.Unlock()
		for range strings.Fields(c.Line)[2:] {
			fmt.Fprintln(c.Stdout, cmp.Or(n.units, "active"))
		}
		return 0
	case strings.HasPrefix(c.Line, "/opt/muster/bin/muster-etcd standby "), strings.HasSuffix(c.Line, "/muster-etcd share"), strings.Contains(c.Line, "muster-standby"),
		strings.HasPrefix(c.Line, "sh -c "), strings.HasPrefix(c.Line, "test -e "):
		return n.standby(c)
	case strings.HasPrefix(c.Line, "/opt/muster/bin/muster-etcd snapshots "), strings.HasPrefix(c.Line, "systemctl start muster-backup.service"),
		strings.HasPrefix(c.Line, "cat /var/lib/muster-backup/demo-"):
		return n.backups(c)
	case strings.HasPrefix(c.Line, "cat "), strings.HasPrefix(c.Line, "systemctl start "+templates.ReplicaService):
		return n.replicas(c)
	case strings.HasPrefix(c.Line, "/opt/muster/bin/muster-etcd "):
		return n.etcd(c)
	case strings.HasPrefix(c.Line, "/opt/muster/bin/kubectl ") && strings.Contains(c.Line, "/pods?"):
		fmt.Fprint(c.Stdout, `{"items": []}`)
		return 0
	case strings.HasPrefix(c.Line, "/opt/muster/bin/kubectl "):
		n.mu.Lock()
		defer n.mu.Unlock()
		const node = `{"metadata": {"name": "%s"}, "status": {"nodeInfo": {"kubeletVersion": "v1.36.3"}, "conditions": [{"type": "Ready", "status": "True"}]}}`
		var items []string
		for _, name := range append(slices.Clone(n.fleet), n.unlisted) {
			if name != "" {
				items = append(items, fmt.Sprintf(node, name))
			}
		}
		fmt.Fprintf(c.Stdout, `{"items": [%s]}`, strings.Join(items, ", "))
		return 0
	}
	return 127
}

// execPrefix is how commands of `muster fleet exec` begin.
const execPrefix = `/bin/sh -c 'exec "$@" 2>&1' sh `

// run runs a command of `muster fleet exec`.
func (n *fakeNode) run(c sshtest.Call) int {
	input, err := io.ReadAll(c.Stdin)
	if err != nil {
		return 1
	}
	command := strings.TrimPrefix(c.Line, execPrefix)
	fmt.Fprintf(c.Stdout, "%s\nreads %q", command, input)
	if command == "false" {
		return 3
	}
	return 0
}

// etcd is muster-etcd with one member, cp-1, once that was started.
func (n *fakeNode) etcd(c sshtest.Call) int {
	n.mu.Lock()
	defer n.mu.Unlock()
	switch {
	case !n.done["unit etcd.service"]:
		return 127
	case strings.Contains(c.Line, " members "):
		fmt.Fprint(c.Stdout, `{"members": [{"id": "1", "name": "cp-1", "healthy": true, "leader": true, "version": "3.6.5", "dbSize": 25000000, "dbSizeInUse": 9000000}]}`)
	case strings.Contains(c.Line, " what-if remove cp-1 "):
		fmt.Fprint(c.Stdout, `{"member": "cp-1", "reason": "cp-1 is the only voting member: add another one first"}`)
		return 4
	case strings.Contains(c.Line, " what-if recover "):
		fmt.Fprint(c.Stdout, `{"member": "cp-1", "alone": true, "former": "/var/lib/etcd/member.quorum-lost-1"}`)
	case strings.Contains(c.Line, " defrag "):
		fmt.Fprint(c.Stdout, `{"done": ["defragmented cp-1"]}`)
	default:
		fmt.Fprintln(c.Stderr, "muster-etcd: no such member")
		return 1
	}
	return 0
}

type stdio struct {
	io.Reader
	io.Writer
}

func (stdio) Close() error { return nil }

// Handle answers as a muster-node does.
func (n *fakeNode) Handle(ctx context.Context, r protocol.Request, w *protocol.Writer) error {
	n.mu.Lock()
	defer n.mu.Unlock()
	switch r.Op {
	case protocol.OpHello:
		return w.Value(protocol.Hello{Protocol: protocol.Version, Version: "test", Root: true})
	case protocol.OpLock:
		n.wasLocked = true
		return w.Value(protocol.Ack{})
	case protocol.OpFacts:
		if n.secretive {
			return errors.New("read-only file system")
		}
		f := n.facts
		if n.done["file "+facts.ClusterFile] {
			f.Cluster = cmp.Or(n.cluster, "demo")
		}
		f.Time, f.DropsPods, f.Encapsulates = time.Now(), false, n.done["file "+facts.EncapsulationFile]
		return w.Value(f)
	case protocol.OpListen:
		return n.listen(ctx, r, w)
	case protocol.OpCapture, protocol.OpProbe:
		return n.probe(ctx, r, w)
	case protocol.OpReach:
		return w.Value(n.reach(r.Ports))
	case protocol.OpApply:
		return n.apply(ctx, r, w)
	case protocol.OpHistory:
		return w.Value(slices.DeleteFunc(slices.Clone(n.runs), func(run history.Run) bool { return r.Name != "" && run.ID != r.Name }))
	case protocol.OpUndoable:
		return w.Value(n.undoable)
	case protocol.OpPod:
		return w.Value(diagnose.Pod{Addresses: []netip.Addr{netip.MustParseAddr("10.244.0.7")}})
	case protocol.OpPodReach:
		return w.Value(n.podReaches(*r.Aims))
	case protocol.OpTry:
		return w.Value(n.try(r.Attempts))
	case protocol.OpTestService:
		return w.Value(connectivity.Service{Addresses: []netip.Addr{netip.MustParseAddr("10.96.0.77")}, NodePort: 30123, DiscardNodePort: 30124})
	case protocol.OpWork:
		return w.Value([]diagnose.Finding{})
	case protocol.OpExamine:
		return w.Value(diagnose.Examination{})
	case protocol.OpServeHost, protocol.OpTrial:
		return w.Value(protocol.Ack{})
	case protocol.OpMeasure:
		return w.Value(n.measure(r.Loads))
	case protocol.OpPodEnd, protocol.OpRunEnd:
		return w.Value(protocol.Ack{})
	case protocol.OpGet:
		n.gets++
		if n.objects == nil {
			return errors.New("the API server does not answer")
		}
		list, _, _ := strings.Cut(r.Name, "?")
		return w.Bytes(strings.NewReader(`{"items": ` + cmp.Or(string(n.objects[path.Base(list)]), "[]") + `}`))
	case protocol.OpAuthority:
		return w.Value(protocol.Data{Data: n.caCert})
	case protocol.OpSign:
		cert, err := pki.Sign(n.caCert, n.caKey, r.Data, *r.Certificate, time.Now())
		return errors.Join(err, w.Value(protocol.Data{Data: cert}))
	}
	return fmt.Errorf("no such call %q", r.Op)
}

func (n *fakeNode) listen(ctx context.Context, _ protocol.Request, w *protocol.Writer) error {
	n.mu.Unlock()
	defer n.mu.Lock()
	err := w.Event(protocol.Listening{})
	<-ctx.Done()
	return err
}

// reach reaches every port but those that are blocked.
func (n *fakeNode) reach(ports []protocol.Port) []protocol.Reached {
	answers := make([]protocol.Reached, len(ports))
	for i, p := range ports {
		if slices.Contains(n.blocked, int(p.At.Port())) {
			answers[i].Cause = protocol.NoAnswer
		}
	}
	return answers
}

// try reaches every address but those with a blocked port.
func (n *fakeNode) try(attempts []connectivity.Attempt) []connectivity.Result {
	results := make([]connectivity.Result, len(attempts))
	for i, a := range attempts {
		switch {
		case slices.Contains(n.blocked, int(a.To.Port())):
			results[i].Cause = protocol.NoAnswer
		case a.Way == connectivity.Size:
			results[i].MTU, results[i].Full = 1450, 1450
		}
	}
	return results
}

// measure returns the same speed for every load but those of a blocked port.
func (n *fakeNode) measure(loads []connectivity.Load) []connectivity.Speed {
	speeds := make([]connectivity.Speed, len(loads))
	for i, l := range loads {
		speeds[i] = connectivity.Speed{MTU: 1450, BitsPerSecond: 9.4e9, Latency: 85e-6, Latency99: 210e-6, RequestsPerSecond: 12000}
		if slices.Contains(n.blocked, int(l.Echo.Port())) {
			speeds[i] = connectivity.Speed{Problem: "send a request to " + l.Echo.String() + ": " + protocol.NoAnswer}
		}
	}
	return speeds
}

func (n *fakeNode) apply(ctx context.Context, r protocol.Request, w *protocol.Writer) error {
	if !r.Check && !n.wasLocked {
		return errors.New("changed without a lock")
	}
	if r.Run != nil {
		n.command = r.Run.Command + ": " + r.Run.Goal
	}
	for i, s := range r.Steps {
		if _, waits := s.(step.Condition); waits && r.Check {
			continue
		}
		if s.String() == n.hangs && !r.Check {
			return n.hang(ctx, i, s, w)
		}
		if _, speaks := s.(hoststep.Command); speaks && !r.Check {
			if err := w.Event(step.Event{Index: i, Text: s.String(), State: step.Waiting, Cause: s.String() + "\n"}); err != nil {
				return err
			}
		}
		e := step.Event{Index: i, Text: s.String(), State: step.Changed}
		_, undoes := s.(step.Undo)
		switch {
		case s == step.Step(step.RemoveMuster{}):
			n.done = map[string]bool{}
		case undoes && s.String() != n.breaks:
		case n.done[s.String()]:
			e.State = step.Unchanged
		case r.Check:
			e.State = step.WouldChange
		case s.String() == n.breaks:
			e.State, e.Cause, e.Evidence = step.Failed, "it does not work", []string{"etcd.service: enabled=true active=false sub=failed"}
		default:
			n.done[s.String()] = true
			if f, is := s.(step.File); is && f.Path == templates.BackupConfigPath {
				n.saved.config = f.Data
			} else if is && path.Dir(f.Path) == backup.TokenDir {
				n.saved.tokens = append(n.saved.tokens, f)
			}
		}
		if err := w.Event(e); err != nil {
			return err
		}
		if e.State == step.Failed {
			return errors.New("a step failed")
		}
	}
	return nil
}

// hang is a step that does not end. Of a condition it reports an answer.
func (n *fakeNode) hang(ctx context.Context, i int, s step.Step, w *protocol.Writer) error {
	if _, waits := s.(step.Condition); waits {
		err := w.Event(step.Event{Index: i, Text: s.String(), State: step.Waiting, Cause: "503 \x1b[2J: etcd is not ready"})
		if err != nil {
			return err
		}
	}
	close(n.hung)
	released := n.released
	n.mu.Unlock()
	defer n.mu.Lock()
	if released != nil {
		<-released
	}
	<-ctx.Done()
	return ctx.Err()
}

// release ends a step that heeds nothing.
func (n *fakeNode) release() {
	n.mu.Lock()
	defer n.mu.Unlock()
	if n.released != nil {
		close(n.released)
		n.released = nil
	}
}

// fleet HOST... starts a machine with a muster-node for each host of the
// script's inventory, makes the bundle b and writes id and known. Ports are in
// PORT_CP1 for cp-1 and so on.
func (w world) fleet(ts *testscript.TestScript, _ bool, hosts []string) {
	key := sshtest.NewKey(w.t, ts.MkAbs("id"), "")
	nodeSum := wholeBundle(w.t, ts.MkAbs("b"))
	caCert, caKey, err := pki.NewCA(pki.Kubernetes.CommonName(), time.Now(), pki.CAValidity)
	ts.Check(err)
	known := ""
	nodes := ts.Value(fleetKey{}).(map[string]*fakeNode)
	for i, name := range hosts {
		n := &fakeNode{nodeSum: nodeSum, fleet: hosts, caCert: caCert, caKey: caKey, done: map[string]bool{}, facts: fitHost("192.0.2." + strconv.Itoa(i+1))}
		config := sshtest.Config{Exec: n.exec, Dial: func(address string) (net.Conn, error) { return dialAPI(nodes, address) }}
		config.Authorized = append(config.Authorized, key.Public)
		server := sshtest.Start(w.t, config)
		w.t.Cleanup(n.release) // before the machine ends, which waits for it
		known += sshtest.KnownHosts(server)
		ts.Setenv("PORT_"+strings.ToUpper(strings.ReplaceAll(name, "-", "")), strconv.Itoa(server.Port()))
		n.peers = nodes
		nodes[name] = n
	}
	ts.Check(os.WriteFile(ts.MkAbs("known"), []byte(known), 0o600))
	ts.Setenv("MUSTER_BUNDLE", ts.MkAbs("b"))
	ts.Setenv(vulnerability.DatabaseVariable, vulnerabilitytest.Database(w.t))
}

// fleetKey is the key of a script's fake nodes among its values.
type fleetKey struct{}

// node HOST breaks STEP has a step fail, `node HOST hangs STEP` has it end only
// with the command, `node HOST sticks STEP` not even then. `node HOST mends` takes
// that back, `node HOST forgets STEP` undoes a step, `node HOST cluster NAME` has it belong to another cluster than demo, `node HOST facts JSON` changes facts, `node HOST runs JSON` and `node HOST undoable JSON` set its records, `node HOST secretive` has it say none, `node HOST units STATE` has all its units be in that state, `node HOST programs JSON` has it list these programs, `node HOST nodes JSON` has the API list nodes of these names, `node HOST objects JSON` has it list these objects, `node HOST unlisted NAME` has
// the cluster report a node of that name, `node HOST blocked [PORT]` keeps it from
// reaching ports of others, `node HOST registry` starts the registry of the cluster, and `node HOST serves` starts an API server that other hosts can
// connect to.
func fakeNodeCmd(ts *testscript.TestScript, _ bool, args []string) {
	n := ts.Value(fleetKey{}).(map[string]*fakeNode)[args[0]]
	if args[1] == "mends" {
		n.release()
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	switch args[1] {
	case "breaks":
		n.breaks = args[2]
	case "hangs":
		n.hangs, n.hung = args[2], make(chan struct{})
	case "sticks":
		n.hangs, n.hung, n.released = args[2], make(chan struct{}), make(chan struct{})
	case "backup-config": // prints it
		fmt.Fprint(ts.Stdout(), n.saved.config)
	case "reaches": // its balancer relays to an API server, or to none
		n.reaches(args[2:])
	case "forgets":
		delete(n.done, args[2])
	case "mends":
		n.breaks, n.hangs = "", ""
	case "nodes":
		n.fleet = nil
		ts.Check(json.Unmarshal([]byte(args[2]), &n.fleet))
	case "cluster":
		n.cluster = args[2]
	case "unlisted":
		n.unlisted = args[2]
	case "programs":
		n.programs = args[2]
	case "objects":
		ts.Check(json.Unmarshal([]byte(args[2]), &n.objects))
	case "runs":
		ts.Check(json.Unmarshal([]byte(args[2]), &n.runs))
	case "undoable":
		n.undoable = step.Undoable{}
		ts.Check(json.Unmarshal([]byte(args[2]), &n.undoable))
	case "command": // prints that of the last run
		fmt.Fprint(ts.Stdout(), n.command)
	case "gets": // prints their number since the last time
		fmt.Fprintln(ts.Stdout(), n.gets)
		n.gets = 0
	case "secretive":
		n.secretive = true
	case "units":
		n.units = args[2]
	case "registry":
		n.images = serveImages(ts, n)
	case "serves":
		n.api = serveAPI(ts, n)
	case "blocked":
		ts.Check(json.Unmarshal([]byte(args[2]), &n.blocked))
	case "facts":
		ts.Check(json.Unmarshal([]byte(args[2]), &n.facts))
	default:
		ts.Fatalf("a node has no %s", args[1])
	}
}
