// SPDX-License-Identifier: Apache-2.0

// Package sops recognizes YAML and JSON that sops has encrypted, and decrypts it with the operator's own program and keys.
package sops

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"time"

	"go.yaml.in/yaml/v3"
)

// marker begins each encrypted value.
const marker = "ENC[AES256_GCM,"

// Encrypted reports whether a text needs Decrypt. A SopsSecret does not: an operator decrypts it in the cluster.
func Encrypted(text string) bool {
	var first struct {
		Kind string
		Sops struct{ MAC string }
	}
	if strings.Contains(text, marker) {
		_ = yaml.Unmarshal([]byte(text), &first) // it decodes what it can
	}
	return strings.HasPrefix(first.Sops.MAC, marker) && first.Kind != "SopsSecret"
}

// Kinds returns the kinds of the documents that have an encrypted value. The kind itself may be one.
func Kinds(encrypted, plain string) (kinds []string) {
	before, after := yaml.NewDecoder(strings.NewReader(encrypted)), yaml.NewDecoder(strings.NewReader(plain))
	for {
		var fields map[string]yaml.Node
		var object struct{ Kind string }
		if before.Decode(&fields) != nil || after.Decode(&object) != nil {
			return kinds
		}
		delete(fields, "sops")
		if slices.ContainsFunc(slices.Collect(maps.Values(fields)), hasCiphertext) {
			kinds = append(kinds, object.Kind)
		}
	}
}

func hasCiphertext(n yaml.Node) bool {
	return strings.HasPrefix(n.Value, marker) || slices.ContainsFunc(n.Content, func(below *yaml.Node) bool { return hasCiphertext(*below) })
}

// timeout leaves time to enter a PIN, or to touch a hardware key.
const timeout = 2 * time.Minute

// decrypted keeps the results, because a command plans several times.
var decrypted = struct {
	sync.Mutex
	byText map[string]string
}{byText: map[string]string{}}

// Decrypt returns the plain text as YAML. It is written to no file.
func Decrypt(text string) (string, error) {
	decrypted.Lock()
	defer decrypted.Unlock()
	if plain, known := decrypted.byText[text]; known {
		return plain, nil
	}
	ctx, cancel := context.WithTimeout(context.Background(), timeout)
	defer cancel()
	format := "yaml"
	if json.Valid([]byte(text)) {
		format = "json"
	}
	var stderr strings.Builder
	cmd := exec.CommandContext(ctx, "sops", "--decrypt", "--input-type="+format, "--output-type=yaml", "/dev/stdin")
	cmd.Stdin, cmd.Stderr, cmd.WaitDelay = strings.NewReader(text), &stderr, time.Second
	plain, err := cmd.Output()
	if errors.Is(err, exec.ErrNotFound) {
		return "", errors.New("it is encrypted with sops, which is not in your PATH: install sops")
	}
	if err != nil {
		reason, _, _ := strings.Cut(stderr.String(), "\n")
		return "", fmt.Errorf("sops cannot decrypt it (%w): %s; run `sops --decrypt` on the file for the details", err, strings.TrimRight(reason, "."))
	}
	decrypted.byText[text] = string(plain)
	return string(plain), nil
}
