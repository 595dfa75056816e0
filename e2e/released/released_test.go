// SPDX-License-Identifier: Apache-2.0

package released

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"io"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"

	"github.com/muster-project/muster/backup"
	"github.com/muster-project/muster/internal/agent"
	"github.com/muster-project/muster/internal/agent/facts"
	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/agent/protocol"
	"github.com/muster-project/muster/internal/agent/records"
	"github.com/muster-project/muster/internal/bundle"
	"github.com/muster-project/muster/internal/daemon/etcd/member"
	"github.com/muster-project/muster/internal/daemon/shim/supervisor"
	"github.com/muster-project/muster/internal/pki/encryption"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/apistep"
	"github.com/muster-project/muster/internal/version"
	"github.com/muster-project/muster/internal/workerpool"
	"github.com/muster-project/muster/internal/workerpool/revision"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases/preflight"
	"github.com/muster-project/muster/plan/history"
	"github.com/muster-project/muster/plan/saved"
	"github.com/muster-project/muster/templates"
)

// samples are the files of one release.
type samples struct {
	dir       string
	bundle    string // the version of its bundle
	artifacts int    // in that bundle
}

func TestSamplesOpen(t *testing.T) {
	all := map[string]samples{
		"9fac7d36": {bundle: "1.37.3+23ccc644544b", artifacts: 15},
		"95cfafc5": {bundle: "1.37.3+15b4a089dde4", artifacts: 15},
		"2e888a9e": {bundle: "1.37.3+0d881708e12b", artifacts: 16},
	}
	for _, commit := range Commits() {
		s := all[commit]
		s.dir = "testdata/" + commit + "/"
		t.Run(commit+"/Inventory", s.testInventory)
		t.Run(commit+"/BackupAndMark", s.testBackupAndMark)
		t.Run(commit+"/Bundle", s.testBundle)
		t.Run(commit+"/SavedPlan", s.testSavedPlan)
		t.Run(commit+"/Journal", s.testJournal)
		t.Run(commit+"/Records", s.testRecords)
		t.Run(commit+"/Shim", s.testShim)
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func (s samples) read(t *testing.T, name string) []byte {
	t.Helper()
	data, err := os.ReadFile(s.dir + name)
	must(t, err)
	return data
}

// keepsLines fails unless what was read and written again has all lines of the sample, in their order.
func keepsLines(t *testing.T, sample, again []byte) {
	t.Helper()
	rest := string(again)
	for line := range strings.Lines(string(sample)) {
		var found bool
		if _, rest, found = strings.Cut(rest, strings.Trim(line, " ,\n")); !found {
			t.Fatalf("lost: %s", line)
		}
	}
}

func (s samples) testInventory(t *testing.T) {
	text := s.read(t, "inventory.yaml")
	inv, err := inventory.ParseStored(text)
	must(t, err)
	keepsLines(t, text, inventory.Marshal(inv))
}

func (s samples) testBackupAndMark(t *testing.T) {
	keys, err := backup.LoadIdentities(s.dir + "backup.key")
	must(t, err)
	archive, err := backup.Open(base64.NewDecoder(base64.StdEncoding, bytes.NewReader(s.read(t, "backup.base64"))), keys...)
	must(t, err)
	defer archive.Close()
	must(t, backup.Entry{Recipients: archive.Recipients}.CheckKeys(keys))
	file := func(name string) []byte {
		r, err := archive.Open(name)
		must(t, err)
		data, err := io.ReadAll(r)
		must(t, err)
		return data
	}
	_, err = encryption.Parse(file(encryption.Path))
	must(t, err)

	database := filepath.Join(t.TempDir(), backup.Database)
	must(t, os.WriteFile(database, file(backup.Database), 0o600))
	restored, err := member.Verify(t.Context(), database)
	if err != nil || restored.Hash != archive.Manifest.Hash || restored.Objects["nodes"] != 2 {
		t.Errorf("restored %+v, %v; want %+v", restored, err, archive.Manifest)
	}

	inv, err := inventory.ParseStored(file(templates.InventoryPath))
	must(t, err)
	mark := string(s.read(t, "host"+facts.ClusterFile))
	h, _ := inv.Host(preflight.HostName(mark))
	if now := preflight.Mark(inv, h); !strings.HasPrefix(now, mark) { // marks are compared line by line
		t.Errorf("the mark was\n%s\nand is now\n%s", mark, now)
	}
}

// The sample has the index and the manifests.
func (s samples) testBundle(t *testing.T) {
	b, err := bundle.Open(s.dir + "bundle")
	must(t, err)
	if b.Version() != s.bundle || len(b.Artifacts()) != s.artifacts {
		t.Errorf("%s has %d artifacts", b.Version(), len(b.Artifacts()))
	}
	if release := b.Release(); release == "" || release == version.Version {
		t.Errorf("the bundle is of release %q, so muster would install its programs as its own: raise version.Version", release)
	}
}

func (s samples) testSavedPlan(t *testing.T) {
	p, err := saved.Read(s.dir + "saved.plan")
	must(t, err)
	again, err := json.MarshalIndent(p, "", "  ")
	must(t, err)
	keepsLines(t, s.read(t, "saved.plan"), again)
}

func (s samples) testJournal(t *testing.T) {
	entries, err := agent.ReadJournal(&host.Host{Root: s.dir + "host"})
	must(t, err)
	again, err := json.Marshal(entries)
	must(t, err)
	keepsLines(t, s.read(t, "host"+step.JournalPath), again)
}

func (s samples) testRecords(t *testing.T) {
	runs, err := records.Read(&host.Host{Root: s.dir + "host"}, "", 1<<20)
	if err != nil || len(runs) != 2 {
		t.Fatalf("%d runs, %v", len(runs), err)
	}
	for i, goal := range []string{"Sample", "Install"} {
		if r := runs[i]; r.Goal != goal || r.Outcome != history.Succeeded || len(r.Tasks) == 0 {
			t.Errorf("%+v, want %s", r, goal)
		}
	}
}

// Package task tests the records in it.
func (s samples) testShim(t *testing.T) {
	var state supervisor.State
	var sample bytes.Buffer
	must(t, json.Unmarshal(s.read(t, "shim.json"), &state))
	must(t, json.Indent(&sample, s.read(t, "shim.json"), "", " "))
	again, err := json.MarshalIndent(state, "", " ")
	must(t, err)
	keepsLines(t, sample.Bytes(), again)
}

// A field without a name in its tag would be stored under another name as soon as it is renamed.
func TestStoredFieldsHaveExplicitNames(t *testing.T) {
	stored := []reflect.Type{
		reflect.TypeFor[agent.Entry](), reflect.TypeFor[history.Run](), reflect.TypeFor[protocol.Trial](), reflect.TypeFor[step.Inverse](),
		reflect.TypeFor[step.Obstacle](), reflect.TypeFor[supervisor.State](), reflect.TypeFor[saved.Plan](), reflect.TypeFor[backup.Entry](),
		reflect.TypeFor[workerpool.Record](), reflect.TypeFor[revision.Revision](), reflect.TypeFor[revision.Secrets](),
	}
	inverses := step.List{
		step.File{}, step.Absent{}, step.Link{}, step.Directory{}, step.Sysctl{}, step.Unit{}, step.Together{},
		step.Object{}, step.NoObject{}, apistep.Taints{}, step.Firewall{},
	}
	for _, s := range inverses {
		stored = append(stored, reflect.TypeOf(s))
	}
	for _, typ := range stored {
		for _, field := range unnamedFields(typ) {
			t.Errorf("%s: field %s has no name in its json tag", typ, field)
		}
	}
}

func unnamedFields(typ reflect.Type) []string {
	switch typ.Kind() {
	case reflect.Pointer, reflect.Slice, reflect.Map:
		return unnamedFields(typ.Elem())
	case reflect.Struct:
	default:
		return nil
	}
	var unnamed []string
	for f := range typ.Fields() {
		name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
		if name == "-" || !f.IsExported() {
			continue
		}
		if name == "" && !f.Anonymous {
			unnamed = append(unnamed, typ.Name()+"."+f.Name)
		}
		unnamed = append(unnamed, unnamedFields(f.Type)...)
	}
	return unnamed
}
