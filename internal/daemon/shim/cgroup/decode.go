// SPDX-License-Identifier: Apache-2.0

package cgroup

import (
	"bytes"
	"math"
	"slices"

	"golang.org/x/sys/unix"
	"google.golang.org/protobuf/encoding/protowire"
)

// begin starts a nested message; end writes its length.
func begin(b []byte, field protowire.Number) (_ []byte, start int) {
	b = protowire.AppendTag(b, field, protowire.BytesType)
	return b, len(b)
}

func end(b []byte, start int) []byte {
	var size [10]byte
	return slices.Insert(b, start, protowire.AppendVarint(size[:0], uint64(len(b)-start))...)
}

func appendNumber(b []byte, field protowire.Number, n uint64) []byte {
	if n == 0 { // protobuf omits it
		return b
	}
	return protowire.AppendVarint(protowire.AppendTag(b, field, protowire.VarintType), n)
}

func appendText(b []byte, field protowire.Number, text []byte) []byte {
	if len(text) == 0 {
		return b
	}
	return protowire.AppendBytes(protowire.AppendTag(b, field, protowire.BytesType), text)
}

// parse reads the digits at the beginning of text, and 0 if there are none, as in
// "max", which means no limit.
func parse(text []byte) uint64 {
	if bytes.HasPrefix(text, []byte("max")) {
		return math.MaxUint64
	}
	var n uint64
	for _, c := range text {
		if c < '0' || c > '9' {
			break
		}
		n = n*10 + uint64(c-'0')
	}
	return n
}

// decimal reads a number such as 12.34.
func decimal(text []byte) float64 {
	whole, part, _ := bytes.Cut(text, []byte("."))
	scale := 1.0
	for range part {
		scale *= 10
	}
	// One division of whole numbers gives the nearest double.
	return (float64(parse(whole))*scale + float64(parse(part))) / scale
}

// number decodes a file with one number.
func number(_ *reader, b, text []byte, f *file) []byte {
	return appendNumber(b, f.field, parse(text))
}

// limited decodes a number that is 0 if there is no limit.
func limited(_ *reader, b, text []byte, f *file) []byte {
	if n := parse(text); n != math.MaxUint64 {
		return appendNumber(b, f.field, n)
	}
	return b
}

// keyed decodes lines with a key and a number.
func keyed(_ *reader, b, text []byte, f *file) []byte { return lines(b, text, f, 1) }

// ticks are 1/100 s regardless of the kernel's clock (USER_HZ), and are converted
// to ns.
func ticks(_ *reader, b, text []byte, f *file) []byte { return lines(b, text, f, 1e7) }

func lines(b, text []byte, f *file, unit uint64) []byte {
	for line := range bytes.Lines(text) {
		key, value, _ := bytes.Cut(line, []byte(" "))
		if i := slices.IndexFunc(f.keys, func(k string) bool { return k == string(key) }); i >= 0 {
			b = appendNumber(b, protowire.Number(i+1), parse(value)*unit)
		}
	}
	return b
}

// perCPU decodes a line with a number for each processor.
func perCPU(_ *reader, b, text []byte, f *file) []byte {
	b, start := begin(b, f.field)
	for n := range bytes.FieldsSeq(text) {
		b = protowire.AppendVarint(b, parse(n))
	}
	return end(b, start)
}

// pressure decodes lines such as (Documentation/accounting/psi.rst)
//
//	some avg10=0.00 avg60=0.00 avg300=0.00 total=0
func pressure(_ *reader, b, text []byte, f *file) []byte {
	b, outer := begin(b, f.field)
	for line := range bytes.Lines(text) {
		kind, values, _ := bytes.Cut(line, []byte(" "))
		field := protowire.Number(1)
		if string(kind) == "full" {
			field = 2
		}
		var inner int
		b, inner = begin(b, field)
		for v := range bytes.FieldsSeq(values) {
			key, value, _ := bytes.Cut(v, []byte("="))
			switch string(key) {
			case "avg10":
				b = appendDecimal(b, 1, value)
			case "avg60":
				b = appendDecimal(b, 2, value)
			case "avg300":
				b = appendDecimal(b, 3, value)
			case "total":
				b = appendNumber(b, 4, parse(value))
			}
		}
		b = end(b, inner)
	}
	return end(b, outer)
}

func appendDecimal(b []byte, field protowire.Number, text []byte) []byte {
	n := decimal(text)
	if n == 0 {
		return b
	}
	return protowire.AppendFixed64(protowire.AppendTag(b, field, protowire.Fixed64Type), math.Float64bits(n))
}

// devices decodes lines with a device and what it has done, such as
//
//	8:0 rbytes=1 wbytes=2 rios=3 wios=4 dbytes=5 dios=6
//
// A device without counters can precede another one on the same line, as loop
// devices do in canonical/lxd issue 10052.
func devices(_ *reader, b, text []byte, f *file) []byte {
	for line := range bytes.Lines(text) {
		var device []byte
		counted := false
		longer, start := begin(b, f.field)
		for word := range bytes.FieldsSeq(line) {
			key, value, ok := bytes.Cut(word, []byte("="))
			if !ok {
				device = word
				continue
			}
			counted = true
			if i := slices.Index(ioKeys, string(key)); i >= 0 {
				longer = appendNumber(longer, protowire.Number(i+3), parse(value))
			}
		}
		if counted {
			b = end(appendDevice(longer, 1, device), start)
		}
	}
	return b
}

var ioKeys = []string{"rbytes", "wbytes", "rios", "wios"}

// appendDevice writes a device's major and minor number as two fields.
func appendDevice(b []byte, field protowire.Number, device []byte) []byte {
	major, minor, _ := bytes.Cut(device, []byte(":"))
	return appendNumber(appendNumber(b, field, parse(major)), field+1, parse(minor))
}

// adapters decodes lines of RDMA adapters, such as
//
//	mlx4_0 hca_handle=2 hca_object=max
func adapters(_ *reader, b, text []byte, f *file) []byte {
	for line := range bytes.Lines(text) {
		name, values, _ := bytes.Cut(bytes.TrimSpace(line), []byte(" "))
		if len(name) == 0 {
			continue
		}
		var start int
		b, start = begin(b, f.field)
		b = appendText(b, 1, name)
		for v := range bytes.FieldsSeq(values) {
			key, value, _ := bytes.Cut(v, []byte("="))
			n := min(parse(value), math.MaxUint32)
			switch string(key) {
			case "hca_handle":
				b = appendNumber(b, 2, n)
			case "hca_object":
				b = appendNumber(b, 3, n)
			}
		}
		b = end(b, start)
	}
	return b
}

// operations decodes lines of cgroup v1 with a device, an operation and its
// count, such as
//
//	8:0 Read 4096
func operations(r *reader, b, text []byte, f *file) []byte {
	var last, name []byte
	for line := range bytes.Lines(text) {
		device, rest, _ := bytes.Cut(bytes.TrimSpace(line), []byte(" "))
		operation, count, ok := bytes.Cut(rest, []byte(" "))
		if !ok {
			continue // the sum over all devices
		}
		if !bytes.Equal(device, last) {
			last, name = device, r.deviceName(device)
		}
		var start int
		b, start = begin(b, f.field)
		b = appendText(b, 1, operation)
		b = appendText(b, 2, name)
		b = appendDevice(b, 3, device)
		b = end(appendNumber(b, 5, parse(count)), start)
	}
	return b
}

// deviceName returns the name of a block device from lines such as
//
//	8        0  500107608 sda
func (r *reader) deviceName(device []byte) []byte {
	if len(r.partitions) == 0 {
		r.partitions, _ = readFile(unix.AT_FDCWD, r.group.on.partitions, r.partitions) // without it, there is no name
	}
	major, minor, _ := bytes.Cut(device, []byte(":"))
	for line := range bytes.Lines(r.partitions) {
		words := bytes.Fields(line)
		if len(words) == 4 && bytes.Equal(words[0], major) && bytes.Equal(words[1], minor) {
			return append([]byte("/dev/"), words[3]...)
		}
	}
	return nil
}
