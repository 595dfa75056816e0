// SPDX-License-Identifier: Apache-2.0

package inventory

import (
	"bytes"
	"fmt"
	"reflect"
	"slices"

	"go.yaml.in/yaml/v3"
)

// SetKubernetes returns the text of an inventory file in dir with another version of Kubernetes. All other bytes stay
// as they are, and so does a base file. The error is that of ParseInstalled if the file has faults.
func SetKubernetes(text []byte, dir, version string) ([]byte, error) {
	want, _, err := ParseInstalled(bytes.NewReader(text), dir)
	if err != nil || want.Kubernetes == version {
		return text, err
	}
	edits := versionEdits(text, want.Kubernetes, version)
	want.Kubernetes = version
	for _, edited := range edits {
		if got, _, err := ParseInstalled(bytes.NewReader(edited), dir); err == nil && reflect.DeepEqual(got, want) {
			return edited, nil
		}
	}
	return nil, fmt.Errorf("the version cannot be changed without other changes: write `kubernetes: %s` into the file, and run `muster inventory check`", version)
}

// versionEdits returns the text with the version replaced in its entry, or else with a new entry before each of the others.
func versionEdits(text []byte, old, version string) (edits [][]byte) {
	root, fault := document(text)
	if fault != nil {
		return nil
	}
	lines := bytes.SplitAfter(text, []byte("\n"))
	split := func(at *yaml.Node) (before, rest []byte) {
		n := min(at.Line-1, len(lines))
		return bytes.Join(lines[:n], nil), bytes.Join(lines[n:], nil)
	}
	if i := keyIndex(root, "kubernetes"); i >= 0 {
		before, rest := split(root.Content[i+1])
		return [][]byte{append(before, bytes.Replace(rest, []byte(old), []byte(version), 1)...)}
	}
	end := "\n"
	if bytes.Contains(text, []byte("\r\n")) {
		end = "\r\n"
	}
	for pair := range slices.Chunk(root.Content, 2) {
		before, rest := split(pair[0])
		edits = append(edits, slices.Concat(before, []byte("kubernetes: "+version+end), rest))
	}
	slices.Reverse(edits) // not before apiVersion
	return edits
}
