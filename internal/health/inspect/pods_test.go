// SPDX-License-Identifier: Apache-2.0

//go:build linux

package inspect

import (
	"bufio"
	"fmt"
	"os"
	"os/exec"
	"os/signal"
	"syscall"
	"testing"
)

func TestHangUpEndsOnlyItsOwnShell(t *testing.T) {
	// Under nohup the shells would inherit that the signal is ignored; they do not inherit a handler.
	hangUps := make(chan os.Signal, 1)
	signal.Notify(hangUps, syscall.SIGHUP)
	defer signal.Stop(hangUps)
	start := func(mark string) (*exec.Cmd, func()) {
		cmd := exec.CommandContext(t.Context(), "sh", "-c", bestShell, mark)
		in, _ := cmd.StdinPipe()
		out, _ := cmd.StdoutPipe()
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		fmt.Fprintln(in, "echo started")
		if _, err := bufio.NewReader(out).ReadString('\n'); err != nil {
			t.Fatal(err)
		}
		return cmd, func() { in.Close(); _ = cmd.Wait() }
	}
	own, endOwn := start("own")
	other, endOther := start("other")
	for _, mark := range []string{"own", "ended"} {
		if out, err := exec.CommandContext(t.Context(), "sh", "-c", hangUp, mark).CombinedOutput(); err != nil || len(out) > 0 {
			t.Errorf("%s: %v: %s", mark, err, out)
		}
	}
	endOwn()
	endOther()
	if own.ProcessState.String() != "signal: hangup" || !other.ProcessState.Success() {
		t.Errorf("its own: %s; the other one: %s", own.ProcessState, other.ProcessState)
	}
}
