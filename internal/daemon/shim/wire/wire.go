// SPDX-License-Identifier: Apache-2.0

// Package wire encodes and decodes protobuf messages from one table per message.
//
// There may be a shim process for each pod, and the usual protobuf runtime with
// its registry of types uses about a megabyte of memory in each. A shim has some
// forty small messages.
package wire

import (
	"errors"
	"fmt"
	"time"

	"google.golang.org/protobuf/encoding/protowire"
)

// Message is a struct that lists its fields.
type Message interface {
	// Fields returns pointers to the fields, so that one table serves both
	// directions: field number n is the nth, and nil is an unused number.
	//
	// Each is a *string, *[]byte, *[]string, *bool, *int32, *uint32, *int64,
	// *uint64, *[]uint64, *time.Time (google.protobuf.Timestamp), a Message, or
	// the result of List.
	Fields() []any
}

// Marshal encodes a message. As in protobuf, fields with their zero value are
// omitted. That also applies to nested messages, but not to times.
func Marshal(m Message) []byte { return appendMessage(nil, m) }

func appendMessage(b []byte, m Message) []byte {
	for i, f := range m.Fields() {
		if f != nil {
			b = appendField(b, protowire.Number(i+1), f)
		}
	}
	return b
}

func appendField(b []byte, number protowire.Number, value any) []byte {
	if n, ok := varint(value); ok {
		if n == 0 {
			return b
		}
		return protowire.AppendVarint(protowire.AppendTag(b, number, protowire.VarintType), n)
	}
	switch v := value.(type) {
	case *string:
		return appendBytes(b, number, []byte(*v), false)
	case *[]byte:
		return appendBytes(b, number, *v, false)
	case *[]string:
		for _, s := range *v {
			b = appendBytes(b, number, []byte(s), true)
		}
		return b
	case *[]uint64:
		var packed []byte
		for _, n := range *v {
			packed = protowire.AppendVarint(packed, n)
		}
		return appendBytes(b, number, packed, false)
	case *time.Time:
		// The zero time is encoded too, as the year 1. If it were omitted,
		// containerd would decode it as the start of 1970 (AsTime of Timestamp).
		return appendBytes(b, number, Marshal(&timestamp{v.Unix(), int32(v.Nanosecond())}), true)
	case Message:
		return appendBytes(b, number, Marshal(v), false)
	case list:
		for m := range v.all {
			b = appendBytes(b, number, Marshal(m), true)
		}
		return b
	}
	panic(fmt.Sprintf("wire: field %d is a %T", number, value))
}

// varint returns the value of types that are encoded as one number.
func varint(value any) (uint64, bool) {
	switch v := value.(type) {
	case *bool:
		return protowire.EncodeBool(*v), true
	case *int32:
		return uint64(int64(*v)), true
	case *uint32:
		return uint64(*v), true
	case *int64:
		return uint64(*v), true
	case *uint64:
		return *v, true
	}
	return 0, false
}

func appendBytes(b []byte, n protowire.Number, v []byte, evenEmpty bool) []byte {
	if len(v) == 0 && !evenEmpty {
		return b
	}
	return protowire.AppendBytes(protowire.AppendTag(b, n, protowire.BytesType), v)
}

// timestamp is google.protobuf.Timestamp.
type timestamp struct {
	seconds int64
	nanos   int32
}

func (t *timestamp) Fields() []any { return []any{&t.seconds, &t.nanos} }

// list is a repeated field of messages.
type list interface {
	all(yield func(Message) bool)
	add() Message
}

type listOf[T any, P interface {
	*T
	Message
}] struct{ items *[]T }

// List returns the value of a repeated field of messages.
func List[T any, P interface {
	*T
	Message
}](items *[]T) any {
	return listOf[T, P]{items}
}

func (l listOf[T, P]) all(yield func(Message) bool) {
	for i := range *l.items {
		if !yield(P(&(*l.items)[i])) {
			return
		}
	}
}

func (l listOf[T, P]) add() Message {
	var zero T
	*l.items = append(*l.items, zero)
	return P(&(*l.items)[len(*l.items)-1])
}

// ErrType reports a field whose encoded type differs from that in the message.
var ErrType = errors.New("a field of another type")

// Unmarshal decodes b into m, and ignores fields that m does not list. m keeps no
// reference to b.
func Unmarshal(b []byte, m Message) error {
	fields := m.Fields()
	for len(b) > 0 {
		number, kind, n := protowire.ConsumeTag(b)
		if n < 0 {
			return fmt.Errorf("decode %T: %w", m, protowire.ParseError(n))
		}
		b = b[n:]
		n = protowire.ConsumeFieldValue(number, kind, b)
		if n < 0 {
			return fmt.Errorf("decode field %d of %T: %w", number, m, protowire.ParseError(n))
		}
		if int(number) <= len(fields) && fields[number-1] != nil {
			if err := setField(fields[number-1], kind, b[:n]); err != nil {
				return fmt.Errorf("decode field %d of %T: %w", number, m, err)
			}
		}
		b = b[n:]
	}
	return nil
}

// setField sets value from b, which contains exactly one value of the kind.
func setField(value any, kind protowire.Type, b []byte) error {
	switch kind {
	case protowire.VarintType:
		n, _ := protowire.ConsumeVarint(b)
		return setNumber(value, n)
	case protowire.BytesType:
		data, _ := protowire.ConsumeBytes(b)
		return setBytes(value, data)
	}
	return ErrType
}

func setNumber(value any, n uint64) error {
	switch v := value.(type) {
	case *bool:
		*v = protowire.DecodeBool(n)
	case *int32:
		*v = int32(n)
	case *uint32:
		*v = uint32(n)
	case *int64:
		*v = int64(n)
	case *uint64:
		*v = n
	case *[]uint64: // other encoders may send them one by one
		*v = append(*v, n)
	default:
		return ErrType
	}
	return nil
}

func setBytes(value any, data []byte) error {
	switch v := value.(type) {
	case *string:
		*v = string(data)
	case *[]byte:
		*v = append([]byte{}, data...)
	case *[]string:
		*v = append(*v, string(data))
	case *[]uint64:
		for len(data) > 0 {
			n, size := protowire.ConsumeVarint(data)
			if size < 0 {
				return protowire.ParseError(size)
			}
			*v, data = append(*v, n), data[size:]
		}
	case *time.Time:
		var t timestamp
		if err := Unmarshal(data, &t); err != nil {
			return err
		}
		*v = time.Unix(t.seconds, int64(t.nanos)).UTC()
	case Message:
		return Unmarshal(data, v)
	case list:
		return Unmarshal(data, v.add())
	default:
		return ErrType
	}
	return nil
}
