// SPDX-License-Identifier: Apache-2.0

// Package render runs Kustomize.
package render

import (
	"io/fs"
	"path"
	"strings"

	"sigs.k8s.io/kustomize/api/krusty"
	"sigs.k8s.io/kustomize/kyaml/filesys"

	"github.com/muster-project/muster/internal/kube/kustomization"
)

// Manifest returns what `kubectl kustomize` prints. It reads no other file, and runs no plugin.
func Manifest(f kustomization.Files) (string, error) {
	options := krusty.MakeDefaultOptions()
	options.Reorder = krusty.ReorderOptionUnspecified
	objects, err := krusty.MakeKustomizer(options).Run(memory{filesys.MakeFsInMemory(), f.Content}, path.Dir("/"+f.Top))
	if err != nil {
		return "", err
	}
	text, err := objects.AsYaml()
	return string(text), err
}

// Attachment returns the manifest of a packed kustomization, and any other text as it is. It decrypts nothing.
func Attachment(text string) (string, error) {
	if !kustomization.IsPacked(text) {
		return text, nil
	}
	files, err := kustomization.Unpack(text)
	if err != nil {
		return "", err
	}
	return Manifest(files)
}

// memory serves the files, and is empty otherwise. The library's own file system refuses names with a space or a plus sign.
type memory struct {
	filesys.FileSystem
	content map[string]string
}

func (m memory) ReadFile(name string) ([]byte, error) {
	text, has := m.content[path.Join("/", name)[1:]]
	if !has {
		return nil, &fs.PathError{Op: "read", Path: name, Err: fs.ErrNotExist}
	}
	return []byte(text), nil
}

func (m memory) IsDir(name string) bool {
	prefix := strings.TrimSuffix(path.Join("/", name), "/") + "/"
	for file := range m.content {
		if strings.HasPrefix("/"+file, prefix) {
			return true
		}
	}
	return false
}

func (m memory) Exists(name string) bool {
	_, _, err := m.CleanedAbs(name)
	return err == nil
}

func (m memory) CleanedAbs(name string) (dir filesys.ConfirmedDir, file string, err error) {
	name = path.Join("/", name)
	if _, err = m.ReadFile(name); err != nil && m.IsDir(name) {
		return filesys.ConfirmedDir(name), "", nil
	}
	return filesys.ConfirmedDir(path.Dir(name)), path.Base(name), err
}
