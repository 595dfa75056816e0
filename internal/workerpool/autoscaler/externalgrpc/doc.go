// SPDX-License-Identifier: Apache-2.0

// Package externalgrpc has the messages of cluster-autoscaler. go generate writes them from messages.proto, with
// protoc and protoc-gen-go in PATH.
package externalgrpc

//go:generate protoc --go_out=. --go_opt=paths=source_relative messages.proto
