// SPDX-License-Identifier: Apache-2.0

package kubeconfig

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"reflect"

	"go.yaml.in/yaml/v3"

	"github.com/muster-project/muster/internal/system/atomicfile"
	"github.com/muster-project/muster/internal/text/yamlerror"
)

// file is a kubeconfig file as YAML nodes, which keep comments, order and unknown
// keys.
type file struct {
	path string
	doc  *yaml.Node
	root *yaml.Node // the mapping in doc
}

func empty(path string) *file {
	root := &yaml.Node{Kind: yaml.MappingNode}
	set(root, "apiVersion", "v1")
	set(root, "kind", "Config")
	return &file{path, &yaml.Node{Kind: yaml.DocumentNode, Content: []*yaml.Node{root}}, root}
}

// read parses the file. A missing or empty file is an empty kubeconfig; a file
// that cannot be changed without loss is an error.
func read(path string) (*file, error) {
	data, err := os.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) || (err == nil && len(bytes.TrimSpace(data)) == 0) {
		return empty(path), nil
	}
	if err != nil {
		return nil, fmt.Errorf("read kubeconfig: %w; name another file with --kubeconfig", err)
	}
	f, err := parse(data)
	if err != nil {
		return nil, fmt.Errorf("%s was left as it is: %w; name another file with --kubeconfig", path, err)
	}
	f.path = path
	return f, nil
}

func parse(data []byte) (*file, error) {
	var doc, more yaml.Node
	dec := yaml.NewDecoder(bytes.NewReader(data))
	if err := dec.Decode(&doc); errors.Is(err, io.EOF) {
		return nil, errors.New("it holds only comments")
	} else if err != nil {
		return nil, fmt.Errorf("it is not YAML: %w", yamlerror.Locate(data, err))
	}
	if err := dec.Decode(&more); !errors.Is(err, io.EOF) {
		return nil, errors.New("it holds more than one YAML document")
	}
	root := doc.Content[0]
	if root.Kind != yaml.MappingNode {
		return nil, errors.New("it is not a kubeconfig file")
	}
	if hasAnchor(&doc) {
		// A change behind an anchor would change every entry that refers to it.
		return nil, errors.New("it uses YAML anchors")
	}
	for _, list := range [][2]string{{"clusters", "cluster"}, {"users", "user"}, {"contexts", "context"}} {
		if err := checkList(value(root, list[0]), list[1]); err != nil {
			return nil, fmt.Errorf("%s: %w", list[0], err)
		}
	}
	f := &file{doc: &doc, root: root}
	return f, f.survives(data)
}

// survives returns an error if the encoder would change the file's meaning, or if
// the file is invalid, for example with a duplicate key.
func (f *file) survives(data []byte) error {
	var before, after any
	if err := yaml.Unmarshal(data, &before); err != nil {
		return fmt.Errorf("it is not valid: %w", err)
	}
	again, err := f.encode()
	if err != nil {
		return err
	}
	if err := yaml.Unmarshal(again, &after); err != nil || !reflect.DeepEqual(before, after) {
		return errors.New("it uses rare YAML syntax that rewriting would change")
	}
	return nil
}

// checkList returns an error unless list holds named bodies.
func checkList(list *yaml.Node, body string) error {
	if isNull(list) {
		return nil
	}
	if list.Kind != yaml.SequenceNode {
		return fmt.Errorf("line %d: not a list", list.Line)
	}
	for _, element := range list.Content {
		b := value(element, body)
		if element.Kind != yaml.MappingNode || (!isNull(b) && b.Kind != yaml.MappingNode) {
			return fmt.Errorf("line %d: not a %s with its name", element.Line, body)
		}
	}
	return nil
}

func hasAnchor(n *yaml.Node) bool {
	if n.Kind == yaml.AliasNode || n.Anchor != "" {
		return true
	}
	for _, c := range n.Content {
		if hasAnchor(c) {
			return true
		}
	}
	return false
}

// encode formats the file as kubectl does.
func (f *file) encode() ([]byte, error) {
	var out bytes.Buffer
	enc := yaml.NewEncoder(&out)
	enc.SetIndent(2)
	enc.CompactSeqIndent()
	if err := errors.Join(enc.Encode(f.doc), enc.Close()); err != nil {
		return nil, fmt.Errorf("encode kubeconfig: %w", err)
	}
	return out.Bytes(), nil
}

// lock creates the lock file that kubectl uses too (client-go,
// tools/clientcmd/loader.go, lockFile), so that neither program loses the other's
// changes. It also creates the directory.
func lock(path string) (unlock func() error, err error) {
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		return nil, unwritable(path, err)
	}
	name := path + ".lock"
	f, err := os.OpenFile(name, os.O_CREATE|os.O_EXCL, 0)
	if errors.Is(err, fs.ErrExist) {
		return nil, fmt.Errorf("%s is there: another program is changing %s; run `muster kubeconfig` again, and remove that file first if nothing else runs",
			name, path)
	}
	if err != nil {
		return nil, unwritable(path, err)
	}
	return func() error { return errors.Join(f.Close(), os.Remove(name)) }, nil
}

// unwritable wraps the error of a write. It drops the path of the cause, which is
// that of a temporary file.
func unwritable(path string, err error) error {
	var cause *fs.PathError
	if errors.As(err, &cause) {
		err = cause.Err
	}
	return fmt.Errorf("write kubeconfig %s: %w; name another file with --kubeconfig", path, err)
}

// write replaces the file, or the target of a symbolic link, atomically.
func write(path string, data []byte) error {
	if _, err := os.Lstat(path); err == nil {
		if path, err = filepath.EvalSymlinks(path); err != nil {
			return unwritable(path, err)
		}
	}
	if err := atomicfile.Write(path, 0o600, data); err != nil {
		return unwritable(path, err)
	}
	return nil
}
