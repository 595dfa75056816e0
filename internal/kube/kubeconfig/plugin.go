// SPDX-License-Identifier: Apache-2.0

package kubeconfig

import (
	"fmt"

	"go.yaml.in/yaml/v3"
)

// execConfig is the part of client-go's ExecConfig (tools/clientcmd/api/v1) that a Plugin
// needs.
type execConfig struct {
	APIVersion      string   `yaml:"apiVersion"`
	Command         string   `yaml:"command"`
	Args            []string `yaml:"args"`
	InteractiveMode string   `yaml:"interactiveMode"`
	InstallHint     string   `yaml:"installHint,omitempty"`
}

// putPlugin replaces the credentials of a user by a plugin.
func (f *file) putPlugin(name string, p Plugin) {
	put(f.root, "users", "user", name, nil)
	user := find(value(f.root, "users"), name, "user")
	remove(user, "client-certificate-data")
	remove(user, "client-key-data")
	var exec yaml.Node
	if err := exec.Encode(execConfig{
		APIVersion: "client.authentication.k8s.io/v1", Command: p.Command, Args: p.Args,
		InteractiveMode: "IfAvailable", InstallHint: p.Hint,
	}); err != nil {
		panic(fmt.Sprintf("kubeconfig: encode strings: %v", err)) // strings always encode
	}
	*child(user, "exec", yaml.MappingNode) = exec
}

// remove deletes a key of a mapping, if it has it.
func remove(m *yaml.Node, key string) {
	for i := 0; i+1 < len(m.Content); i += 2 {
		if m.Content[i].Value == key {
			m.Content = append(m.Content[:i], m.Content[i+2:]...)
			return
		}
	}
}
