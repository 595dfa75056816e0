// SPDX-License-Identifier: Apache-2.0

//go:build vm

package scenarios

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
)

var writeExamples = flag.Bool("examples", false, "replace the examples of the runbooks that pass with their output")

const (
	exampleBegin = "<!-- example: written by e2e/scenarios -->\n"
	exampleEnd   = "<!-- example: end -->\n"
)

var (
	example     = regexp.MustCompile(`(?s)\n` + exampleBegin + `.*?` + exampleEnd)
	heading     = regexp.MustCompile(`(?m)^##+ `) // a single # may begin a line of an example
	clusterName = regexp.MustCompile(`(?m)^cluster: .*`)
	// verification is the last paragraph of a runbook's form.
	verification = regexp.MustCompile(`(?m)^\*\*Verify:\*\*.*\n(.+\n)*`)
	// omitted matches lines of progress, etcdutl's log, and differences of the lab's own inventory file.
	omitted = regexp.MustCompile(`(?m)^ *\d+\.\ds  .*\n(  +[^ \d].*\n)*|^\S+Z\tinfo\t.*\n|^ +@@.*\n( {6}.*\n)*?.*127\.0\.0\.1, port.*\n( {6}.*\n)*`)
)

// runbook runs the commands of one runbook of the manual, and records their output.
type runbook struct {
	*user
	t      *testing.T
	text   string // without its example
	output strings.Builder
}

// nameDemo gives the cluster the name that it has in the manual.
func (u *user) nameDemo(t *testing.T) {
	u.edit(t, clusterName.FindString(u.file(t)), "cluster: demo")
}

// follow runs steps as a subtest for the runbook below a heading of a page in docs.
func (u *user) follow(t *testing.T, page, title string, steps func(*runbook)) {
	t.Helper()
	stage(t, title, func(t *testing.T) {
		path := filepath.Join("../../docs", page)
		_, text, _ := splitPage(t, path, title)
		r := &runbook{user: u, t: t, text: example.ReplaceAllString(text, "")}
		steps(r)
		if !*writeExamples || t.Failed() {
			return
		}
		before, text, after := splitPage(t, path, title) // another scenario may have written to the page
		block := fmt.Sprintf("\n%s```console\n%s```\n%s", exampleBegin, r.output.String(), exampleEnd)
		must(t, os.WriteFile(path, []byte(before+example.ReplaceAllLiteralString(text, block)+after), 0o644))
	})
}

// splitPage returns the text of a runbook, and the rest of the page.
func splitPage(t *testing.T, path, title string) (before, text, after string) {
	t.Helper()
	page, err := os.ReadFile(path)
	must(t, err)
	before, text, found := strings.Cut(string(page), "# "+title+"\n")
	if next := heading.FindStringIndex(text); next != nil {
		text, after = text[:next[0]], text[next[0]:]
	}
	if !found || !verification.MatchString(text) {
		t.Fatalf("%s has no runbook %q", path, title)
	}
	return before + "# " + title + "\n", text, after
}

// shell runs a command, which the runbook must contain except for --yes. It first replaces pairs of placeholders and values.
// The directory of the programs is the user's home, so that examples have ordinary paths.
func (r *runbook) shell(command string, replace ...string) (typed, output string, code int) {
	r.t.Helper()
	r.mustHave(strings.TrimSuffix(command, " --yes"))
	typed = strings.NewReplacer(replace...).Replace(command)
	cache, err := os.UserCacheDir()
	must(r.t, err)
	cmd := exec.CommandContext(r.t.Context(), "sh", "-c", typed)
	cmd.Dir = r.dir
	cmd.Env = append(slices.Clone(r.env), "MUSTER_INVENTORY=", "HOME="+r.dir, "XDG_CACHE_HOME="+cache, "PATH="+r.dir+":"+os.Getenv("PATH"))
	out, err := cmd.CombinedOutput()
	if _, exited := errors.AsType[*exec.ExitError](err); !exited {
		must(r.t, err)
	}
	r.t.Logf("$ %s\n%s", typed, out)
	computer, err := os.Hostname()
	must(r.t, err)
	ordinary := strings.NewReplacer(r.dir, "~", filepath.Dir(r.lab.Inventory()), "~/.ssh", "@"+computer, "@workstation")
	return typed, ordinary.Replace(string(out)), cmd.ProcessState.ExitCode()
}

func (r *runbook) mustHave(command string) {
	r.t.Helper()
	if !strings.Contains(r.text, command) {
		r.t.Errorf("the runbook does not have the command %q", command)
	}
}

// record adds a command to the example. It also leaves out the middle of a long output.
func (r *runbook) record(command, output string) { r.recordAs("$", command, output) }

func (r *runbook) recordAs(prompt, command, output string) {
	const first, last = 12, 9
	lines := slices.Compact(slices.Collect(strings.Lines(omitted.ReplaceAllString(output, "...\n"))))
	if len(lines) > first+last+1 {
		end := lines[len(lines)-last:]
		for len(end) > 1 && strings.HasPrefix(end[0], "      ") { // the rest of a diff
			end = end[1:]
		}
		lines = slices.Concat(lines[:first], []string{"...\n"}, end)
	}
	fmt.Fprintf(&r.output, "%s %s\n%s", prompt, command, strings.Join(slices.Compact(lines), ""))
}

// do runs a command that must succeed.
func (r *runbook) do(command string, replace ...string) {
	r.t.Helper()
	r.ends(0, command, replace...)
}

// ends runs a command that must end with an exit code, and returns its output.
func (r *runbook) ends(want int, command string, replace ...string) string {
	r.t.Helper()
	typed, output, code := r.shell(command, replace...)
	if code != want {
		r.t.Fatalf("exit code %d, want %d", code, want)
	}
	r.record(typed, output)
	return output
}

// shows repeats a command until it prints a text, whatever its exit code.
func (r *runbook) shows(command, want string) {
	r.t.Helper()
	r.record(command, r.await(command, want))
}

// healthy waits for a good status, and records only its verdict.
func (r *runbook) healthy(want string) {
	r.t.Helper()
	r.verdict("muster status", "is healthy"+want)
}

func (r *runbook) verdict(command, want string) {
	r.t.Helper()
	verdict, _, _ := strings.Cut(r.await(command, want), "\n\n")
	r.record(command, verdict+"\n...\n")
}

func (r *runbook) await(command, want string) (output string) {
	r.t.Helper()
	eventually(r.t, 20*time.Second, command, func() error {
		if _, output, _ = r.shell(command); !strings.Contains(strings.Join(strings.Fields(output), " "), want) {
			return fmt.Errorf("the output lacks %q", want)
		}
		return nil
	})
	return output
}
