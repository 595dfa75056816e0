// SPDX-License-Identifier: Apache-2.0

package main

import (
	"context"
	"crypto/sha1" //nolint:gosec // the checksum of ansible's module find
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"slices"

	"github.com/muster-project/muster/e2e/fakefleet"
)

const playbookProgram = "ansible-playbook"

// config has the settings that ansible's guide to performance recommends. More forks are slower on few cores.
const config = `[defaults]
forks = 50
strategy = free
interpreter_python = /usr/bin/python3
internal_poll_interval = 0.005
timeout = 120
[ssh_connection]
pipelining = True
ssh_args = -o ControlMaster=auto -o ControlPersist=10m -o UserKnownHostsFile=%s -o IdentitiesOnly=yes
`

// factsPlay gathers the kinds of facts that muster does.
const factsPlay = `- hosts: all
  gather_facts: false
  tasks:
  - setup: {gather_subset: ["!all", hardware, network]}
`

// filesPlay also compares all files, in one task. A playbook that could repair them would run a module or two for each.
const filesPlay = factsPlay + `  - find: {paths: "{{ directories }}", recurse: true, hidden: true, get_checksum: true}
    register: found
    failed_when: found.files | map(attribute='checksum') | sort != checksums
`

// runAnsible gathers facts over new connections, and then facts and files over the same ones.
func (o options) runAnsible(ctx context.Context, f *fakefleet.Fleet) (facts, files cost, err error) {
	defer func() {
		for _, m := range f.Machines {
			m.Cut() // which ends the processes of ControlPersist
		}
	}()
	dir := filepath.Dir(f.InventoryPath())
	hosts, err := ansibleInventory(f)
	for name, text := range map[string]string{
		"ansible.cfg": fmt.Sprintf(config, f.KnownHostsPath()), "hosts.json": hosts, "facts.yaml": factsPlay, "files.yaml": filesPlay,
	} {
		err = errors.Join(err, os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600))
	}
	play := func(name string) (c cost) {
		if err == nil {
			cmd := exec.CommandContext(ctx, playbookProgram, name, "-i", "hosts.json", "-u", "root", "--private-key", f.KeyPath())
			cmd.Dir, cmd.Env = dir, append(os.Environ(), "HOME="+dir, "LC_ALL=C.UTF-8", "ANSIBLE_CONFIG=ansible.cfg", "SSH_AUTH_SOCK=")
			c, _, err = o.run(f, cmd)
		}
		return c
	}
	facts = play("facts.yaml")
	files = play("files.yaml")
	return facts, files, err
}

// ansibleInventory returns the hosts, each with the checksums of the files that muster has installed.
func ansibleInventory(f *fakefleet.Fleet) (string, error) {
	hosts := map[string]any{}
	for _, m := range f.Machines {
		var directories, checksums []string
		for _, dir := range []string{"/etc", "/opt"} {
			directories = append(directories, m.Root+dir)
			err := filepath.WalkDir(m.Root+dir, func(path string, d fs.DirEntry, err error) error {
				if err != nil || !d.Type().IsRegular() {
					return err
				}
				data, err := os.ReadFile(path)
				checksums = append(checksums, fmt.Sprintf("%x", sha1.Sum(data))) //nolint:gosec // see the import
				return err
			})
			if err != nil {
				return "", err
			}
		}
		slices.Sort(checksums)
		ip, port, _ := net.SplitHostPort(m.SSH) // it is that of a listener
		hosts[m.Name] = map[string]any{"ansible_host": ip, "ansible_port": port, "directories": directories, "checksums": checksums}
	}
	text, err := json.Marshal(map[string]any{"all": map[string]any{"hosts": hosts}})
	return string(text), err
}
