// SPDX-License-Identifier: Apache-2.0

package api_test

import (
	"math/rand/v2"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/containerd/containerd/api/events"
	bootstrap "github.com/containerd/containerd/api/runtime/bootstrap/v1"
	task "github.com/containerd/containerd/api/runtime/task/v3"
	forward "github.com/containerd/containerd/api/services/ttrpc/events/v1"
	"github.com/containerd/containerd/api/types"
	"github.com/containerd/containerd/api/types/runc/options"
	runtimeoptions "github.com/containerd/containerd/api/types/runtimeoptions/v1"
	process "github.com/containerd/containerd/api/types/task"
	"github.com/containerd/ttrpc"
	"google.golang.org/genproto/googleapis/rpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/known/anypb"
	"google.golang.org/protobuf/types/known/emptypb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"github.com/muster-project/muster/internal/daemon/shim/api"
	"github.com/muster-project/muster/internal/daemon/shim/wire"
)

// pairs has every message with its original, and the fields of that for which
// the shim has no use.
var pairs = []struct {
	ours    wire.Message
	theirs  proto.Message
	without string
}{
	{&api.Any{}, &anypb.Any{}, ""},
	{&api.Empty{}, &emptypb.Empty{}, ""},
	{&api.Request{}, &ttrpc.Request{}, ""},
	{&api.KeyValue{}, &ttrpc.KeyValue{}, ""},
	{&api.Response{}, &ttrpc.Response{}, "details"},
	{&api.Status{}, &status.Status{}, "details"},

	{&api.Extension{}, &bootstrap.Extension{}, ""},
	{&api.BootstrapParams{}, &bootstrap.BootstrapParams{}, "containerd_version containerd_binary"},
	{&api.BootstrapResult{}, &bootstrap.BootstrapResult{}, "capabilities metadata"},
	{&api.RuntimeInfo{}, &types.RuntimeInfo{}, "annotations"},
	{&api.RuntimeVersion{}, &types.RuntimeVersion{}, ""},
	{&api.RuncOptions{}, &options.Options{}, "task_api_address task_api_version"},
	{&api.RuntimeOptions{}, &runtimeoptions.Options{}, ""},
	{&api.CheckpointOptions{}, &options.CheckpointOptions{}, ""},
	{&api.ProcessDetails{}, &options.ProcessDetails{}, ""},

	{&api.Mount{}, &types.Mount{}, ""},
	{&api.CreateTaskRequest{}, &task.CreateTaskRequest{}, ""},
	{&api.PID{}, &task.CreateTaskResponse{}, ""},
	{&api.PID{}, &task.StartResponse{}, ""},
	{&api.ProcessRequest{}, &task.StartRequest{}, ""},
	{&api.ProcessRequest{}, &task.DeleteRequest{}, ""},
	{&api.ProcessRequest{}, &task.StateRequest{}, ""},
	{&api.ProcessRequest{}, &task.WaitRequest{}, ""},
	{&api.ProcessRequest{}, &task.PidsRequest{}, ""},
	{&api.ProcessRequest{}, &task.PauseRequest{}, ""},
	{&api.ProcessRequest{}, &task.ResumeRequest{}, ""},
	{&api.ProcessRequest{}, &task.StatsRequest{}, ""},
	{&api.ProcessRequest{}, &task.ConnectRequest{}, ""},
	{&api.DeleteResponse{}, &task.DeleteResponse{}, ""},
	{&api.ExecProcessRequest{}, &task.ExecProcessRequest{}, ""},
	{&api.ResizePtyRequest{}, &task.ResizePtyRequest{}, ""},
	{&api.StateResponse{}, &task.StateResponse{}, ""},
	{&api.KillRequest{}, &task.KillRequest{}, ""},
	{&api.CloseIORequest{}, &task.CloseIORequest{}, ""},
	{&api.PidsResponse{}, &task.PidsResponse{}, ""},
	{&api.ProcessInfo{}, &process.ProcessInfo{}, ""},
	{&api.CheckpointTaskRequest{}, &task.CheckpointTaskRequest{}, ""},
	{&api.UpdateTaskRequest{}, &task.UpdateTaskRequest{}, "annotations"},
	{&api.WaitResponse{}, &task.WaitResponse{}, ""},
	{&api.StatsResponse{}, &task.StatsResponse{}, ""},
	{&api.ConnectResponse{}, &task.ConnectResponse{}, ""},

	{&api.TaskCreate{}, &events.TaskCreate{}, ""},
	{&api.TaskIO{}, &events.TaskIO{}, ""},
	{&api.TaskStart{}, &events.TaskStart{}, ""},
	{&api.TaskDelete{}, &events.TaskDelete{}, "id"}, // of an exec: only the container's end is told
	{&api.TaskExit{}, &events.TaskExit{}, ""},
	{&api.TaskOOM{}, &events.TaskOOM{}, ""},
	{&api.TaskExecAdded{}, &events.TaskExecAdded{}, ""},
	{&api.TaskExecStarted{}, &events.TaskExecStarted{}, ""},
	{&api.TaskPaused{}, &events.TaskPaused{}, ""},
	{&api.TaskResumed{}, &events.TaskResumed{}, ""},
	{&api.TaskCheckpointed{}, &events.TaskCheckpointed{}, ""},
	{&api.ForwardRequest{}, &forward.ForwardRequest{}, ""},
	{&api.Envelope{}, &types.Envelope{}, ""},
}

func name(m proto.Message) string { return string(m.ProtoReflect().Descriptor().FullName()) }

// What containerd encodes is decoded here, encoded again and decoded by its code.
func TestMessagesMatchContainerd(t *testing.T) {
	for _, p := range pairs {
		t.Run(name(p.theirs), func(t *testing.T) {
			r := rand.New(rand.NewPCG(1, 2))
			for range 20 {
				want := p.theirs.ProtoReflect().New()
				fill(r, want, strings.Fields(p.without))
				b, err := proto.Marshal(want.Interface())
				if err != nil {
					t.Fatal(err)
				}
				ours := reflect.New(reflect.TypeOf(p.ours).Elem()).Interface().(wire.Message)
				if err := wire.Unmarshal(b, ours); err != nil {
					t.Fatal(err)
				}
				got := want.New().Interface()
				if err := proto.Unmarshal(wire.Marshal(ours), got); err != nil {
					t.Fatal(err)
				}
				if !proto.Equal(got, want.Interface()) {
					t.Fatalf("%v\nbecame\n%v", want.Interface(), got)
				}
			}
		})
	}
}

// fill gives every field a value that is not its zero.
func fill(r *rand.Rand, m protoreflect.Message, without []string) {
	if when, ok := m.Interface().(*timestamppb.Timestamp); ok {
		when.Seconds, when.Nanos = 1+r.Int64N(1<<34), r.Int32N(1e9)
		return
	}
	for i := range m.Descriptor().Fields().Len() {
		f := m.Descriptor().Fields().Get(i)
		switch {
		case slices.Contains(without, string(f.Name())):
		case f.IsList():
			for list := m.Mutable(f).List(); list.Len() < 3; {
				if f.Message() != nil {
					fill(r, list.AppendMutable().Message(), without)
				} else {
					list.Append(value(r, f))
				}
			}
		case f.Message() != nil:
			fill(r, m.Mutable(f).Message(), without)
		default:
			m.Set(f, value(r, f))
		}
	}
}

func value(r *rand.Rand, f protoreflect.FieldDescriptor) protoreflect.Value {
	n := r.Uint32()>>r.IntN(32) | 1 // all lengths of numbers
	switch f.Kind() {
	case protoreflect.BoolKind:
		return protoreflect.ValueOfBool(true)
	case protoreflect.Int32Kind:
		return protoreflect.ValueOfInt32(int32(n))
	case protoreflect.Uint32Kind:
		return protoreflect.ValueOfUint32(n)
	case protoreflect.Int64Kind:
		return protoreflect.ValueOfInt64(-int64(n))
	case protoreflect.EnumKind:
		return protoreflect.ValueOfEnum(protoreflect.EnumNumber(n)) // below 0 as well: levels of a log are
	case protoreflect.StringKind:
		return protoreflect.ValueOfString(strconv.Itoa(int(n)))
	case protoreflect.BytesKind:
		return protoreflect.ValueOfBytes([]byte{0, byte(n), 0xff})
	default:
		panic("no value for " + f.Kind().String())
	}
}

// Two fields of one type can be mixed up, and come out of the test above well.
func TestFieldsHaveTheirNumbers(t *testing.T) {
	for _, p := range pairs {
		fields, names := p.ours.Fields(), fieldNames(p.ours)
		descriptors := p.theirs.ProtoReflect().Descriptor().Fields()
		for i := range descriptors.Len() {
			f := descriptors.Get(i)
			n := int(f.Number())
			listed := n <= len(fields) && fields[n-1] != nil
			if left := slices.Contains(strings.Fields(p.without), string(f.Name())); left == listed {
				t.Errorf("%s: listed by %T: %t, said to be left out: %t", f.FullName(), p.ours, listed, left)
			}
			if !listed {
				continue
			}
			// TTRPCAddress stands for containerd_ttrpc_address.
			ours := names[address(fields[n-1])]
			if theirs := strings.ReplaceAll(string(f.Name()), "_", ""); ours == "" || !strings.Contains(theirs, strings.ToLower(ours)) {
				t.Errorf("%s is %T.%s", f.FullName(), p.ours, ours)
			}
		}
	}
}

// fieldNames finds the name of a struct's field by its address.
func fieldNames(m wire.Message) map[uintptr]string {
	names := map[uintptr]string{}
	s := reflect.ValueOf(m).Elem()
	for i := range s.NumField() {
		names[s.Field(i).Addr().Pointer()] = s.Type().Field(i).Name
	}
	return names
}

// address is where the value of a table's entry is; wire.List has it in a struct.
func address(entry any) uintptr {
	v := reflect.ValueOf(entry)
	if v.Kind() == reflect.Struct {
		v = v.Field(0)
	}
	return v.Pointer()
}

// The topics are those of core/runtime/events.go in containerd 2.4.2.
func TestEvents(t *testing.T) {
	for topic, e := range map[string]struct {
		ours   api.Event
		theirs proto.Message
	}{
		"/tasks/create":       {&api.TaskCreate{}, &events.TaskCreate{}},
		"/tasks/start":        {&api.TaskStart{}, &events.TaskStart{}},
		"/tasks/oom":          {&api.TaskOOM{}, &events.TaskOOM{}},
		"/tasks/exit":         {&api.TaskExit{}, &events.TaskExit{}},
		"/tasks/delete":       {&api.TaskDelete{}, &events.TaskDelete{}},
		"/tasks/exec-added":   {&api.TaskExecAdded{}, &events.TaskExecAdded{}},
		"/tasks/exec-started": {&api.TaskExecStarted{}, &events.TaskExecStarted{}},
		"/tasks/paused":       {&api.TaskPaused{}, &events.TaskPaused{}},
		"/tasks/resumed":      {&api.TaskResumed{}, &events.TaskResumed{}},
		"/tasks/checkpointed": {&api.TaskCheckpointed{}, &events.TaskCheckpointed{}},
	} {
		if got := e.ours.Topic(); got != topic {
			t.Errorf("%T: topic %s, want %s", e.ours, got, topic)
		}
		if got := e.ours.Name(); got != name(e.theirs) {
			t.Errorf("%T: name %s, want %s", e.ours, got, name(e.theirs))
		}
	}
}

func TestTypeURLs(t *testing.T) {
	for url, m := range map[string]proto.Message{
		api.RuncOptionsURL:       &options.Options{},
		api.RuntimeOptionsURL:    &runtimeoptions.Options{},
		api.ProcessDetailsURL:    &options.ProcessDetails{},
		api.MountCapabilitiesURL: &types.MountCapabilities{},
	} {
		if url != name(m) {
			t.Errorf("%s, want %s", url, name(m))
		}
	}
}
