// SPDX-License-Identifier: Apache-2.0

// Package encryption reads and writes the API server's EncryptionConfiguration: the keys
// with which it encrypts Secrets in etcd.
//
// The provider is secretbox (XSalsa20 and Poly1305), with keys of 32 bytes. Kubernetes'
// documentation calls it strong, and the others for local keys not recommended: AES-CBC can
// be attacked by its padding, and AES-GCM with random nonces needs a new key every 200,000
// writes (https://kubernetes.io/docs/tasks/administer-cluster/encrypt-data/#providers).
//
// The package runs on hosts, so it imports nothing large.
package encryption

import (
	"bytes"
	"crypto/rand"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/muster-project/muster/internal/metrics"
)

// Path is the file on control planes. It has the same content on all of them.
const Path = "/etc/kubernetes/encryption.json"

// None is the name of the provider that does not encrypt. It reads Secrets that were
// written before the cluster had keys.
const None = "identity"

// Key is a provider: a key, or None.
type Key struct {
	Name   string
	Secret []byte // 32 bytes; empty for None
}

// keyTime is the format of a key's name, the time when it was created in UTC. A name is
// part of each Secret in etcd, and is never used again.
const keyTime = "20060102-150405"

// NewName returns the name of a key that is created now. It is greater than the name of
// the newest key, even if that was created by a clock that is ahead.
func NewName(newest string, now time.Time) string {
	if last, ok := Created(newest); ok && !now.Truncate(time.Second).After(last) {
		now = last.Add(time.Second)
	}
	return now.UTC().Format(keyTime)
}

// Created returns when a key was created; ok is false for None and unknown names.
func Created(name string) (created time.Time, ok bool) {
	created, err := time.Parse(keyTime, name)
	return created, err == nil
}

// NewKey creates a key.
func NewKey(name string) Key {
	secret := make([]byte, 32)
	_, _ = rand.Read(secret) // never returns an error
	return Key{name, secret}
}

// The types of the file (k8s.io/apiserver/pkg/apis/apiserver/v1, EncryptionConfiguration).
type (
	configuration struct {
		APIVersion string     `json:"apiVersion"`
		Kind       string     `json:"kind"`
		Resources  []resource `json:"resources"`
	}
	resource struct {
		Resources []string   `json:"resources"`
		Providers []provider `json:"providers"`
	}
	provider struct {
		Secretbox *secretbox `json:"secretbox,omitempty"`
		AESCBC    *secretbox `json:"aescbc,omitempty"`
		AESGCM    *secretbox `json:"aesgcm,omitempty"`
		Identity  *struct{}  `json:"identity,omitempty"`
	}
	secretbox struct {
		Keys []key `json:"keys"`
	}
	key struct {
		Name   string `json:"name"`
		Secret []byte `json:"secret"`
	}
)

// Render returns the file. The first key encrypts, and all of them decrypt.
func Render(keys []Key) ([]byte, error) {
	r := resource{Resources: []string{"secrets"}}
	for _, k := range keys {
		r.Providers = append(r.Providers, providerOf(k))
	}
	out, err := json.MarshalIndent(configuration{"apiserver.config.k8s.io/v1", "EncryptionConfiguration", []resource{r}}, "", "  ")
	return append(out, '\n'), err
}

// Parse returns the keys of a file that Render has written. Errors have no part of the
// file, which is secret.
func Parse(data []byte) ([]Key, error) {
	var c configuration
	dec := json.NewDecoder(bytes.NewReader(data))
	dec.DisallowUnknownFields()
	if err := dec.Decode(&c); err != nil {
		return nil, errors.New("it is not a configuration that muster has written")
	}
	if len(c.Resources) != 1 || len(c.Resources[0].Providers) == 0 {
		return nil, errors.New("it has no keys")
	}
	var keys []Key
	for _, p := range c.Resources[0].Providers {
		own := p.keys()
		if len(own) != 1 {
			return nil, errors.New("it has a provider that muster has not written")
		}
		keys = append(keys, own[0])
	}
	return keys, nil
}

// Names returns the names of keys, in their order.
func Names(keys []Key) []string {
	names := make([]string, len(keys))
	for i, k := range keys {
		names[i] = k.Name
	}
	return names
}

// Hash returns the hash by which an API server reports which file it uses
// (k8s.io/apiserver/pkg/server/options/encryptionconfig, computeEncryptionConfigHash).
func Hash(file []byte) string { return fmt.Sprintf("sha256:%x", sha256.Sum256(file)) }

// lastLoaded is the metric with the hash of the file that an API server uses
// (k8s.io/apiserver/pkg/server/options/encryptionconfig/metrics).
const lastLoaded = "apiserver_encryption_config_controller_last_config_info"

// Loaded returns the hash of the file that an API server uses, from its metrics in the text
// format; "" if it uses none.
func Loaded(text []byte) string {
	for labels := range metrics.Labels(text, lastLoaded) {
		if hash, ok := labels["hash"]; ok {
			return hash
		}
	}
	return ""
}
