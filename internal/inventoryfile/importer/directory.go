// SPDX-License-Identifier: Apache-2.0

package importer

import (
	"errors"
	"fmt"
	"path/filepath"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/muster-project/muster/internal/inventoryfile/importer/internal/ansible"
	"github.com/muster-project/muster/internal/text/textfile"
)

// readAnsible adds a text with its YAML documents to an inventory, and reports whether it is one.
func readAnsible(inv *ansible.Inventory, text string, docs []*yaml.Node) (bool, error) {
	switch {
	case len(docs) == 1 && ansible.IsYAML(docs[0]):
		return true, inv.ReadYAML(docs[0])
	case ansible.IsINI(text):
		return true, inv.ReadINI(text)
	}
	return false, nil
}

// directory reads all files of a directory as one inventory, as Ansible does.
func (r *reading) directory(dir string) error {
	names, err := ansible.Files(dir)
	if err != nil {
		return err
	}
	inv, found := ansible.New(), false
	for _, name := range names {
		inv.File = name
		is, err := readPart(inv, filepath.Join(dir, name))
		if err != nil {
			return fmt.Errorf("%s: %w", name, err)
		} else if !is {
			r.Leave(name, "it is not a static inventory of Ansible; name it as an argument if it has another format")
		}
		found = found || is
	}
	if !found {
		return errors.New("the directory has no inventory of Ansible: name the file that you want to import")
	}
	return r.kubespray(inv, dir)
}

func readPart(inv *ansible.Inventory, path string) (bool, error) {
	text, err := textfile.ReadFile(path)
	if err != nil || strings.HasPrefix(text, "#!") {
		return false, nil // the caller names it
	}
	if err := invisible(text); err != nil {
		return false, err
	}
	docs, invalid := documents(text)
	if is, err := readAnsible(inv, text, docs); is {
		return true, err
	}
	switch ext := filepath.Ext(path); {
	case ext == ".ini", ext == "" && strings.Contains(text, " ansible_"): // whose hosts get their groups in other files
		return true, inv.ReadINI(text)
	case len(docs) == 1 && len(docs[0].Content) > 1 && docs[0].Content[0].Value == "all": // only variables
		return true, inv.ReadYAML(docs[0])
	}
	if err := unknownFormat(text, invalid); !errors.Is(err, errFormat) {
		return false, err
	}
	return false, nil
}
