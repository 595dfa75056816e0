// SPDX-License-Identifier: Apache-2.0

package encryption

import (
	"encoding/json"
	"errors"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"
)

// Import returns the keys of a configuration that an administrator has written, in YAML or JSON. Their
// names have the form PROVIDER:NAME. They only serve until all Secrets are written with a key of muster's.
// Errors have no part of the file, which is secret.
func Import(data []byte) ([]Key, error) {
	var document any
	var c configuration
	err := yaml.Unmarshal(data, &document)
	if err == nil {
		data, err = json.Marshal(document)
	}
	if err != nil || json.Unmarshal(data, &c) != nil || len(c.Resources) == 0 {
		return nil, errors.New("it is not an EncryptionConfiguration")
	}
	if len(c.Resources) != 1 || !slices.Equal(c.Resources[0].Resources, []string{"secrets"}) {
		return nil, errors.New("it is for other resources than Secrets")
	}
	var keys []Key
	for _, p := range c.Resources[0].Providers {
		if len(p.keys()) == 0 {
			return nil, errors.New("it has another provider than aescbc, aesgcm, secretbox and identity")
		}
		keys = append(keys, p.keys()...)
	}
	if len(keys) == 0 {
		return nil, errors.New("it has no keys")
	}
	return keys, nil
}

func isImported(name string) bool { return strings.Contains(name, ":") }

// keys returns those of a provider; none if it is of an unknown kind, or a key has a wrong length.
func (p provider) keys() []Key {
	var all []Key
	if p.Identity != nil {
		all = append(all, Key{Name: None})
	}
	for _, of := range []struct {
		kind    string
		list    *secretbox
		lengths []int // in bytes
	}{{"secretbox", p.Secretbox, []int{32}}, {"aescbc", p.AESCBC, []int{16, 24, 32}}, {"aesgcm", p.AESGCM, []int{16, 24, 32}}} {
		if of.list == nil {
			continue
		}
		for _, k := range of.list.Keys {
			if !slices.Contains(of.lengths, len(k.Secret)) {
				return nil
			}
			if _, own := Created(k.Name); !own || of.list != p.Secretbox {
				k.Name = of.kind + ":" + k.Name
			}
			all = append(all, Key(k))
		}
	}
	return all
}

// providerOf is the inverse of provider.keys.
func providerOf(k Key) provider {
	kind, name, imported := strings.Cut(k.Name, ":")
	if !imported {
		name = k.Name
	}
	list := &secretbox{[]key{{name, k.Secret}}}
	switch kind {
	case None:
		return provider{Identity: &struct{}{}}
	case "aescbc":
		return provider{AESCBC: list}
	case "aesgcm":
		return provider{AESGCM: list}
	}
	return provider{Secretbox: list}
}
