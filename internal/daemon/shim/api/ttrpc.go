// SPDX-License-Identifier: Apache-2.0

package api

import "github.com/muster-project/muster/internal/daemon/shim/wire"

// Any is google.protobuf.Any.
type Any struct {
	TypeURL string
	Value   []byte
}

// Fields is the message's table.
func (m *Any) Fields() []any { return []any{&m.TypeURL, &m.Value} }

// Empty is google.protobuf.Empty.
type Empty struct{}

// Fields is the message's table.
func (m *Empty) Fields() []any { return nil }

// Request is ttrpc.Request: one call.
type Request struct {
	Service  string // "containerd.task.v3.Task"
	Method   string
	Payload  []byte
	Timeout  int64 // nanoseconds; 0 for none
	Metadata []KeyValue
}

// Fields is the message's table.
func (m *Request) Fields() []any {
	return []any{&m.Service, &m.Method, &m.Payload, &m.Timeout, wire.List(&m.Metadata)}
}

// namespaceKey is the metadata with containerd's namespace (pkg/namespaces,
// TTRPCHeader).
const namespaceKey = "containerd-namespace-ttrpc"

// Namespace returns the containerd namespace of the call.
func (m *Request) Namespace() string {
	for _, kv := range m.Metadata {
		if kv.Key == namespaceKey {
			return kv.Value
		}
	}
	return ""
}

// SetNamespace sets the containerd namespace of the call.
func (m *Request) SetNamespace(ns string) {
	m.Metadata = append(m.Metadata, KeyValue{namespaceKey, ns})
}

// KeyValue is ttrpc.KeyValue.
type KeyValue struct{ Key, Value string }

// Fields is the message's table.
func (m *KeyValue) Fields() []any { return []any{&m.Key, &m.Value} }

// Response is ttrpc.Response.
type Response struct {
	Status  Status
	Payload []byte
}

// Fields is the message's table.
func (m *Response) Fields() []any { return []any{&m.Status, &m.Payload} }

// Status is google.rpc.Status. It is the error of a call.
type Status struct {
	Code    Code
	Message string
}

// Fields is the message's table.
func (m *Status) Fields() []any { return []any{(*int32)(&m.Code), &m.Message} }

// Code is the kind of an error, with gRPC's numbers.
type Code int32

// The codes that containerd handles.
const (
	OK                 Code = 0
	Unknown            Code = 2
	InvalidArgument    Code = 3
	NotFound           Code = 5
	AlreadyExists      Code = 6
	FailedPrecondition Code = 9
	Unimplemented      Code = 12
	Internal           Code = 13
)

// Error returns an error that keeps its code on the way to containerd.
func (c Code) Error(message string) error { return &Status{c, message} }

// Error returns the message.
func (m *Status) Error() string { return m.Message }
