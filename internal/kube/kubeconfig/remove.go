// SPDX-License-Identifier: Apache-2.0

package kubeconfig

import (
	"bytes"
	"errors"
	"slices"

	"go.yaml.in/yaml/v3"
)

// Remove deletes what Merge added for the cluster with one of these CAs: each cluster that
// has it, with the user and the context of the same name. It returns their names.
// If there are none, the file is not written. The clusters named in except stay.
func Remove(path string, ca []byte, except ...string) (names []string, err error) {
	return change(path, func(f *file) []string { return f.remove(ca, except) })
}

// Servers returns the URL of each cluster with one of these CAs, by its name.
func Servers(path string, ca []byte) (map[string]string, error) {
	f, err := read(path)
	if err != nil {
		return nil, err
	}
	servers := map[string]string{}
	for _, element := range f.with(ca) {
		servers[text(element, "name")] = text(value(element, "cluster"), "server")
	}
	return servers, nil
}

// Trust has each cluster of the file that has one of these CAs, PEM, trust them and no others. It
// returns the names of the clusters that it changed. If there are none, the file is not written.
func Trust(path string, ca []byte) (names []string, err error) {
	return change(path, func(f *file) []string { return f.trust(ca) })
}

// change applies a change, which returns the names of what it has changed.
func change(path string, apply func(*file) []string) (names []string, err error) {
	// A file without a change need not be writable.
	if f, err := read(path); err != nil || len(apply(f)) == 0 {
		return nil, err
	}
	unlock, err := lock(path)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, unlock()) }()
	f, err := read(path)
	if err != nil {
		return nil, err
	}
	if names = apply(f); len(names) == 0 {
		return nil, nil
	}
	data, err := f.encode()
	if err != nil {
		return nil, err
	}
	return names, write(path, data)
}

// with returns the elements of the list of clusters that have one of these CAs.
func (f *file) with(ca []byte) []*yaml.Node {
	var found []*yaml.Node
	clusters := value(f.root, "clusters")
	if clusters == nil {
		return nil
	}
	for _, element := range clusters.Content {
		if sameCluster(decode(value(element, "cluster"), "certificate-authority-data"), ca) {
			found = append(found, element)
		}
	}
	return found
}

func (f *file) trust(ca []byte) []string {
	var names []string
	for _, element := range f.with(ca) {
		cluster := value(element, "cluster")
		if !bytes.Equal(decode(cluster, "certificate-authority-data"), ca) {
			set(cluster, "certificate-authority-data", encode(ca))
			names = append(names, text(element, "name"))
		}
	}
	return names
}

func (f *file) remove(ca []byte, except []string) []string {
	var names []string
	for _, element := range f.with(ca) {
		if name := text(element, "name"); !slices.Contains(except, name) {
			names = append(names, name)
		}
	}
	for _, name := range names {
		for _, list := range []string{"clusters", "users", "contexts"} {
			drop(value(f.root, list), name)
		}
		if text(f.root, "current-context") == name {
			set(f.root, "current-context", "")
		}
	}
	return names
}

func drop(list *yaml.Node, name string) {
	if list == nil {
		return
	}
	list.Content = slices.DeleteFunc(list.Content, func(n *yaml.Node) bool { return text(n, "name") == name })
}
