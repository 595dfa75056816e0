// SPDX-License-Identifier: Apache-2.0

// Package kustomization collects the local files of a kustomization, so that a backup has them and no plan reads others.
// It does not import Kustomize, which would double the size of the binaries on the hosts.
package kustomization

import (
	"archive/tar"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/muster-project/muster/internal/text/textfile"
)

// In returns the path of the kustomization in a directory, or "".
func In(dir string) string {
	for _, name := range []string{"kustomization.yaml", "kustomization.yml", "Kustomization"} {
		if info, err := os.Stat(filepath.Join(dir, name)); err == nil && !info.IsDir() {
			return filepath.Join(dir, name)
		}
	}
	return ""
}

// Files are those that a kustomization needs, by their paths below a directory that has them all.
type Files struct {
	Top     string // the path of the kustomization
	Content map[string]string
}

// Fields that name files (sigs.k8s.io/kustomize/api/types). Those of plugins name more kustomizations or configurations, or have them inline.
var (
	resourceFields = []string{"resources", "bases", "components", "crds", "configurations", "patchesStrategicMerge", "files", "envs", "env"}
	pluginFields   = []string{"generators", "transformers", "validators"}
	// pathFields name files, or else fields of objects.
	pathFields = []string{"path", "paths", "targetFilePath"}
	// userFields have keys that a user chooses.
	userFields = []string{"metadata", "commonLabels", "commonAnnotations", "labels", "annotations", "pairs"}
)

type collector struct {
	content map[string]string // by absolute path
	room    int64
}

// Read returns the files of a kustomization, and their paths on this computer. It refuses more bytes than a limit.
func Read(file string, limit int64) (f Files, paths []string, err error) {
	if file, err = filepath.Abs(file); err != nil {
		return f, nil, err
	}
	c := collector{content: map[string]string{}, room: limit}
	if err := c.add(file, true, false); err != nil {
		return f, nil, err
	}
	paths = slices.Sorted(maps.Keys(c.content))
	common := filepath.Dir(file)
	for common != "/" && slices.ContainsFunc(paths, func(p string) bool { return !strings.HasPrefix(p, common+"/") }) {
		common = filepath.Dir(common)
	}
	f = Files{Top: strings.TrimPrefix(file[len(common):], "/"), Content: map[string]string{}}
	for name, text := range c.content {
		f.Content[strings.TrimPrefix(name[len(common):], "/")] = text
	}
	return f, paths, nil
}

// add reads a file. refers is set if it can name others, and plugins if its resources can, too.
func (c *collector) add(file string, refers, plugins bool) error {
	if _, has := c.content[file]; has {
		return nil
	}
	info, err := os.Stat(file)
	switch {
	case err != nil:
		return err
	case info.IsDir() && In(file) != "":
		return c.add(In(file), true, refers)
	case !info.Mode().IsRegular():
		return fmt.Errorf("%s is neither a file nor a directory with a kustomization", file)
	case info.Size() > c.room:
		return fmt.Errorf("its files are too large with %s: split it", file)
	}
	data, err := os.ReadFile(file)
	if c.content[file], c.room = string(data), c.room-info.Size(); err != nil || !refers {
		return err
	}
	if err := c.follow(string(data), filepath.Dir(file), plugins); err != nil {
		return fmt.Errorf("%s: %w", filepath.Base(file), err)
	}
	return nil
}

// follow adds the files that the documents of a text name.
func (c *collector) follow(text, dir string, plugins bool) error {
	for documents := yaml.NewDecoder(strings.NewReader(textfile.Decode(text))); ; {
		var root yaml.Node
		if err := documents.Decode(&root); errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		if err := c.walk(&root, "", dir, plugins); err != nil {
			return err
		}
	}
}

func (c *collector) walk(n *yaml.Node, field, dir string, plugins bool) error {
	if n.Kind == yaml.ScalarNode && n.Tag != "!!null" {
		return c.value(n.Value, field, dir, plugins)
	}
	for i, below := range n.Content {
		if n.Kind == yaml.MappingNode {
			if field = n.Content[i-i%2].Value; i%2 == 0 || slices.Contains(userFields, field) {
				continue
			}
		}
		if field == "helmCharts" || field == "helmChartInflationGenerator" {
			return fmt.Errorf("%s would run helm: list the charts under the inventory's key charts", field)
		}
		if err := c.walk(below, field, dir, plugins); err != nil {
			return err
		}
	}
	return nil
}

func (c *collector) value(name, field, dir string, plugins bool) error {
	isPlugin, isPath := slices.Contains(pluginFields, field), slices.Contains(pathFields, field)
	inline := strings.Contains(name, "\n") || strings.HasPrefix(name, "{")
	if _, file, keyed := strings.Cut(name, "="); keyed && field == "files" {
		name = file
	}
	_, missing := os.Stat(filepath.Join(dir, name))
	switch {
	case inline && isPlugin:
		return c.follow(name, dir, false)
	case inline, !isPlugin && !isPath && !slices.Contains(resourceFields, field):
		return nil
	case strings.Contains(name, "://"), missing != nil && !isPath, filepath.IsAbs(name) && !isPath:
		return fmt.Errorf("%s has %s, which is not the relative path of a file: correct it; muster downloads nothing, so copy a remote one here", field, name)
	case isPath && (missing != nil || filepath.IsAbs(name) || !isFile(filepath.Join(dir, name))):
		return nil
	}
	return c.add(filepath.Join(dir, name), isPlugin || plugins && field == "resources", false)
}

func isFile(name string) bool {
	info, err := os.Stat(name)
	return err == nil && info.Mode().IsRegular()
}

// Pack returns a tar archive that begins with the kustomization, and depends only on the names and contents of the files.
func (f Files) Pack() (string, error) {
	var archive strings.Builder
	w := tar.NewWriter(&archive)
	others := slices.DeleteFunc(slices.Sorted(maps.Keys(f.Content)), func(name string) bool { return name == f.Top })
	for _, name := range append([]string{f.Top}, others...) {
		invalid := w.WriteHeader(&tar.Header{Name: name, Mode: 0o600, Size: int64(len(f.Content[name]))})
		if _, err := io.WriteString(w, f.Content[name]); invalid != nil || err != nil {
			return "", errors.Join(invalid, err)
		}
	}
	err := w.Close()
	return archive.String(), err
}

// IsPacked reports whether a file is a tar archive, as a result of Pack is.
func IsPacked(data string) bool {
	const magicAt = 257
	return len(data) > magicAt && strings.HasPrefix(data[magicAt:], "ustar\x00")
}

// Unpack is the inverse of Pack.
func Unpack(data string) (Files, error) {
	f := Files{Content: map[string]string{}}
	for r := tar.NewReader(strings.NewReader(data)); ; {
		header, err := r.Next()
		if errors.Is(err, io.EOF) && strings.HasPrefix(strings.ToLower(path.Base(f.Top)), "kustomization") {
			return f, nil
		} else if err != nil {
			return f, fmt.Errorf("it is an archive, and not one in which muster has stored a kustomization: %w", err)
		}
		content, err := io.ReadAll(io.LimitReader(r, int64(len(data)))) // a sparse file may claim any size
		if err != nil {
			return f, err
		}
		if f.Content[header.Name] = string(content); f.Top == "" {
			f.Top = header.Name
		}
	}
}
