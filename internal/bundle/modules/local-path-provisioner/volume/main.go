// SPDX-License-Identifier: Apache-2.0

// Command volume creates and deletes the directory of a volume. local-path-provisioner runs it in
// a pod on the node of the volume, instead of a shell script and with the same arguments
// (provisioner.go, createHelperPod).
package main

import (
	"errors"
	"flag"
	"fmt"
	"os"
)

func main() {
	directory := flag.String("p", "", "directory of the volume")
	action := flag.String("a", "", "create or delete")
	mode := flag.String("m", "", "Filesystem or Block")
	flag.String("s", "", "requested size in bytes, which does not limit the volume")
	flag.Parse()
	if err := run(*action, *directory, *mode); err != nil {
		fmt.Fprintln(os.Stderr, "volume:", err)
		os.Exit(1)
	}
}

func run(action, directory, mode string) error {
	switch {
	case directory == "":
		return errors.New("no directory: name it with -p")
	case action == "create" && mode == "Block":
		return errors.New("a directory cannot be a block device: remove volumeMode from the PersistentVolumeClaim")
	case action == "create":
		// Programs of any user may use their volume. On the host only root can enter the directory
		// above it. Chmod, because the umask changes the mode of a new directory.
		return errors.Join(os.MkdirAll(directory, 0o777), os.Chmod(directory, 0o777))
	case action == "delete":
		return os.RemoveAll(directory)
	}
	return fmt.Errorf("no action has the name %q", action)
}
