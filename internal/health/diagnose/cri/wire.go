// SPDX-License-Identifier: Apache-2.0

package cri

import (
	"bytes"

	"google.golang.org/protobuf/encoding/protowire"
)

// message joins encoded fields.
func message(fields ...[]byte) []byte { return bytes.Join(fields, nil) }

// nested encodes a field that is a message.
func nested(field protowire.Number, value []byte) []byte {
	return protowire.AppendBytes(protowire.AppendTag(nil, field, protowire.BytesType), value)
}

func text(field protowire.Number, value string) []byte { return nested(field, []byte(value)) }

func number(field protowire.Number, value uint64) []byte {
	return protowire.AppendVarint(protowire.AppendTag(nil, field, protowire.VarintType), value)
}

// fields calls each for every field of a message; numbers are still encoded.
func fields(data []byte, each func(field protowire.Number, value []byte) error) error {
	for len(data) > 0 {
		field, kind, n := protowire.ConsumeTag(data)
		if n < 0 {
			return protowire.ParseError(n)
		}
		data = data[n:]
		n = protowire.ConsumeFieldValue(field, kind, data)
		if n < 0 {
			return protowire.ParseError(n)
		}
		value := data[:n]
		if kind == protowire.BytesType {
			value, _ = protowire.ConsumeBytes(data)
		}
		if err := each(field, value); err != nil {
			return err
		}
		data = data[n:]
	}
	return nil
}

// entry reads an entry of a map of strings.
func entry(data []byte) (key, value string) {
	_ = fields(data, func(field protowire.Number, v []byte) error { // an incomplete entry has no key
		if field == 1 {
			key = string(v)
		} else {
			value = string(v)
		}
		return nil
	})
	return key, value
}
