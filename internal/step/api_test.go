// SPDX-License-Identifier: Apache-2.0

package step_test

import (
	"errors"
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/apistep"
	"github.com/muster-project/muster/internal/step/steptest"
)

func hosts(manager, data string) step.Object {
	return step.Object{
		As: admin, Path: configMaps, Name: "muster-hosts", Manager: manager,
		YAML: "apiVersion: v1\nkind: ConfigMap\ndata: {" + data + "}\n",
	}
}

func apply(t *testing.T, w *steptest.World, s step.Step) {
	t.Helper()
	if err := s.Do(t.Context(), w.Host); err != nil {
		t.Fatal(err)
	}
}

// Several steps each hold a part of one object and leave the others' alone.
func TestObjectManagers(t *testing.T) {
	w := steptest.New(t)
	one, two := hosts("muster-w-1", "w-1: 10.0.0.21"), hosts("muster-w-2", "w-2: 10.0.0.22")
	apply(t, w, one)
	done(t, w, two, false)
	apply(t, w, two)
	done(t, w, one, true)
	done(t, w, two, true)
	want := map[string]any{"w-1": "10.0.0.21", "w-2": "10.0.0.22"}
	if got := w.API.Object(configMaps + "/muster-hosts")["data"]; !reflect.DeepEqual(got, want) {
		t.Errorf("got %v", got)
	}
}

// A field that left the plan is drift until it has left the object.
func TestObjectFieldLeaves(t *testing.T) {
	w := steptest.New(t)
	apply(t, w, hosts("", "a: x, b: y"))
	less := hosts("", "a: x")
	done(t, w, less, false)
	apply(t, w, less)
	done(t, w, less, true)
	if got := w.API.Object(configMaps + "/muster-hosts")["data"]; !reflect.DeepEqual(got, map[string]any{"a": "x"}) {
		t.Errorf("got %v", got)
	}
}

// Status, other owners' fields and version counters are not drift, and asking
// writes nothing.
func TestObjectIgnoresOthers(t *testing.T) {
	w := steptest.New(t)
	o := hosts("", "a: x")
	apply(t, w, o)
	path := configMaps + "/muster-hosts"
	w.API.Set(path, "Bound", "status", "phase")
	w.API.Set(path, "yes", "metadata", "annotations", "example.com/seen")
	writes := w.API.Writes
	done(t, w, o, true)
	if w.API.Writes != writes {
		t.Errorf("asking wrote %d times", w.API.Writes-writes)
	}
}

func TestObjectErrors(t *testing.T) {
	w := steptest.New(t)
	w.API.Fail = &kube.StatusError{Code: 403, Message: "forbidden"}
	o := hosts("", "a: x")
	if now, err := o.Done(t.Context(), w.Host); now || !strings.Contains(fmt.Sprint(err), "API server: 403: forbidden") {
		t.Errorf("got %t, %v", now, err)
	}
	w.API.Fail = nil
	for _, body := range []string{`{`, `{"metadata":7}`, `{}`, `[]`} {
		w.API.Put(configMaps+"/muster-hosts", body)
		if now, err := o.Done(t.Context(), w.Host); now || err == nil {
			t.Errorf("object %s: %t, %v", body, now, err)
		}
	}
}

func TestIsNotFound(t *testing.T) {
	for err, want := range map[error]bool{
		&kube.StatusError{Code: 404}:                          true,
		fmt.Errorf("get x: %w", &kube.StatusError{Code: 404}): true,
		&kube.StatusError{Code: 403}:                          false,
		errors.New("404"):                                     false,
	} {
		if got := kube.IsNotFound(err); got != want {
			t.Errorf("%v: %t", err, got)
		}
	}
}

// The reason a node is not ready is what a person wants to read.
func TestNodeReadySaysWhy(t *testing.T) {
	w := steptest.New(t)
	w.Write(kubeletCert, 0o600, "")
	n := apistep.NodeReady{As: kube.Credentials{Cert: kubeletCert}, Node: "w-1", Condition: "Ready", Timeout: 1}
	w.API.Put(nodePath, `{"status":{"conditions":[{"type":"Ready","status":"False","reason":"KubeletNotReady","message":"no CNI"}]}}`)
	if _, err := n.Done(t.Context(), w.Host); err == nil || err.Error() != "KubeletNotReady: no CNI" {
		t.Errorf("got %v", err)
	}
	n.Condition = ""
	if _, err := n.Done(t.Context(), w.Host); err == nil || !strings.Contains(err.Error(), "no pod subnet") {
		t.Errorf("without a subnet: %v", err)
	}
}

func TestObjectThatIsRightDoesNotNeedAWebhook(t *testing.T) {
	w := steptest.New(t)
	object := func(data string) step.Object {
		return step.Object{As: admin, Path: configMaps, Name: "hosts", YAML: "{apiVersion: v1, kind: ConfigMap, data: " + data + "}"}
	}
	if err := object("{a: x, b: z}").Do(t.Context(), w.Host); err != nil {
		t.Fatal(err)
	}
	noWebhook(w)
	for data, want := range map[string]bool{"{a: x}": true, "{a: z}": false, "{c: x}": false} {
		if done, err := object(data).Done(t.Context(), w.Host); done != want || (err == nil) != want {
			t.Errorf("%s: %t, %v", data, done, err)
		}
	}
}
