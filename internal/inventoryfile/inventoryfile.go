// SPDX-License-Identifier: Apache-2.0

// Package inventoryfile reads and replaces inventory files on the operator's computer.
package inventoryfile

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"

	"github.com/muster-project/muster/internal/system/atomicfile"
	"github.com/muster-project/muster/inventory"
)

// Variable is the environment variable that names the inventory file.
const Variable = "MUSTER_INVENTORY"

// Default is the inventory file of commands without --file.
func Default() string { return cmp.Or(os.Getenv(Variable), "muster.yaml") }

// Read reads an inventory file. Its faults keep their type.
func Read(path string) (inventory.Inventory, error) {
	inv, _, err := ReadText(path)
	return inv, err
}

// ReadText also returns the content of the file.
func ReadText(path string) (inventory.Inventory, []byte, error) {
	return parseFile(path, func(in io.Reader, dir string) (inventory.Inventory, []byte, error) {
		var text bytes.Buffer
		inv, err := inventory.ParseIn(io.TeeReader(in, &text), dir)
		return inv, text.Bytes(), err
	})
}

// ReadInstalled reads the inventory file of a cluster, whose version of Kubernetes may be retired. The text that it
// returns is for backups, and needs no base file.
func ReadInstalled(path string) (inventory.Inventory, []byte, error) {
	return parseFile(path, inventory.ParseInstalled)
}

func parseFile(path string, parse func(in io.Reader, dir string) (inventory.Inventory, []byte, error)) (inventory.Inventory, []byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return inventory.Inventory{}, nil, fmt.Errorf("read the inventory: %w; name another file with --file", err)
	}
	defer f.Close()
	inv, text, err := parse(f, Dir(path))
	if err != nil {
		return inventory.Inventory{}, nil, fmt.Errorf("%s: %w", path, err)
	}
	return inv, text, nil
}

// Dir returns the directory where the relative paths of an inventory file begin.
func Dir(path string) string {
	if info, err := os.Stat(path); err == nil && !info.Mode().IsRegular() {
		return "." // a pipe is in no directory
	}
	return filepath.Dir(path)
}

// Replace writes a file of the operator, which may be a link, with its former mode.
func Replace(name string, text []byte) error {
	file, err := filepath.EvalSymlinks(name)
	if err != nil {
		return err
	}
	info, err := os.Stat(file)
	if err != nil {
		return err
	}
	return atomicfile.Write(file, info.Mode().Perm(), text)
}

// IsName reports whether an argument looks like an inventory file's name.
func IsName(arg string) bool {
	return slices.Contains([]string{".yaml", ".yml"}, filepath.Ext(arg))
}
