// SPDX-License-Identifier: Apache-2.0

package api

import "github.com/muster-project/muster/internal/daemon/shim/wire"

// BootstrapParams is what containerd 2.3 and later write to the standard input of
// `start`.
type BootstrapParams struct {
	InstanceID   string
	Namespace    string
	LogLevel     int32 // 0 is info, lower values log more
	TTRPCAddress string
	GRPCAddress  string
	Extensions   []Extension // the runtime's options are one
	SocketDir    string
}

// Fields is the message's table.
func (m *BootstrapParams) Fields() []any {
	return []any{
		&m.InstanceID, &m.Namespace, &m.LogLevel, nil, &m.TTRPCAddress, &m.GRPCAddress, nil, wire.List(&m.Extensions),
		&m.SocketDir,
	}
}

// Extension holds a message of any type.
type Extension struct{ Value Any }

// Fields is the message's table.
func (m *Extension) Fields() []any { return []any{&m.Value} }

// BootstrapResult is the answer to `start`.
type BootstrapResult struct {
	Version    int32  // 3: task API v3, and one shim for a pod
	Address    string // unix:///path
	Protocol   string // ttrpc
	Extensions []Extension
}

// Fields is the message's table.
func (m *BootstrapResult) Fields() []any {
	return []any{&m.Version, &m.Address, &m.Protocol, nil, nil, wire.List(&m.Extensions)}
}

// RuntimeInfo is the answer to `-info`.
type RuntimeInfo struct {
	Name     string
	Version  RuntimeVersion
	Options  Any
	Features Any // JSON of the runtime specification's Features
}

// Fields is the message's table.
func (m *RuntimeInfo) Fields() []any {
	return []any{&m.Name, &m.Version, &m.Options, &m.Features}
}

// RuntimeVersion names a build.
type RuntimeVersion struct{ Version, Revision string }

// Fields is the message's table.
func (m *RuntimeVersion) Fields() []any {
	return []any{&m.Version, &m.Revision}
}
