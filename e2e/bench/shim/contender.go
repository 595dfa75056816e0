// SPDX-License-Identifier: Apache-2.0

package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/muster-project/muster/e2e/program"
	"github.com/muster-project/muster/internal/daemon/shim/api"
	"github.com/muster-project/muster/internal/daemon/shim/shimtest"
	"github.com/muster-project/muster/internal/daemon/shim/wire"
)

// contender is a shim in one of its modes.
type contender struct {
	name string
	*shimtest.Containerd
	service *exec.Cmd // nil if each pod has a shim
	runtime string    // path of the OCI runtime
	root    string    // of its state
}

// contenders starts them all. stop ends them, also after an error.
func contenders(muster, programs, runtime string) (all []contender, stop func(), err error) {
	stop = func() {
		for _, c := range all {
			if c.service != nil {
				shimtest.EndService(c.service)
			}
			c.Close()
		}
	}
	runtime = filepath.Join(programs, runtime)
	for _, kind := range []struct{ name, program, mode string }{
		{"muster, node's service", muster, "node"}, {"muster, shim per pod", muster, "pod"},
		{"containerd-shim-runc-v2", filepath.Join(programs, "containerd-shim-runc-v2"), ""},
	} {
		if _, err := os.Stat(kind.program); err != nil {
			return all, stop, fmt.Errorf("%w: `muster bundle extract runc containerd-shim-runc-v2 --to DIR` extracts it", err)
		}
		c, err := shimtest.New(kind.program)
		if err != nil {
			return all, stop, err
		}
		one := contender{name: kind.name, Containerd: c, runtime: runtime, root: filepath.Join(c.Dir, "runc")}
		c.Rootfs = []api.Mount{{Type: "bind", Source: "/", Options: []string{"bind", "ro"}}}
		if kind.mode == "" {
			c.Options = api.Any{TypeURL: api.RuncOptionsURL, Value: wire.Marshal(&api.RuncOptions{BinaryName: runtime, Root: one.root})}
		} else {
			c.Options = shimtest.MusterOptions(fmt.Sprintf("BinaryName = %q\nRoot = %q\nMode = %q\nService = %q\n", runtime, one.root, kind.mode, c.ServiceSocket()))
		}
		if kind.mode == "node" {
			if one.service, err = c.StartService(os.Stderr); err != nil {
				return append(all, one), stop, err
			}
		}
		all = append(all, one)
	}
	return all, stop, nil
}

// exec runs `true` in a container by the runtime itself. No shim that has it done
// by the runtime can take less.
func (c contender) exec(id string) error {
	_, err := program.Output(c.command("exec", "--detach", id, "true"))
	return err
}

// create returns how long the runtime itself takes to create a second container with the root and the configuration of one.
func (c contender) create(like *shimtest.Container) (time.Duration, error) {
	config, err := os.ReadFile(filepath.Join(like.Bundle, "config.json"))
	if err != nil {
		return 0, err
	}
	dir, id := filepath.Join(like.Bundle, "bare"), like.ID+"-bare"
	other := strings.NewReplacer(`"rootfs"`, strconv.Quote(filepath.Join(like.Bundle, "rootfs")), like.ID+`"`, id+`"`).Replace(string(config))
	if err := errors.Join(os.Mkdir(dir, 0o700), os.WriteFile(filepath.Join(dir, "config.json"), []byte(other), 0o600)); err != nil {
		return 0, err
	}
	begun := time.Now()
	if err := c.command("create", "--bundle", dir, id).Run(); err != nil { // the container would keep pipes open
		return 0, fmt.Errorf("create a container without a shim: %w", err)
	}
	took := time.Since(begun)
	_, err = program.Output(c.command("delete", "--force", id))
	return took, err
}

func (c contender) command(args ...string) *exec.Cmd {
	return exec.Command(c.runtime, append([]string{"--root", filepath.Join(c.root, shimtest.Namespace)}, args...)...)
}
