// SPDX-License-Identifier: Apache-2.0

package protocol

import (
	"os"
	"time"

	"github.com/muster-project/muster/internal/daemon/shim/wire"
)

// Call is a request from containerd.
type Call struct {
	ID      uint64
	Request []byte // an api.Request
	Again   bool   // an earlier worker received it and may have begun
}

// Fields is the message's table.
func (m *Call) Fields() []any { return []any{&m.ID, &m.Request, &m.Again} }

// Hangup reports calls whose clients have disconnected.
type Hangup struct{ Calls []uint64 }

// Fields is the message's table.
func (m *Hangup) Fields() []any { return []any{&m.Calls} }

// Exit reports that a process ended: one of a container, or one that was left
// behind by such a process. The result of a Command is not reported this way.
type Exit struct {
	// Number increases with each process that ends. It distinguishes processes
	// that had the same ID.
	Number uint64    `json:"Number"`
	PID    uint32    `json:"PID"`
	Status uint32    `json:"Status"` // exit code, or 128 + signal
	At     time.Time `json:"At"`
}

// Fields is the message's table.
func (m *Exit) Fields() []any { return []any{&m.Number, &m.PID, &m.Status, &m.At} }

// Command is a program that the supervisor runs for a call.
type Command struct {
	// Call and Step identify the run: a second command with the same values
	// returns the result of the first run. Call 0 is for commands without a call,
	// whose results are not kept.
	Call uint64
	Step string
	Args []string // the first is the path of the program
	Dir  string
	Env  []string
	// Console is the path of a socket on which the program will send the
	// controlling side of a terminal. The socket is created before the program
	// starts, and the terminal is held as Terminal.
	Console  string
	Terminal string
	// Ready passes a pipe to the program as its last file, and waits until the
	// program writes a byte to it or closes it, not until the program ends. An
	// Exit reports the end.
	Ready bool
	// Timeout is the time in nanoseconds after which the program is killed. Every
	// command has one.
	Timeout int64
	// Hold names the files after the program's standard files; they are held from
	// the moment the program starts.
	Hold []string
	// Files are standard input, output and error, then Extra files for the
	// program, then the files to hold. Run closes all but the last.
	Files []*os.File
	Extra uint32
	// Open lists files to open and hold before the program starts. A fifo that
	// containerd reads must have a writer from then to the end of the output; a
	// worker that opened it itself could end before that.
	Open []Opening
}

// Fields is the message's table.
func (m *Command) Fields() []any {
	return []any{
		&m.Call, &m.Step, &m.Args, &m.Dir, &m.Env, &m.Console, &m.Terminal, &m.Ready, &m.Timeout, &m.Hold, &m.Extra,
		wire.List(&m.Open),
	}
}

// Opening is a file to open.
type Opening struct {
	Name  string // name under which it is held
	Path  string
	Flags uint32 // of open(2)
}

// Fields is the message's table.
func (m *Opening) Fields() []any { return []any{&m.Name, &m.Path, &m.Flags} }

// Result is the result of a program.
type Result struct {
	Call  uint64 `json:"Call"`
	Step  string `json:"Step"`
	Error string `json:"Error"` // why it could not be started
	PID   uint32 `json:"PID"`
	// Status is the exit code, or 128 + signal. With Command.Ready it is the
	// number of bytes read from the pipe.
	Status uint32 `json:"Status"`
	// After is the number of the last Exit before the program started: the
	// processes that it started have higher numbers.
	After uint64 `json:"After"`
	// Again reports whether an earlier run is returned. The files of this command
	// are not used.
	Again bool `json:"Again"`
	// Held names Files: those of Command.Open, the terminal received on the
	// console socket and, if Again is set, those of Command.Hold.
	Held  []string   `json:"Held"`
	Files []*os.File `json:"Files"`
}

// Fields is the message's table.
func (m *Result) Fields() []any {
	return []any{&m.Call, &m.Step, &m.Error, &m.PID, &m.Status, &m.After, &m.Again, &m.Held}
}

// Signal is a signal to send once for a call.
type Signal struct {
	Call   uint64
	PID    uint32
	Signal uint32
}

// Fields is the message's table.
func (m *Signal) Fields() []any { return []any{&m.Call, &m.PID, &m.Signal} }

// ExecFifo opens runc's exec.fifo for a call, once. That starts the container's
// program: runc's init waits there until the fifo has a reader.
type ExecFifo struct {
	Call uint64
	PID  uint32
	Path string // of the fifo, which is removed
}

// Fields is the message's table.
func (m *ExecFifo) Fields() []any { return []any{&m.Call, &m.PID, &m.Path} }

// Done is the result of a Signal or an ExecFifo: 0 or an error number.
type Done struct {
	Call  uint64
	PID   uint32
	Errno uint32
}

// Fields is the message's table.
func (m *Done) Fields() []any { return []any{&m.Call, &m.PID, &m.Errno} }

// Commit is an atomic change.
type Commit struct {
	Records []Record
	Events  []Event
	Answers []Answer
	Exits   []uint64 // numbers of exits that were handled
	Release []string // names of files to close; one that ends in / stands for all below it
	Hold    []string // names of Files
	Files   []*os.File
}

// Fields is the message's table.
func (m *Commit) Fields() []any {
	return []any{
		wire.List(&m.Records), wire.List(&m.Events), wire.List(&m.Answers), &m.Exits, &m.Release, &m.Hold,
	}
}

// Record is the state of a container for the next worker.
type Record struct {
	Name string
	Data []byte // empty if the container was removed
}

// Fields is the message's table.
func (m *Record) Fields() []any { return []any{&m.Name, &m.Data} }

// Event is an event for containerd's subscribers.
type Event struct{ Request []byte } // an api.ForwardRequest

// Fields is the message's table.
func (m *Event) Fields() []any { return []any{&m.Request} }

// Answer is the response to a call.
type Answer struct {
	Call     uint64
	Response []byte // an api.Response
}

// Fields is the message's table.
func (m *Answer) Fields() []any { return []any{&m.Call, &m.Response} }

// Decode decodes a message and passes it to a function.
func Decode[T any, P interface {
	*T
	wire.Message
}](data []byte, to func(T)) error {
	var m T
	if err := wire.Unmarshal(data, P(&m)); err != nil {
		return err
	}
	to(m)
	return nil
}
