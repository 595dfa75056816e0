// SPDX-License-Identifier: Apache-2.0

package ansible

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/muster-project/muster/internal/text/textfile"
	"github.com/muster-project/muster/internal/text/yamlerror"
)

// extensions are tried in this order, and only the first match is read.
var extensions = []string{"", ".yml", ".yaml", ".json"}

// notInventory matches the names that Ansible skips in a directory (IGNORED in inventory/manager.py).
var notInventory = regexp.MustCompile(`^\.|^(host_vars|group_vars|vars_plugins)$|~$|\.(pyc|pyo|swp|bak|rpm|md|txt|rst|orig|cfg|retry)$`)

// Files returns those that Ansible reads in a directory and below, in its order.
func Files(dir string) (names []string, err error) {
	err = fs.WalkDir(os.DirFS(dir), ".", func(name string, e fs.DirEntry, err error) error {
		switch skips := name != "." && notInventory.MatchString(filepath.Base(name)); {
		case err != nil:
			return err
		case skips && e.IsDir():
			return fs.SkipDir
		case !skips && !e.IsDir():
			names = append(names, name)
		}
		return nil
	})
	return names, err
}

// ReadVars reads group_vars and host_vars in the directory of the inventory.
func (inv *Inventory) ReadVars(dir string) {
	inv.readVars(dir, "group_vars", inv.groups)
	inv.readVars(dir, "host_vars", inv.hosts)
}

func (inv *Inventory) readVars(dir, kind string, entries map[string]*entry) {
	files := map[string]bool{}
	for _, name := range inv.list(dir, kind) {
		files[name] = true
	}
	for _, name := range slices.Sorted(maps.Keys(entries)) {
		if i := slices.IndexFunc(extensions, func(ext string) bool { return files[name+ext] }); i >= 0 {
			delete(files, name+extensions[i])
			inv.readPath(dir, kind+"/"+name+extensions[i], entries[name].inFile, nil)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(files)) {
		inv.Unread = append(inv.Unread, kind+"/"+name+", which applies to no host")
	}
}

// list returns the names in a directory, without hidden files and backups.
func (inv *Inventory) list(dir, path string) (names []string) {
	found, err := os.ReadDir(filepath.Join(dir, path))
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		inv.Unread = append(inv.Unread, fmt.Sprintf("%s (%v)", path, err))
	}
	for _, e := range found {
		if !strings.HasPrefix(e.Name(), ".") && !strings.HasSuffix(e.Name(), "~") {
			names = append(names, e.Name())
		}
	}
	return names
}

// readPath reads a file or a directory. It follows links, except to the directories above.
func (inv *Inventory) readPath(dir, path string, to Vars, above []fs.FileInfo) {
	info, err := os.Stat(filepath.Join(dir, path))
	switch {
	case err != nil, slices.ContainsFunc(above, func(a fs.FileInfo) bool { return os.SameFile(a, info) }):
	case !info.IsDir():
		err = readFile(filepath.Join(dir, path), to)
	default:
		for _, name := range inv.list(dir, path) {
			if slices.Contains(extensions, filepath.Ext(name)) {
				inv.readPath(dir, path+"/"+name, to, append(above, info))
			}
		}
	}
	if err != nil {
		inv.Unread = append(inv.Unread, fmt.Sprintf("%s (%v)", path, err))
	}
}

func readFile(path string, to Vars) error {
	text, err := textfile.ReadFile(path)
	if err != nil {
		return err
	}
	if strings.HasPrefix(text, vault) {
		return errors.New("encrypted")
	}
	if line := yamlerror.NoBreakSpace([]byte(text)); line > 0 {
		return fmt.Errorf("line %d has %s", line, yamlerror.NoBreakProblem)
	}
	for dec := yaml.NewDecoder(strings.NewReader(text)); ; {
		var doc yaml.Node
		if err := dec.Decode(&doc); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return yamlerror.Locate([]byte(text), err)
		}
		vars, err := decode(doc.Content[0])
		if err != nil {
			return err
		}
		maps.Copy(to, vars)
	}
}
