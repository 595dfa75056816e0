// SPDX-License-Identifier: Apache-2.0

// Package protocol is the protocol between muster and muster-node, over the stdin and
// stdout of an SSH session.
//
// The two byte streams carry a yamux session, so both sides can open calls at any time. A
// call is one yamux stream: one JSON request, then either one JSON answer, or several JSON
// events, or bytes in chunks with a last message that reports whether they are complete.
// Closing the session ends all calls, and muster-node exits.
package protocol

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/netip"
	"sync/atomic"
	"time"

	"github.com/hashicorp/yamux"

	"github.com/muster-project/muster/internal/health/diagnose"
	"github.com/muster-project/muster/internal/health/diagnose/connectivity"
	"github.com/muster-project/muster/internal/health/diagnose/service"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/plan/history"
)

// Version is increased with every incompatible change. The two programs are shipped
// together, so their versions must be equal.
const Version = 23

// Op names a call.
type Op string

// Calls from muster to muster-node.
const (
	OpHello    Op = "hello"     // Request.Operator -> Hello
	OpFacts    Op = "facts"     // Request.Ports (of the other members of etcd) -> facts.Facts
	OpApply    Op = "apply"     // Request.Steps, and Check or, for a record, Run and Task -> Event…
	OpSnapshot Op = "snapshot"  // -> []string, sorted
	OpLock     Op = "lock"      // Request.Operator -> Event… while it waits; held until the session ends
	OpListen   Op = "listen"    // Request.Ports, Data (a password) -> Listening; open until the call ends
	OpReach    Op = "reach"     // Request.Ports, Data (the password) -> []Reached, in their order
	OpPod      Op = "pod"       // Request.Reserved -> diagnose.Pod; its network is held until OpPodEnd or the session's end
	OpPodReach Op = "pod-reach" // Request.Aims -> diagnose.Reached
	OpTry      Op = "try"       // Request.Attempts -> []connectivity.Result, in their order
	OpMeasure  Op = "measure"   // Request.Loads, Each, Reserved -> []connectivity.Speed, in their order
	OpPodEnd   Op = "pod-end"   // -> Ack; ends what OpTestService, OpReserve and OpServeHost have created, too
	OpGet      Op = "get"       // Request.Name (a path of the Kubernetes API), As -> bytes
	OpWork     Op = "work"      // Request.As -> []diagnose.Finding
	OpExamine  Op = "examine"   // Request.Image (that of sandboxes, or "") -> diagnose.Examination
	OpQuery    Op = "query"     // Request.Argv (a program that changes nothing) -> Output
	OpDone     Op = "done"      // Request.Data (see PackTasks), Check -> []bool, whether each task has nothing to do
	OpAPIUse   Op = "api-use"   // Request.As (for the API server here) -> apiuse.Report
	// Request.Endpoints, Nodes, As, Headless, ForDNS -> connectivity.Service; it exists until OpPodEnd or the session's end
	OpTestService Op = "test-service"
	// Request.Name (of a node), Image, As -> diagnose.Pod; it is in the API until OpPodEnd or the session's end
	OpPodCreate Op = "pod-create"
	// Request.Pod (from OpPodCreate) -> Ack; it is the session's test pod, as after OpPod
	OpPodEnter Op = "pod-enter"
	// Request.Ranges, Count, As -> []connectivity.Reservation; they exist until OpPodEnd or the session's end
	OpReserve Op = "reserve"
	// Request.Endpoints (addresses of the host) -> Ack; has the servers of a test pod until OpPodEnd or the session's end
	OpServeHost Op = "serve-host"
	OpService   Op = "service" // Request.Service -> service.Seen, from the host and from a pod that exists meanwhile
)

// Calls from muster to muster-node about the records of runs.
const (
	OpRunEnd Op = "run-end" // Request.Run, with its outcome; Keep -> Ack
	// Request.Name (the ID of a run; empty is all), Count (bytes that tasks may have) -> []history.Run, newest first
	OpHistory  Op = "history"
	OpUndoable Op = "undoable" // Request.Run.Undoes -> step.Undoable
)

// Calls that both sides make: muster-node sends them to muster, which forwards those about
// CAs to the muster-node of a host that has the CA keys.
const (
	OpSign      Op = "sign"       // Request.Certificate, Data (CSR) -> Data
	OpAuthority Op = "authority"  // Request.Name -> Data
	OpSharedKey Op = "shared-key" // Request.Name -> Data; another control plane's
	// Request.Name -> Data; another control plane's
	OpEncryptionKey Op = "encryption-key"
	OpBlob          Op = "blob" // Request.Name (hex SHA-256), Direct -> Ack, then bytes; or ErrHeld
)

// Request opens a call. The comment of each Op has the fields that it uses.
type Request struct {
	Op          Op
	Operator    string                   `json:",omitempty"`
	Steps       step.List                `json:",omitempty"`
	Check       bool                     `json:",omitempty"`
	Inspect     bool                     `json:",omitempty"` // with Check; see step.Inspect
	Run         *history.Run             `json:",omitempty"`
	Task        *history.Task            `json:",omitempty"`
	NoRestart   bool                     `json:",omitempty"` // with Task; see plan.Recorder
	Keep        bool                     `json:",omitempty"` // the record, although nothing was changed on the host
	Name        string                   `json:",omitempty"`
	Certificate *pki.Request             `json:",omitempty"`
	Data        []byte                   `json:",omitempty"`
	Ports       []Port                   `json:",omitempty"`
	Probes      []Probe                  `json:",omitempty"`
	Argv        []string                 `json:",omitempty"`
	Image       string                   `json:",omitempty"`
	Pod         *diagnose.Pod            `json:",omitempty"`
	Aims        *diagnose.Aims           `json:",omitempty"`
	Service     *service.Aims            `json:",omitempty"`
	Attempts    []connectivity.Attempt   `json:",omitempty"`
	Endpoints   []netip.Addr             `json:",omitempty"` // with the servers of test pods
	Nodes       map[netip.Addr]string    `json:",omitempty"` // of Endpoints
	Headless    bool                     `json:",omitempty"`
	ForDNS      bool                     `json:",omitempty"`
	Loads       []connectivity.Load      `json:",omitempty"`
	Each        time.Duration            `json:",omitempty"` // for each value of a load
	Ranges      []inventory.AddressRange `json:",omitempty"`
	Count       int                      `json:",omitempty"` // of test pods
	Reserved    connectivity.Reservation `json:",omitempty"`
	// Timeout is how long OpPodCreate waits for the pod, and how long OpExamine, OpWork and OpPodReach test. 0 is as long as they need.
	Timeout time.Duration `json:",omitempty"`
	// Peer limits OpPod to the pod's network.
	Peer bool             `json:",omitempty"`
	As   kube.Credentials `json:",omitzero"`

	Trial  *Trial  `json:",omitempty"`
	Direct bool    `json:",omitempty"` // muster sends the blob itself
	Offers []Offer `json:",omitempty"`
	Grant  *Grant  `json:",omitempty"`
	Fetch  *Fetch  `json:",omitempty"`
}

// Port is a port of a host: one to listen on, or one to reach.
type Port struct {
	Network string // tcp or udp
	At      netip.AddrPort
}

// Listening reports that a host listens on the ports of an OpListen.
type Listening struct {
	Taken []Port // the ports that other programs use already
}

// Reached is the result of connecting to one port from another host.
type Reached struct {
	Cause string `json:",omitempty"` // why there was no answer
	// Large is set if the port answers, but packets as large as the interface's MTU are
	// lost.
	Large string `json:",omitempty"`
	// Direct is set if no router is in between.
	Direct bool `json:",omitempty"`
}

// NoAnswer is the Cause if no packet was received, not even a rejection: a firewall may
// drop the packets.
const NoAnswer = "no answer"

// Hello describes a muster-node.
type Hello struct {
	Protocol int
	Version  string
	Root     bool
}

// Data is an answer of bytes.
type Data struct{ Data []byte }

// Output is the result of a program that has run.
type Output struct {
	Stdout []byte
	Stderr string // its end, unless Code is 0
	Code   int
}

// Ack is an answer without data: the call has succeeded.
type Ack struct{}

// envelope contains an answer, or the error that there is instead.
type envelope struct {
	Value json.RawMessage `json:"value,omitempty"`
	Error string          `json:"error,omitempty"`
	More  bool            `json:"more,omitempty"` // another envelope follows
}

// RemoteError is an error that the other side returned for a call.
type RemoteError struct{ Message string }

func (e *RemoteError) Error() string { return e.Message }

// Session is one connection between the two programs.
type Session struct {
	mux         *yamux.Session
	pulse       *pulse
	quiet, lost time.Duration               // see watch
	silent      atomic.Pointer[SilentError] // set if watch has ended the session
	maxRequest  int64                       // of the other side, in bytes
}

// Client starts the muster side of a session. conn.Close must end a pending Read at once: until then,
// each read of a call spins (yamux v0.1.2, Stream.Read and Session.Close).
func Client(conn io.ReadWriteCloser) (*Session, error) {
	// A host sends little in one call. Each call that it opens may use this much memory of
	// the operator's computer for data that was not read yet.
	return start(conn, yamux.Client, 256<<10, maxHostRequest)
}

// Server starts the muster-node side of a session; see Client for conn.
func Server(conn io.ReadWriteCloser) (*Session, error) {
	// The default window of 256 KiB would limit transfers to 2.5 MB/s at a latency of 100 ms.
	return start(conn, yamux.Server, 4<<20, maxMusterRequest)
}

func start(
	conn io.ReadWriteCloser, side func(io.ReadWriteCloser, *yamux.Config) (*yamux.Session, error), window uint32, maxRequest int64,
) (*Session, error) {
	s := &Session{pulse: &pulse{ReadWriteCloser: conn, begun: time.Now()}, quiet: pingAfter, lost: silenceTimeout, maxRequest: maxRequest}
	c := yamux.DefaultConfig()
	c.MaxStreamWindowSize = window
	c.StreamOpenTimeout = 2 * time.Minute
	c.ConnectionWriteTimeout = 2 * time.Minute
	c.EnableKeepAlive = false // would end sessions over slow lines; see watch
	c.LogOutput = io.Discard
	var err error
	s.mux, err = side(s.pulse, c)
	return s, err
}

// Close ends every call.
func (s *Session) Close() error { return s.mux.Close() }

// Done is closed when the session has ended, from either side.
func (s *Session) Done() <-chan struct{} { return s.mux.CloseChan() }

// Call makes one call and decodes its one answer.
func Call[T any](ctx context.Context, s *Session, r Request) (T, error) {
	var answer T
	stream, stop, err := s.open(ctx, r)
	if err != nil {
		return answer, err
	}
	defer stop()
	_, err = receive(ctx, json.NewDecoder(&bounded{Reader: stream, left: maxAnswer, limit: maxAnswer}), &answer)
	return answer, s.why(err)
}

// Stream makes a call that answers with many values.
func Stream[T any](ctx context.Context, s *Session, r Request, each func(T)) error {
	stream, stop, err := s.open(ctx, r)
	if err != nil {
		return err
	}
	defer stop()
	all := &bounded{Reader: stream, left: maxAnswers, limit: maxAnswers}
	one := &bounded{Reader: all, limit: maxAnswer}
	dec := json.NewDecoder(one)
	for {
		var value T
		one.next()
		more, err := receive(ctx, dec, &value)
		if err != nil || !more {
			return s.why(err)
		}
		each(value)
	}
}

func (s *Session) open(ctx context.Context, r Request) (*yamux.Stream, func(), error) {
	stream, err := s.mux.OpenStream()
	if err != nil {
		return nil, nil, s.why(fmt.Errorf("the connection has ended: %w", err))
	}
	release := context.AfterFunc(ctx, func() { hangUp(stream) })
	stop := func() { release(); stream.Close() }
	if err := json.NewEncoder(stream).Encode(r); err != nil {
		stop()
		return nil, nil, brokenOff(ctx, err)
	}
	return stream, stop, nil
}

// why replaces err with the reason for which watch has ended the session, if it has.
func (s *Session) why(err error) error {
	if silent := s.silent.Load(); silent != nil && err != nil {
		return fmt.Errorf("the connection was closed: %w", silent)
	}
	return err
}

// hangUp ends a call, and all reads and writes of its stream. Close alone would notify the
// other side and wait for its answer.
func hangUp(stream *yamux.Stream) {
	_ = stream.SetDeadline(time.Unix(1, 0))
	_ = stream.Close()
}

func receive(ctx context.Context, dec *json.Decoder, into any) (more bool, err error) {
	var e envelope
	if err := dec.Decode(&e); err != nil {
		return false, brokenOff(ctx, err)
	}
	if e.Error != "" && ctx.Err() != nil {
		return false, context.Cause(ctx) // the other side reports only that the call has ended
	}
	if e.Error != "" {
		return false, &RemoteError{e.Error}
	}
	if len(e.Value) == 0 {
		return e.More, nil
	}
	err = json.Unmarshal(e.Value, into)
	return e.More, err
}

// brokenOff returns the reason why a call was interrupted: the caller's context, or an
// error of the connection. An answer never ends with the stream, so io.EOF is
// unexpected.
func brokenOff(ctx context.Context, err error) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	var long *TooLongError
	if errors.As(err, &long) {
		return fmt.Errorf("the answer is %w", long)
	}
	if errors.Is(err, io.EOF) {
		err = io.ErrUnexpectedEOF
	}
	return fmt.Errorf("the connection broke off: %w", err)
}
