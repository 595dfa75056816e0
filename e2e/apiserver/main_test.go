// SPDX-License-Identifier: Apache-2.0

//go:build apiserver

package apiserver

import (
	"os"
	"strings"
	"testing"

	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/steptest"
	"github.com/muster-project/muster/internal/testutil/apiservertest"
)

var server apiservertest.Server

func TestMain(m *testing.M) { os.Exit(server.Main(m)) }

// world is a fake host whose API server is real.
type world struct{ *steptest.World }

func newWorld(t testing.TB) world {
	w := steptest.New(t)
	w.Host.API = server.API
	return world{w}
}

// converge checks the contract of each step: it is not done, Do makes it done, and Do can be repeated.
func (w world) converge(steps ...step.Step) {
	w.T.Helper()
	for _, s := range steps {
		w.done(s, false)
		for range 2 {
			if err := s.Do(w.T.Context(), w.Host); err != nil {
				w.T.Fatalf("%s: %v", s, err)
			}
			w.done(s, true)
		}
	}
}

func (w world) done(s step.Step, want bool) {
	w.T.Helper()
	if got, err := s.Done(w.T.Context(), w.Host); got != want || err != nil {
		w.T.Fatalf("%s: done is %t, %v; want %t", s, got, err, want)
	}
}

func (w world) refuses(s step.Step, want string) {
	w.T.Helper()
	if err := s.Do(w.T.Context(), w.Host); err == nil || !strings.Contains(err.Error(), want) {
		w.T.Fatalf("%s: got %v, want an error with %q", s, err, want)
	}
}

// kubectl splits the command at spaces, and appends the other arguments as they are.
func (w world) kubectl(command string, args ...string) string {
	w.T.Helper()
	return server.Kubectl(w.T, "", append(strings.Fields(command), args...)...)
}

func (w world) create(documents ...string) {
	w.T.Helper()
	server.Kubectl(w.T, "---\n"+strings.Join(documents, "\n---\n"), "create", "-f", "-")
}

func (w world) setStatus(object, status string) {
	w.T.Helper()
	w.kubectl("patch "+object+" --subresource=status --type=merge -p", "status: "+status)
}

// has compares fields of an object, which are empty if it does not exist.
func (w world) has(object, fields, want string) {
	w.T.Helper()
	if got := w.kubectl("get --ignore-not-found "+object, "-o=jsonpath="+fields); got != want {
		w.T.Errorf("%s of %s: got %q, want %q", fields, object, got, want)
	}
}

func (w world) lacks(object string) {
	w.T.Helper()
	w.has(object, "{.kind}", "")
}
