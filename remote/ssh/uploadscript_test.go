// SPDX-License-Identifier: Apache-2.0

package ssh

import (
	"os"
	"os/exec"
	"strings"
	"testing"
)

// When the operator's muster is killed, sshd ends the script's input and closes its output.
func TestUploadOfALostConnectionLeavesNoFile(t *testing.T) {
	dir := t.TempDir()
	arguments, err := uploadArguments(dir+"/program", 0o755, 100, strings.Repeat("0", 64))
	if err != nil {
		t.Fatal(err)
	}
	reader, writer, err := os.Pipe()
	if err != nil {
		t.Fatal(err)
	}
	defer writer.Close()
	reader.Close()
	cmd := exec.CommandContext(t.Context(), "sh", append([]string{"-c", uploadScript, "muster-upload"}, arguments...)...)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = strings.NewReader("the first part"), writer, writer
	if cmd.Run() == nil {
		t.Error("the upload has succeeded")
	}
	if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
		t.Errorf("left: %v, %v", left, err)
	}
}
