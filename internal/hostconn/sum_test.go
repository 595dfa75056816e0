// SPDX-License-Identifier: Apache-2.0

package hostconn_test

import (
	"crypto/sha256"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/hostconn"
)

// The script reads no file whose sum the agent has noted, and every other one.
func TestSumScript(t *testing.T) {
	h := &host.Host{Root: t.TempDir()}
	noted := strings.Repeat("ab", 32)
	expect := func(when, want string) {
		t.Helper()
		out, err := exec.Command("sh", "-c", hostconn.SumScript, "muster-sum", h.Path("/node"), h.Path(host.SumsPath), "").Output()
		if sum := strings.TrimSpace(string(out)); sum != want || (err != nil) != (want == "") {
			t.Errorf("%s: %q, want %q: %v", when, sum, want, err)
		}
	}
	write := func(content string) string {
		t.Helper()
		if err := h.WriteFile("/node", 0o755, "", strings.NewReader(content)); err != nil {
			t.Fatal(err)
		}
		return fmt.Sprintf("%x", sha256.Sum256([]byte(content)))
	}
	expect("without the file", "")
	expect("without notes", write("one"))
	if err := os.MkdirAll(h.Path("/run/muster"), 0o755); err != nil {
		t.Fatal(err)
	}
	if err := h.NoteSum("/node", noted); err != nil {
		t.Fatal(err)
	}
	expect("with a note", noted)
	expect("after a change", write("two"))
}

func TestSumScriptStartsOnlyTheBundlesProgram(t *testing.T) {
	h := &host.Host{Root: t.TempDir()}
	const program = "#!/bin/sh\necho \"$1\"; cat\n"
	if err := h.WriteFile("/node", 0o755, "", strings.NewReader(program)); err != nil {
		t.Fatal(err)
	}
	sum, other := fmt.Sprintf("%x", sha256.Sum256([]byte(program))), strings.Repeat("ab", 32)
	for sums, want := range map[string]string{
		"": sum + "\n", other: sum + "\n", sum: sum + " started\nserve\ninput", other + " " + sum: sum + " started\nserve\ninput",
	} {
		cmd := exec.Command("sh", "-c", hostconn.SumScript, "muster-sum", h.Path("/node"), h.Path(host.SumsPath), sums)
		cmd.Stdin = strings.NewReader("input")
		if out, err := cmd.Output(); err != nil || string(out) != want {
			t.Errorf("with the sums %q: %q, want %q: %v", sums, out, want, err)
		}
	}
}
