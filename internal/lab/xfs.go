// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"context"
	_ "embed"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/vishvananda/netns"
	"golang.org/x/sys/unix"
)

//go:embed guest/xfs
var xfsScript string

const (
	xfsProgram = "/muster-lab-xfs"
	xfsDone    = "the root is copied" // printed by the program if it succeeds
)

// writeXFS copies the tree in dir to an image with XFS and labels for SELinux. A machine does
// that, with the tree as its root.
func (b rootBuild) writeXFS(ctx context.Context, dir string) error {
	script := filepath.Join(dir, rootTree, xfsProgram)
	image := filepath.Join(dir, baseFile)
	if err := errors.Join(os.WriteFile(script, []byte(xfsScript), 0o755), os.WriteFile(image, nil, 0o644), os.Truncate(image, rootBytes)); err != nil {
		return err
	}
	cores, err := usableCores()
	if err != nil {
		return err
	}
	cmd, err := b.copyingMachine(ctx, dir)
	if err != nil {
		return err
	}
	b.say("copy the root to XFS")
	cmd.Dir, cmd.Env = dir, []string{"TMPDIR=" + umlMemory}
	// UML signals its whole process group when it ends.
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	cmd.Cancel = func() error { return unix.Kill(-cmd.Process.Pid, unix.SIGKILL) }
	console := &tail{keep: 30}
	cmd.Stdout, cmd.Stderr = console, console
	err = onThread(netns.None(), cores[0], cmd.Run)
	if !strings.Contains(console.String(), xfsDone) {
		return errors.Join(fmt.Errorf("copy the root to XFS: the console ended with:\n%s", console), err)
	}
	return nil
}

// copyingMachine returns the command of a machine that runs xfsProgram. The kernel passes disk= on as a variable.
func (b rootBuild) copyingMachine(ctx context.Context, dir string) (*exec.Cmd, error) {
	if b.qemu {
		const source = "tree.img"
		if err := b.writeExt4(ctx, dir, source); err != nil {
			return nil, err
		}
		args := append(qemuArguments(baseFile, 1024, "init="+xfsProgram, "disk=/dev/vdb", "panic=-1"), "-no-reboot",
			"-drive", "if=virtio,format=raw,file="+rootTree+"/"+source, "-drive", "if=virtio,format=raw,file="+baseFile)
		// Inside the tree, it is removed with it.
		return exec.CommandContext(ctx, emulator, args...), os.Rename(filepath.Join(dir, source), filepath.Join(dir, rootTree, source))
	}
	kernel, err := b.kernel()
	if err != nil {
		return nil, err
	}
	// hostfs needs an absolute path, and that of dir may have commas and spaces.
	return exec.CommandContext(ctx, filepath.Join(kernel, kernelFile), "mem=512M", "rootfstype=hostfs", "rootflags=/proc/self/cwd/"+rootTree, "rw", "ubd0="+baseFile,
		"init="+xfsProgram, "disk=/dev/ubda", "uml_dir=.", "con=null", "con0=null,fd:1", "ssl=null", "highres=off", "quiet"), nil
}
