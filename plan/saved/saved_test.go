// SPDX-License-Identifier: Apache-2.0

package saved_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/plan"
	"github.com/muster-project/muster/plan/saved"
)

// world is what a plan is made from: one file on each host.
type world struct {
	origin   saved.Origin
	machines map[string]string
	data     string
	present  map[string]string // by host, on which the step is not done
}

func newWorld() *world {
	return &world{
		saved.Origin{Cluster: "demo", Version: "1", Bundle: "a", Inventory: "00"},
		map[string]string{"w-1": "id1", "w-2": "id2", "w-3": "id3"}, "size: 1\npassword: hunter", map[string]string{"w-1": "x", "w-2": "x"},
	}
}

func (w *world) plan(t *testing.T) saved.Plan {
	t.Helper()
	var r plan.Report
	for _, host := range []string{"w-1", "w-2", "w-3", "w-4"} {
		task := plan.TaskReport{Task: plan.Task{Host: host, Phase: "app", Steps: step.List{step.File{Path: "/a", Data: w.data}}}}
		if present, pending := w.present[host]; pending {
			task.Pending = []step.Event{{State: step.WouldChange, Present: present}}
		}
		r.Tasks = append(r.Tasks, task)
	}
	p, err := saved.New(w.origin, w.machines, r)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

func TestCompare(t *testing.T) {
	path := filepath.Join(t.TempDir(), "a.plan")
	if err := newWorld().plan(t).Write(path); err != nil {
		t.Fatal(err)
	}
	then, err := saved.Read(path)
	text, _ := os.ReadFile(path)
	if info, _ := os.Stat(path); err != nil || info.Mode() != 0o600 || strings.Contains(string(text), "hunter") || strings.Contains(string(text), "id1") {
		t.Fatalf("%v, %v:\n%s", err, info.Mode(), text)
	}
	for want, change := range map[string]func(*world){
		"": func(*world) {},
		"{the plan is for cluster demo, and the inventory is for other []}": func(w *world) { w.origin.Cluster = "other" },
		"{the plan was saved by muster 1, and this is 2 []}":                func(w *world) { w.origin.Version = "2" },
		"{the plan is for bundle a, and this is b []}":                      func(w *world) { w.origin.Bundle = "b" },
		"{the inventory file was edited: its SHA-256 was 00, and is 11 []}": func(w *world) { w.origin.Inventory = "11" },
		"{it is another machine now [w-1]}":                                 func(w *world) { w.machines["w-1"] = "new" },
		"{it cannot be reached now [w-1]}":                                  func(w *world) { delete(w.machines, "w-1"); delete(w.present, "w-1") },
		"{the plan leaves it out, and it has steps to do [w-4]}":            func(w *world) { w.machines["w-4"], w.present["w-4"] = "id4", "x" },
		"{file /a: it would have another result now [w-1 w-2]}":             func(w *world) { w.data = "size: 2\npassword: hunter" },
		"{file /a: what it overwrites has changed [w-2]}":                   func(w *world) { w.present["w-2"] = "y" },
		"{file /a: it is done already, or not planned any more [w-2]}":      func(w *world) { delete(w.present, "w-2") },
		"{file /a: it has to be done now, and is not in the plan [w-3]}":    func(w *world) { w.present["w-3"] = "x" },
	} {
		w := newWorld()
		change(w)
		if got := fmt.Sprint(then.Compare(w.plan(t))); got != "["+want+"]" {
			t.Errorf("got  %s\nwant [%s]", got, want)
		}
	}
	later := newWorld()
	later.present = map[string]string{"w-2": "x", "w-3": "x"}
	if now := later.plan(t); fmt.Sprint(then.Rest(now).Compare(now)) != "[{file /a: it has to be done now, and is not in the plan [w-3]}]" {
		t.Errorf("the rest: %v", then.Rest(now).Compare(now))
	}
	then.Steps[0].Difference = "+harmless"
	if len(then.Compare(newWorld().plan(t))) != 1 {
		t.Error("a file with a forged difference is accepted")
	}
}

func TestOtherFiles(t *testing.T) {
	path := filepath.Join(t.TempDir(), "file")
	for text, isPlan := range map[string]bool{"cluster: demo": false, `{"schema": "muster/plan/v1"}`: false, `{"schema": "muster/saved-plan/v9"}`: true} {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := saved.Read(path); err == nil || errors.Is(err, saved.ErrNoPlan) == isPlan || (saved.Replaceable(path) == nil) != isPlan {
			t.Errorf("%s: %v, %v", text, err, saved.Replaceable(path))
		}
	}
}
