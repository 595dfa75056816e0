// SPDX-License-Identifier: Apache-2.0

package autoscaler

import (
	"google.golang.org/protobuf/encoding/protowire"
)

// message is a protobuf message in its wire format. The protocol's messages have only numbers, texts and other messages, and its
// generated code is in a module that would bind muster to the autoscaler's version of Kubernetes.
type message []byte

// texts returns a message whose first fields are texts.
func texts(values ...string) (m message) {
	for i, value := range values {
		m = m.withText(protowire.Number(i+1), value)
	}
	return m
}

func (m message) withNumber(field protowire.Number, n int) message {
	return protowire.AppendVarint(protowire.AppendTag(m, field, protowire.VarintType), uint64(n))
}

func (m message) withText(field protowire.Number, text string) message {
	return m.with(field, message(text))
}

func (m message) with(field protowire.Number, inner message) message {
	return protowire.AppendBytes(protowire.AppendTag(m, field, protowire.BytesType), inner)
}

// values returns the encoded values of a field. It stops at a part that is malformed.
func (m message) values(field protowire.Number, kind protowire.Type) [][]byte {
	var all [][]byte
	for {
		number, has, size := protowire.ConsumeField(m)
		if size < 0 {
			return all
		}
		if number == field && has == kind {
			_, _, tag := protowire.ConsumeTag(m)
			all = append(all, m[tag:size])
		}
		m = m[size:]
	}
}

// messages returns those of a repeated field.
func (m message) messages(field protowire.Number) []message {
	var all []message
	for _, value := range m.values(field, protowire.BytesType) {
		inner, _ := protowire.ConsumeBytes(value)
		all = append(all, inner)
	}
	return all
}

func (m message) text(field protowire.Number) (text string) {
	for _, value := range m.messages(field) {
		text = string(value)
	}
	return text
}

// number returns a field of the type int32.
func (m message) number(field protowire.Number) (n int) {
	for _, value := range m.values(field, protowire.VarintType) {
		wide, _ := protowire.ConsumeVarint(value)
		n = int(int32(wide))
	}
	return n
}
