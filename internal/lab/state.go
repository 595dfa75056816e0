// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"slices"

	"github.com/muster-project/muster/internal/system/atomicfile"
	"github.com/muster-project/muster/internal/system/computer"
	"github.com/muster-project/muster/internal/system/userdir"
)

// record is lab.json: what must stay the same each time a lab is started.
type record struct {
	Name        string          `json:"name"`
	Kubernetes  string          `json:"kubernetes"`
	Bare        bool            `json:"bare,omitempty"`
	DualStack   bool            `json:"dualStack,omitempty"`
	SourceCheck bool            `json:"sourceCheck,omitempty"`
	SmallKernel bool            `json:"smallKernel,omitempty"`
	Driver      computer.Driver `json:"driver"`
	APIPort     int             `json:"apiPort,omitempty"`
	Machines    []machineRecord `json:"machines"` // sorted by address
}

type machineRecord struct {
	Name      string     `json:"name"`
	Roles     []string   `json:"roles"`
	Address   netip.Addr `json:"address"`
	MemoryMiB int        `json:"memoryMiB"`
	Spare     bool       `json:"spare,omitempty"`
	System    string     `json:"system,omitempty"` // empty is the default
	Core      int        `json:"core"`             // number of the one processor it runs on
	SSHPort   int        `json:"sshPort"`          // on 127.0.0.1
	HostKey   string     `json:"hostKey"`          // its public key, as in known_hosts
}

// system returns the machine's system, whose name load has checked.
func (m machineRecord) system() system {
	s, _ := systemNamed(m.System)
	return s
}

// systemOf returns the system of a machine as the lab's driver runs it.
func (r *record) systemOf(m machineRecord) system {
	s := m.system()
	s.qemu = s.qemu || r.Driver == computer.QEMU
	return s
}

// stateRoot is the directory that holds one directory per lab.
func stateRoot() (string, error) { return userdir.State("lab") }

// labDir is where one lab lives.
type labDir string

func dirOf(name string) (labDir, error) {
	if err := checkName(name); err != nil {
		return "", err
	}
	root, err := stateRoot()
	return labDir(filepath.Join(root, name)), err
}

func (d labDir) path(parts ...string) string {
	return filepath.Join(append([]string{string(d)}, parts...)...)
}

func (d labDir) machine(name string, parts ...string) string {
	return d.path(append([]string{"machines", name}, parts...)...)
}

// load reads lab.json; fs.ErrNotExist when there is no such lab.
func (d labDir) load() (record, error) {
	var r record
	data, err := os.ReadFile(d.path("lab.json"))
	if err != nil {
		return r, err
	}
	err = json.Unmarshal(data, &r)
	for _, m := range r.Machines {
		if _, unknown := systemNamed(m.System); err == nil {
			err = unknown
		}
	}
	if err != nil {
		return r, fmt.Errorf("read %s: %w: remove the lab with \"muster lab down --name %s\"", d.path("lab.json"), err, filepath.Base(string(d)))
	}
	return r, nil
}

func (d labDir) save(r record) error {
	data, err := json.MarshalIndent(r, "", "  ")
	if err != nil {
		return fmt.Errorf("write %s: %w", d.path("lab.json"), err)
	}
	return atomicfile.Write(d.path("lab.json"), 0o600, append(data, '\n'))
}

// names lists the labs that have a directory, sorted.
func names() ([]string, error) {
	root, err := stateRoot()
	if err != nil {
		return nil, err
	}
	entries, err := os.ReadDir(root)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	var found []string
	for _, e := range entries {
		if e.IsDir() && checkName(e.Name()) == nil {
			found = append(found, e.Name())
		}
	}
	slices.Sort(found)
	return found, err
}
