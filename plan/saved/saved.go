// SPDX-License-Identifier: Apache-2.0

// Package saved has the file of `muster plan -o FILE`. It describes what a plan would change, and has no steps that
// could be executed: `muster apply FILE` plans again, and runs that plan if its description is the same.
package saved

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/system/atomicfile"
	"github.com/muster-project/muster/plan"
)

// Schema is the version of the format.
const (
	Schema       = schemaPrefix + "v1"
	schemaPrefix = "muster/saved-plan/"
)

// Origin is what a plan is made from, besides the state of the hosts.
type Origin struct {
	Cluster   string   `json:"cluster"`
	Version   string   `json:"version"`   // of muster
	Bundle    string   `json:"bundle"`    // its version, with its digest
	Inventory string   `json:"inventory"` // SHA-256 of the file, with its base files
	Hosts     []string `json:"hosts"`     // that were named; empty is all
	Flags     []string `json:"flags"`     // that change what is planned
}

// Plan is the content of the file.
type Plan struct {
	Schema string `json:"schema"`
	Origin
	// Machines identifies each host that has answered, by name.
	Machines map[string]string `json:"machines"`
	Steps    []Step            `json:"steps"` // that would change something, in the order of the plan
}

// Step describes a step that is not done.
type Step struct {
	Host       string     `json:"host"`
	Task       plan.ID    `json:"task"`
	Text       string     `json:"step"`
	State      step.State `json:"state"`
	Restarts   bool       `json:"restarts,omitempty"`
	Difference string     `json:"difference,omitempty"` // without secrets
	// Wanted is a checksum of the step, and Present of what it would overwrite. Neither depends on a secret.
	Wanted  string `json:"wanted"`
	Present string `json:"present"`
}

// New describes the report of a check. machines has the content of /etc/machine-id by host.
func New(origin Origin, machines map[string]string, r plan.Report) (Plan, error) {
	p := Plan{Schema: Schema, Origin: origin, Machines: make(map[string]string), Steps: []Step{}}
	for name, id := range machines {
		p.Machines[name] = sum([]byte(id))
	}
	for _, t := range r.Tasks {
		for _, e := range t.Pending {
			s := t.Task.Step(e)
			if s == nil {
				return p, fmt.Errorf("%s: the host reports a step that the task does not have", t.Task.ID())
			}
			wanted, err := json.Marshal(step.List{step.Reviewed(s)})
			if err != nil {
				return p, err
			}
			p.Steps = append(p.Steps, Step{
				Host: t.Task.Host, Task: t.Task.ID(), Text: s.String(), State: e.State, Restarts: e.Restarts, Difference: e.Difference,
				Wanted: sum(wanted), Present: sum([]byte(e.Present)),
			})
		}
	}
	return p, nil
}

func sum(text []byte) string {
	sum := sha256.Sum256(text)
	return hex.EncodeToString(sum[:16])
}

// ErrNoPlan reports that a file is not a saved plan.
var ErrNoPlan = errors.New("it is not a plan that `muster plan -o FILE` has saved")

// Read reads a file. The error is ErrNoPlan if it has other content, of any version.
func Read(path string) (Plan, error) {
	var p Plan
	text, err := os.ReadFile(path)
	if err != nil {
		return p, fmt.Errorf("read the plan: %w", err)
	}
	err = json.Unmarshal(text, &p)
	switch {
	case !json.Valid(text) && bytes.HasPrefix(text, []byte("{\n  \"schema\": \""+schemaPrefix)): // as Write begins
		p.Schema, err = schemaPrefix, errors.New("it is damaged: save the plan again")
	case !strings.HasPrefix(p.Schema, schemaPrefix):
		err = ErrNoPlan
	case p.Schema != Schema:
		err = fmt.Errorf("it has the format %s, and this muster reads %s: save the plan again", p.Schema, Schema)
	case err == nil:
		return p, nil
	}
	return p, fmt.Errorf("read the plan %s: %w", path, err)
}

// Replaceable returns an error if a file exists and is not a saved plan, or if its directory is missing.
func Replaceable(path string) error {
	if _, err := os.Stat(filepath.Dir(path)); err != nil {
		return fmt.Errorf("save the plan in %s: %w", path, err)
	}
	p, err := Read(path)
	if errors.Is(err, fs.ErrNotExist) || strings.HasPrefix(p.Schema, schemaPrefix) {
		return nil
	}
	if info, unknown := os.Stat(path); unknown == nil && info.Mode().IsRegular() && info.Size() == 0 { // as from mktemp
		return nil
	}
	return fmt.Errorf("%s exists and is not a saved plan, so it is not overwritten: choose another name", path)
}

// Write replaces the file at path. Only its owner can read it.
func (p Plan) Write(path string) error {
	text, err := json.MarshalIndent(p, "", "  ")
	if err == nil {
		err = atomicfile.Write(path, 0o600, append(text, '\n'))
	}
	if err != nil {
		return fmt.Errorf("save the plan: %w", err)
	}
	return nil
}
