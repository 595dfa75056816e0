// SPDX-License-Identifier: Apache-2.0

package wire_test

import (
	"bytes"
	"errors"
	"fmt"
	"math"
	"reflect"
	"testing"
	"time"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/muster-project/muster/internal/daemon/shim/wire"
)

// everything has a field of each type.
type everything struct {
	Text    string
	Bytes   []byte
	Texts   []string
	Yes     bool
	Int32   int32
	Uint32  uint32
	Int64   int64
	Uint64  uint64
	Numbers []uint64
	When    time.Time
	Within  inner
	List    []inner
}

func (m *everything) Fields() []any {
	return []any{
		&m.Text, &m.Bytes, &m.Texts, &m.Yes, &m.Int32, &m.Uint32, &m.Int64, &m.Uint64, &m.Numbers, nil,
		&m.When, &m.Within, wire.List(&m.List),
	}
}

type inner struct {
	Name  string
	Count int64
}

func (m *inner) Fields() []any { return []any{&m.Name, &m.Count} }

func full() *everything {
	return &everything{
		Text: "a", Bytes: []byte{0, 1}, Texts: []string{"b", "", "c"}, Yes: true, Int32: -1, Uint32: math.MaxUint32,
		Int64: math.MinInt64, Uint64: math.MaxUint64, Numbers: []uint64{0, 1, math.MaxUint64},
		When: time.Date(2026, 1, 2, 3, 4, 5, 6, time.UTC), Within: inner{"d", 7}, List: []inner{{"e", 8}, {}, {"f", 9}},
	}
}

func TestRoundTrip(t *testing.T) {
	for _, m := range []*everything{full(), {}} {
		var got everything
		if err := wire.Unmarshal(wire.Marshal(m), &got); err != nil || !reflect.DeepEqual(&got, m) {
			t.Errorf("got %+v, %v, want %+v", got, err, m)
		}
	}
}

// A message within another cannot be there and be empty: encoded it is not
// there, and both decode to the same.
func TestEmptyAndAbsentAreTheSame(t *testing.T) {
	var within outer
	if b := wire.Marshal(&within); len(b) != 0 {
		t.Errorf("encoded as %x", b)
	}
	if err := wire.Unmarshal([]byte{1<<3 | byte(protowire.BytesType), 0}, &within); err != nil || within.Within != (inner{}) {
		t.Errorf("got %+v, %v", within, err)
	}
}

type outer struct{ Within inner }

func (m *outer) Fields() []any { return []any{&m.Within} }

// What containerd makes of a time that is not set has to be such a time again.
func TestTimes(t *testing.T) {
	for _, when := range []time.Time{{}, time.Unix(0, 0), time.Unix(-1, 999)} {
		var theirs timestamppb.Timestamp
		b := wire.Marshal(&everything{When: when})
		_, _, n := protowire.ConsumeTag(b)
		value, _ := protowire.ConsumeBytes(b[n:])
		if err := proto.Unmarshal(value, &theirs); err != nil {
			t.Fatal(err)
		}
		var got everything
		if err := wire.Unmarshal(b, &got); err != nil || !got.When.Equal(when) || !theirs.AsTime().Equal(when) {
			t.Errorf("%v is %v here and %v there, %v", when, got.When, theirs.AsTime(), err)
		}
	}
}

// A later version of a message has more fields.
func TestUnknownFieldsArePassedOver(t *testing.T) {
	var b []byte
	for _, n := range []protowire.Number{10, 14, 1000, protowire.MaxValidNumber} {
		b = protowire.AppendVarint(protowire.AppendTag(b, n, protowire.VarintType), 5)
		b = protowire.AppendFixed32(protowire.AppendTag(b, n, protowire.Fixed32Type), 5)
		b = protowire.AppendFixed64(protowire.AppendTag(b, n, protowire.Fixed64Type), 5)
		b = protowire.AppendBytes(protowire.AppendTag(b, n, protowire.BytesType), []byte("x"))
		b = protowire.AppendTag(b, n, protowire.StartGroupType)
		b = protowire.AppendTag(b, n, protowire.EndGroupType)
	}
	var got everything
	if err := wire.Unmarshal(append(b, wire.Marshal(full())...), &got); err != nil || !reflect.DeepEqual(&got, full()) {
		t.Errorf("got %+v, %v", got, err)
	}
}

// Numbers can come one by one: whoever decodes takes both forms
// (protobuf.dev/programming-guides/encoding, "Packed Repeated Fields").
func TestNumbersOneByOne(t *testing.T) {
	var b []byte
	for _, n := range []uint64{3, 4} {
		b = protowire.AppendVarint(protowire.AppendTag(b, 9, protowire.VarintType), n)
	}
	var got everything
	if err := wire.Unmarshal(b, &got); err != nil || !reflect.DeepEqual(got.Numbers, []uint64{3, 4}) {
		t.Errorf("got %v, %v", got.Numbers, err)
	}
}

func TestOtherTypes(t *testing.T) {
	values := map[protowire.Type][]byte{
		protowire.VarintType:     {1},
		protowire.Fixed32Type:    {1, 0, 0, 0},
		protowire.Fixed64Type:    {1, 0, 0, 0, 0, 0, 0, 0},
		protowire.BytesType:      {0},
		protowire.StartGroupType: nil, // and its end, below
	}
	for i, field := range (&everything{}).Fields() {
		if field == nil {
			continue
		}
		number := protowire.Number(i + 1)
		right := []protowire.Type{protowire.BytesType}
		switch field.(type) {
		case *bool, *int32, *uint32, *int64, *uint64:
			right = []protowire.Type{protowire.VarintType}
		case *[]uint64:
			right = append(right, protowire.VarintType)
		}
		for kind, value := range values {
			b := append(protowire.AppendTag(nil, number, kind), value...)
			if kind == protowire.StartGroupType {
				b = protowire.AppendTag(b, number, protowire.EndGroupType)
			}
			want := wire.ErrType
			for _, r := range right {
				if r == kind {
					want = nil
				}
			}
			if err := wire.Unmarshal(b, &everything{}); !errors.Is(err, want) {
				t.Errorf("a %T as wire type %d: %v, want %v", field, kind, err, want)
			}
		}
	}
}

// A message has no mark at its end: it is whole after each field.
func TestCutShort(t *testing.T) {
	whole := wire.Marshal(full())
	ends := map[int]bool{}
	for at := 0; at < len(whole); {
		ends[at] = true
		_, _, n := protowire.ConsumeField(whole[at:])
		at += n
	}
	for n := range whole {
		if err := wire.Unmarshal(whole[:n], &everything{}); (err == nil) != ends[n] {
			t.Errorf("%d of %d bytes: %v", n, len(whole), err)
		}
	}
}

func FuzzUnmarshal(f *testing.F) {
	f.Add([]byte{})
	f.Add(wire.Marshal(full()))
	f.Add([]byte(fmt.Sprint(full())))
	f.Fuzz(func(t *testing.T, b []byte) {
		var m, again everything
		if wire.Unmarshal(b, &m) != nil {
			return
		}
		once := wire.Marshal(&m)
		if err := wire.Unmarshal(once, &again); err != nil {
			t.Fatalf("what was encoded from %+v: %v", m, err)
		}
		if twice := wire.Marshal(&again); !bytes.Equal(once, twice) {
			t.Errorf("%x became %x", once, twice)
		}
	})
}
