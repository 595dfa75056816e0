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
	for _, block := range codeBlock.FindAllStringSubmatch(r.text, -1) {
		if strings.Contains(block[1], text) {
			commands := commandOfBlock.FindAllString(strings.NewReplacer(replace...).Replace(block[1]), -1)
			for i, c := range commands {
				commands[i] = strings.ReplaceAll(c[3:], "\n   ", "\n")
			}
			r.script(machine, commands...)
			return
		}
	}
	r.t.Fatalf("the runbook has no code block with %q", text)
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
