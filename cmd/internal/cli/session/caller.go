// SPDX-License-Identifier: Apache-2.0

package session

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/remote/ssh"
)

// useCallersKubeconfig has a command that runs by sudo on a local host use the kubeconfig of the user who called sudo.
// The result gives that file to the user.
func useCallersKubeconfig(inv inventory.Inventory) (handOver func() error, err error) {
	name := os.Getenv("SUDO_USER")
	if name == "" || os.Geteuid() != 0 || os.Getenv("KUBECONFIG") != "" || !slices.ContainsFunc(inv.Hosts, ssh.IsLocal) {
		return func() error { return nil }, nil
	}
	caller, err := user.Lookup(name)
	if err != nil {
		return nil, fmt.Errorf("find the kubeconfig of the user who called sudo: %w; run `sudo KUBECONFIG=FILE muster ...`", err)
	}
	uid, _ := strconv.Atoi(caller.Uid) // both are numbers on Linux
	gid, _ := strconv.Atoi(caller.Gid)
	return func() error {
		home, err := os.OpenRoot(caller.HomeDir) // which follows no link out of it
		if err == nil {
			defer home.Close()
			err = cmp.Or(home.Lchown(".kube", uid, gid), home.Lchown(".kube/config", uid, gid))
		}
		if errors.Is(err, fs.ErrNotExist) {
			err = nil
		}
		return errors.Join(err, os.Unsetenv("KUBECONFIG"))
	}, os.Setenv("KUBECONFIG", filepath.Join(caller.HomeDir, ".kube", "config"))
}
