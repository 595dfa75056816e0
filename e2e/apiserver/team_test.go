// SPDX-License-Identifier: Apache-2.0

//go:build apiserver

package apiserver

import (
	"bytes"
	"encoding/json"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/muster-project/muster/internal/agent/facts"
	"github.com/muster-project/muster/internal/agent/host/local"
	"github.com/muster-project/muster/internal/credentials/sops"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/manifeststep"
	"github.com/muster-project/muster/internal/testutil/phasestest"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases/addons"
	"github.com/muster-project/muster/templates"
)

// team has an inventory with manifests and charts, and a host with the real helm.
type team struct {
	world
	dir string
}

func newTeam(t testing.TB) team {
	w := newWorld(t)
	w.Host.Exec = local.Exec{}
	helm, _ := server.Helm()
	w.converge(step.Link{Path: templates.BinDir + "/helm", Target: helm})
	t.Cleanup(func() { w.kubectl("delete -n kube-system configmap/muster-manifests --ignore-not-found") }) // or another test would prune
	return team{w, t.TempDir()}
}

func (m team) must(err error) {
	m.T.Helper()
	if err != nil {
		m.T.Fatal(err)
	}
}

func (m team) write(name, text string) {
	file := filepath.Join(m.dir, name)
	m.must(errors.Join(os.MkdirAll(filepath.Dir(file), 0o700), os.WriteFile(file, []byte(text), 0o600)))
}

func (m team) helm(args ...string) {
	m.T.Helper()
	program, kubeconfig := server.Helm()
	cmd := exec.Command(program, append(args, kubeconfig)...)
	cmd.Dir, cmd.Env = m.dir, []string{"HOME=" + m.dir}
	if out, err := cmd.CombinedOutput(); err != nil {
		m.T.Fatalf("helm %s: %v\n%s", args, err, out)
	}
}

// steps plans the keys of an inventory for a running cluster. It leaves out pruning, as all tests share the server.
func (m team) steps(keys string) (all step.List) {
	m.T.Helper()
	c := phasestest.Cluster(m.T, phasestest.OneAndTwo()...)
	inv, err := inventory.ParseIn(strings.NewReader(string(c.Source)+keys), m.dir)
	m.must(err)
	artifacts := phasestest.Built()
	artifacts["helm"] = artifacts["runc"]
	c.Inventory, c.Artifacts, c.Decrypt = inv, artifacts, sops.Decrypt
	c.Facts = map[string]facts.Facts{"cp-1": {Serves: true, Served: true}}
	tasks, err := addons.Phase{}.Plan(c)
	m.must(err)
	for _, task := range tasks {
		for _, s := range task.Steps {
			switch s := s.(type) {
			case manifeststep.ManifestsReady:
				s.Timeout = 5 * time.Second
				all = append(all, s)
			case manifeststep.Manifest, manifeststep.Manifests, manifeststep.Chart, manifeststep.ManifestsAccepted, manifeststep.PrivilegedNamespace:
				all = append(all, s)
			}
		}
	}
	text, err := json.Marshal(all)
	planned, errPlanned := json.Marshal(c.AsAdmin())
	actual, errActual := json.Marshal(server.As)
	all = nil
	m.must(errors.Join(err, errPlanned, errActual, json.Unmarshal(bytes.ReplaceAll(text, planned, actual), &all)))
	return all
}

// apply runs the steps that are not done, and returns these.
func (m team) apply(keys string) (changed step.List, err error) {
	m.T.Helper()
	for _, s := range m.steps(keys) {
		done, err := s.Done(m.T.Context(), m.Host)
		if err == nil && !done {
			changed = append(changed, s)
			_, err = step.KeepEdits(m.T.Context(), m.Host, s)
			err = errors.Join(err, s.Do(m.T.Context(), m.Host))
		}
		if err != nil {
			return changed, err
		}
	}
	return changed, nil
}

// installs also checks that a second run has nothing to do.
func (m team) installs(keys string) {
	m.T.Helper()
	_, err := m.apply(keys)
	m.must(err)
	if changed, err := m.apply(keys); len(changed) > 0 || err != nil {
		m.T.Fatalf("the second run has changed %v: %v", changed, err)
	}
}

func (m team) fails(keys, want string) {
	m.T.Helper()
	if _, err := m.apply(keys); err == nil || !strings.Contains(err.Error(), want) {
		m.T.Fatalf("got %v, want an error with %q", err, want)
	}
}
