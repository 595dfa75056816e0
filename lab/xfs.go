// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"syscall"

	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"
)

//go:embed guest/xfs
var xfsScript string

// writeXFS copies the tree in dir to an image with XFS and labels for SELinux. The lab's own
// kernel does that, with the tree as its root.
func writeXFS(ctx context.Context, dir, kernel string) error {
	const program = "/muster-lab-xfs" // which deletes itself if it succeeds
	script := filepath.Join(dir, rootTree, program)
	image := filepath.Join(dir, baseFile)
	if err := errors.Join(os.WriteFile(script, []byte(xfsScript), 0o755), os.WriteFile(image, nil, 0o644), os.Truncate(image, rootBytes)); err != nil {
		return err
	}
	cores, err := usableCores()
	if err != nil {
		return err
	}
	// hostfs needs an absolute path, and that of dir may have commas and spaces.
	cmd := exec.CommandContext(ctx, kernel, "mem=512M", "rootfstype=hostfs", "rootflags=/proc/self/cwd/"+rootTree, "rw", "ubd0="+baseFile,
		"init="+program, "uml_dir=.", "con=null", "con0=null,fd:1", "ssl=null", "highres=off", "quiet")
	cmd.Dir, cmd.Env = dir, []string{"TMPDIR=" + umlMemory}
	// UML signals its whole process group when it ends.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	cmd.Cancel = func() error { return unix.Kill(-cmd.Process.Pid, unix.SIGKILL) }
	console := &tail{keep: 10}
	cmd.Stdout, cmd.Stderr = console, console
	err = onThread(netns.None(), cores[0], cmd.Run)
	if _, left := os.Stat(script); !errors.Is(left, fs.ErrNotExist) {
		return errors.Join(fmt.Errorf("copy the root to XFS: the console ended with:\n%s", console), err)
	}
	return nil
}
