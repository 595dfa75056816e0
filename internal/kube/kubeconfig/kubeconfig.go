// SPDX-License-Identifier: Apache-2.0

// Package kubeconfig adds a cluster to a kubeconfig file and changes nothing else
// in it: other entries, their order, unknown keys and comments stay.
package kubeconfig

import (
	"bytes"
	"encoding/base64"
	"errors"
	"fmt"
	"path/filepath"

	"go.yaml.in/yaml/v3"
)

// Entry is one cluster with one user and one context, all named Name.
type Entry struct {
	Name   string
	Server string // https://host:port
	CA     []byte // PEM
	// Cert and Key are PEM. Key is empty if the user has it and adds it.
	Cert, Key []byte
	// Plugin is a command that obtains credentials when they are needed. An entry with one
	// has no certificate.
	Plugin *Plugin
}

// Plugin is a credential plugin
// (https://kubernetes.io/docs/reference/access-authn-authz/authentication/#client-go-credential-plugins).
type Plugin struct {
	Command string
	Args    []string
	Hint    string // how to install the command
}

// TakenError reports that the file uses the name for another cluster.
type TakenError struct {
	Path   string
	Kind   string // cluster, user or context
	Name   string
	Server string // of the cluster that has the name; empty if none has
}

func (e *TakenError) Error() string {
	owner := "another cluster"
	if e.Server != "" {
		owner += ", " + e.Server
	}
	return fmt.Sprintf("%s: the %s %s belongs to %s: choose another name with --context, or remove that entry",
		e.Path, e.Kind, e.Name, owner)
}

// Existing returns the certificate and key stored under the name, if that cluster
// has one of these CAs; nil without an error if there is none.
func Existing(path, name string, ca []byte) (cert, key []byte, err error) {
	f, err := read(path)
	if err != nil {
		return nil, nil, err
	}
	if err := f.free(Entry{Name: name, CA: ca}); err != nil {
		return nil, nil, err
	}
	user := find(value(f.root, "users"), name, "user")
	return decode(user, "client-certificate-data"), decode(user, "client-key-data"), nil
}

// Trusted returns the CAs, PEM, of the cluster with this name; nil without an error if the file has
// no such cluster, or not its CAs.
func Trusted(path, name string) ([]byte, error) {
	f, err := read(path)
	if err != nil {
		return nil, err
	}
	return decode(find(value(f.root, "clusters"), name, "cluster"), "certificate-authority-data"), nil
}

// Merge adds or updates the entry and reports whether the file changed. The entry
// becomes the current context if there is none, or if use is set. The file is
// replaced atomically, with mode 0600. If the name belongs to another cluster,
// Merge returns a *TakenError and changes nothing.
func Merge(path string, e Entry, use bool) (changed bool, err error) {
	// A file that is up to date need not be writable.
	if f, err := read(path); err != nil {
		return false, err
	} else if data, err := f.merge(e, use); err != nil || data == nil {
		return false, err
	}
	unlock, err := lock(path)
	if err != nil {
		return false, err
	}
	defer func() { err = errors.Join(err, unlock()) }()
	f, err := read(path)
	if err != nil {
		return false, err
	}
	data, err := f.merge(e, use)
	if err != nil || data == nil {
		return false, err
	}
	return true, write(path, data)
}

// merge returns the new content of the file, nil if nothing changes.
func (f *file) merge(e Entry, use bool) ([]byte, error) {
	if err := f.free(e); err != nil {
		return nil, err
	}
	before, err := f.encode()
	if err != nil {
		return nil, err
	}
	f.put(e)
	if use || text(f.root, "current-context") == "" {
		set(f.root, "current-context", e.Name)
	}
	after, err := f.encode()
	if err != nil || bytes.Equal(before, after) {
		return nil, err
	}
	return after, nil
}

// Render returns a kubeconfig file with this entry only.
func Render(e Entry) ([]byte, error) {
	f := empty("")
	f.put(e)
	set(f.root, "current-context", e.Name)
	return f.encode()
}

// put adds the entry, or updates the one with its name.
func (f *file) put(e Entry) {
	put(f.root, "clusters", "cluster", e.Name, pairs{
		{"server", e.Server}, {"certificate-authority-data", encode(e.CA)},
	})
	if e.Plugin != nil {
		f.putPlugin(e.Name, *e.Plugin)
	} else {
		credentials := pairs{{"client-certificate-data", encode(e.Cert)}}
		if len(e.Key) > 0 {
			credentials = append(credentials, [2]string{"client-key-data", encode(e.Key)})
		}
		put(f.root, "users", "user", e.Name, credentials)
		remove(find(value(f.root, "users"), e.Name, "user"), "exec")
	}
	put(f.root, "contexts", "context", e.Name, pairs{{"cluster", e.Name}, {"user", e.Name}})
}

// free returns a *TakenError if another cluster uses the name: a cluster with
// other CAs or, if no cluster has the name, a user or a context.
func (f *file) free(e Entry) error {
	cluster := find(value(f.root, "clusters"), e.Name, "cluster")
	if !isNull(cluster) && !sameCluster(decode(cluster, "certificate-authority-data"), e.CA) {
		return &TakenError{f.path, "cluster", e.Name, text(cluster, "server")}
	}
	if user := find(value(f.root, "users"), e.Name, "user"); isNull(cluster) && !isNull(user) {
		return &TakenError{f.path, "user", e.Name, ""}
	}
	context := find(value(f.root, "contexts"), e.Name, "context")
	if other := text(context, "cluster"); other != "" && other != e.Name {
		return &TakenError{f.path, "context", e.Name, text(find(value(f.root, "clusters"), other, "cluster"), "server")}
	}
	return nil
}

// Path returns the file that kubectl writes to: the first one of $KUBECONFIG, or
// the default.
func Path(env, home string) string {
	for _, p := range filepath.SplitList(env) {
		if p != "" {
			return p
		}
	}
	return filepath.Join(home, ".kube", "config")
}

func encode(pem []byte) string { return base64.StdEncoding.EncodeToString(pem) }

func decode(m *yaml.Node, key string) []byte {
	v := value(m, key)
	if v == nil {
		return nil
	}
	data, err := base64.StdEncoding.DecodeString(v.Value)
	if err != nil {
		return nil
	}
	return data
}
