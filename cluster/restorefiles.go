// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/muster-project/muster/backup"
	"github.com/muster-project/muster/internal/system/atomicfile"
	"github.com/muster-project/muster/inventory"
	backups "github.com/muster-project/muster/phases/backup"
	"github.com/muster-project/muster/templates"
)

// ExtractInventory writes the inventory of the backup to path, with the files that it refers to.
// It is not used at once: its hosts may still run, and the new machines have other addresses. events has
// what was written, and what a person has to read before.
func ExtractInventory(a *backup.Archive, path string, o RestoreOptions, events func(Event)) error {
	inv, err := backupInventory(a)
	if err != nil {
		return err
	}
	c := &Cluster{Inventory: inv, Options: Options{Events: events}}
	if err := c.checkAuthor(a, o.Kubeconfig, o.Unverified); err != nil {
		return err
	}
	text, err := readBackup(a, templates.InventoryPath)
	if err != nil {
		return err
	}
	files, err := referredFiles(a, inv)
	if err != nil {
		return err
	}
	for _, f := range files {
		if err := c.extractReferred(f, path); err != nil {
			return fmt.Errorf("write %s of the backup's inventory: %w", f.Path, err)
		}
	}
	if err := atomicfile.Write(path, 0o644, text); err != nil { // last: without it, the same command continues
		return fmt.Errorf("write the inventory of the backup: %w", err)
	}
	next := fmt.Sprintf("wrote %s, the inventory of the backup: set the addresses and logins of the new machines in it, then run the same command again\n", path)
	if !o.Drill {
		next += "to practice while the cluster runs, add --drill\n"
	}
	if uses := localUses(inv); len(uses) > 0 {
		next += "read it first, because it uses these files and variables of this computer:\n  " + strings.Join(uses, "\n  ") + "\n"
	}
	c.emit(EventAchieved, strings.TrimSpace(next))
	return nil
}

// referredFiles returns the files that the inventory of the backup refers to, with their content.
func referredFiles(a *backup.Archive, inv inventory.Inventory) ([]inventory.TextFile, error) {
	referred, err := readBackup(a, templates.InventoryFilesPath)
	if err != nil {
		return nil, err
	}
	var files backups.InventoryFiles
	if err := json.Unmarshal(referred, &files); err != nil {
		return nil, fmt.Errorf("the files of the backup's inventory: %w", err)
	}
	all := []inventory.TextFile{{Path: inv.API.Audit.Path, Text: files.Audit}, {Path: inv.API.OIDC.CA.Path, Text: files.OIDCCA}}
	for i, text := range files.Manifests[:min(len(files.Manifests), len(inv.Network.Manifests))] {
		all = append(all, inventory.TextFile{Path: inv.Network.Manifests[i].Path, Text: text})
	}
	for _, s := range inv.Registries.Servers {
		all = append(all, inventory.TextFile{Path: s.CA.Path, Text: files.RegistryCAs[s.Name]})
	}
	for i, a := range inv.Attachments() {
		if i >= len(files.Attachments) || files.Attachments[i] < 0 || files.Attachments[i] >= len(files.Contents) {
			return nil, fmt.Errorf("the backup lacks %s, to which its inventory refers: use another backup, or your own inventory", a.Path)
		}
		if !slices.ContainsFunc(all, func(f inventory.TextFile) bool { return f.Path == a.Path }) {
			all = append(all, inventory.TextFile{Path: a.Path, Text: string(files.Contents[files.Attachments[i]])})
		}
	}
	public := make(map[string]bool)
	for i, a := range inv.Attachments() {
		public[a.Path] = public[a.Path] || slices.Contains(files.Public, i)
	}
	for i, f := range all {
		all[i].Private = !public[f.Path]
	}
	return slices.DeleteFunc(all, func(f inventory.TextFile) bool { return f.Path == "" || f.Text == "" }), nil
}

// extractReferred writes a file of the inventory at path, and reports where. If it cannot have its own
// name, it is written beside the inventory, with a name that depends only on its content.
func (c *Cluster) extractReferred(f inventory.TextFile, path string) error {
	dir := filepath.Dir(path)
	created, refused := createBelow(dir, f, filepath.Base(path))
	if refused == nil {
		if created {
			c.emit(EventAchieved, "wrote "+filepath.Join(dir, f.Path))
		}
		return nil
	}
	name := fmt.Sprintf("restored-%.6x", sha256.Sum256([]byte(f.Text)))
	if err := atomicfile.Write(filepath.Join(dir, name), sourceMode(f), []byte(f.Text)); err != nil {
		return err
	}
	c.emit(EventAchieved, fmt.Sprintf("wrote %s instead of %s (%v): to use it, write %s there in %s", filepath.Join(dir, name), f.Path, refused, name, path))
	return nil
}

// createBelow creates a file below dir, unless it is there with the same content. The author of a
// backup chooses the name, so it replaces no file, follows no link out of dir, and creates nothing
// hidden: dir may be the home directory, where .ssh/config and .profile run commands.
func createBelow(dir string, f inventory.TextFile, reserved string) (created bool, err error) {
	name := filepath.Clean(f.Path)
	switch {
	case !filepath.IsLocal(name):
		return false, errors.New("it is not below the directory of the inventory")
	case strings.Contains("/"+filepath.ToSlash(name), "/."):
		return false, errors.New("it is a hidden file")
	case strings.HasPrefix(filepath.ToSlash(name)+"/", reserved+"/"):
		return false, errors.New("the inventory has that name")
	}
	root, err := os.OpenRoot(dir)
	if err != nil {
		return false, err
	}
	defer root.Close()
	if err := root.MkdirAll(filepath.Dir(name), 0o755); err != nil {
		return false, err
	}
	file, err := root.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if errors.Is(err, fs.ErrExist) {
		if has, err := root.ReadFile(name); err == nil && string(has) == f.Text {
			return false, nil
		}
		return false, errors.New("it exists with other content")
	} else if err != nil {
		return false, err
	}
	_, err = file.WriteString(f.Text)
	return true, errors.Join(err, file.Chmod(sourceMode(f)), file.Sync(), file.Close())
}

// sourceMode returns the mode of an extracted file, from which that of its copy on the hosts may follow.
func sourceMode(f inventory.TextFile) fs.FileMode {
	if f.Private {
		return 0o600
	}
	return 0o644
}

// localUses describes the files and variables of this computer that an inventory has muster write
// to, log in with, or send to its hosts. An inventory has no key that runs a command here.
func localUses(inv inventory.Inventory) []string {
	var all []string
	for _, h := range inv.Hosts {
		for hop := &h.SSH; hop != nil; hop = hop.Bastion {
			for _, key := range hop.Keys {
				all = append(all, "logs in with "+key)
			}
			if len(hop.KnownHosts) > 0 {
				all = append(all, "adds host keys to "+hop.KnownHosts[0])
			}
		}
	}
	for _, s := range inv.Registries.Servers {
		if s.Password.File+s.Password.Variable != "" {
			all = append(all, "sends "+s.Password.Source()+" to the hosts, as the password of "+s.Name)
		}
	}
	for _, p := range inv.Pools {
		all = append(all, "sends "+p.Template.SSH.Keys[0]+" to the control planes")
	}
	for _, a := range inv.Attachments() {
		all = append(all, "sends "+a.Path+" to the hosts")
	}
	for _, path := range inv.Settings.Images {
		all = append(all, "sends the images in "+path+" to the hosts")
	}
	if ca := inv.Certificates.CA; ca != nil {
		all = append(all, "sends "+ca.KeyFile+" to a control plane without the CA")
	}
	slices.Sort(all)
	return slices.Compact(all)
}
