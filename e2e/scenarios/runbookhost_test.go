// SPDX-License-Identifier: Apache-2.0

//go:build vm

package scenarios

import (
	"fmt"
	"regexp"
	"strings"
	"time"
)

var (
	codeBlock = regexp.MustCompile("(?s)```sh\n(.*?\n) *```")
	// commandOfBlock is a line with its continuations, which are indented further than the code of a numbered step.
	commandOfBlock = regexp.MustCompile(`(?m)^   \S.*(\n    .*)*`)
)

// asRoot runs a command of the runbook on a machine of a kubeadm cluster, and records it if it prints anything.
func (r *runbook) asRoot(machine, command string, replace ...string) {
	r.t.Helper()
	r.mustHave(command)
	r.script(machine, strings.NewReplacer(replace...).Replace(command))
}

// blockAsRoot is asRoot for the commands of the code block that contains a text. They share a shell.
func (r *runbook) blockAsRoot(machine, text string, replace ...string) {
	r.t.Helper()
	r.script(machine, r.block(text, replace...)...)
}

// blockFails runs a code block as a user pastes it, in a shell that continues after errors.
// The block must fail, and the command unharmed must succeed afterwards.
func (r *runbook) blockFails(machine, text, unharmed string, replace ...string) {
	r.t.Helper()
	out, err := r.lab.Run(r.t.Context(), machine, "exec 2>&1\n"+strings.Join(r.block(text, replace...), "\n"))
	if err == nil {
		r.t.Fatalf("the code block with %q succeeded on %s:\n%s", text, machine, out)
	}
	r.t.Logf("%s: %v\n%s", machine, err, out)
	r.on(r.t, machine, unharmed)
}

// without hides a file or a directory of a machine while steps run.
func (r *runbook) without(machine, path string, steps func()) {
	r.t.Helper()
	r.on(r.t, machine, fmt.Sprintf("mv %[1]s %[1]s.hidden", path))
	steps()
	r.on(r.t, machine, fmt.Sprintf("mv %[1]s.hidden %[1]s", path))
}

// block returns the commands of the code block that contains a text.
func (r *runbook) block(text string, replace ...string) []string {
	r.t.Helper()
	for _, block := range codeBlock.FindAllStringSubmatch(r.text, -1) {
		if strings.Contains(block[1], text) {
			commands := commandOfBlock.FindAllString(strings.NewReplacer(replace...).Replace(block[1]), -1)
			for i, c := range commands {
				commands[i] = strings.ReplaceAll(c[3:], "\n   ", "\n")
			}
			return commands
		}
	}
	r.t.Fatalf("the runbook has no code block with %q", text)
	return nil
}

// awaitAsRoot repeats a command until it succeeds and prints a text so many times.
func (r *runbook) awaitAsRoot(machine, command, want string, times int) {
	r.t.Helper()
	r.mustHave(command)
	var out string
	eventually(r.t, 2*time.Minute, command, func() (err error) {
		if out, err = r.lab.Run(r.t.Context(), machine, adminShell+command); err == nil && strings.Count(out, want) != times {
			err = fmt.Errorf("want %q %d times:\n%s", want, times, out)
		}
		return err
	})
	r.recordAs(machine+"#", command, out)
}

const adminShell = "set -e; exec 2>&1; export KUBECONFIG=/etc/kubernetes/admin.conf\n"

func (r *runbook) script(machine string, commands ...string) {
	r.t.Helper()
	const separator = "-- end of the command --"
	script := adminShell + strings.Join(commands, "\necho '"+separator+"'\n")
	out, err := r.lab.Run(r.t.Context(), machine, script)
	r.t.Logf("%s# %s\n%s", machine, strings.Join(commands, "\n"), out)
	must(r.t, err)
	for i, output := range strings.Split(out, separator+"\n") {
		if output != "" {
			r.recordAs(machine+"#", commands[i], output)
		}
	}
}
