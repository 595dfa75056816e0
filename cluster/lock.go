// SPDX-License-Identifier: Apache-2.0

package cluster

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"

	"golang.org/x/sys/unix"

	"github.com/muster-project/muster/internal/system/userdir"
	"github.com/muster-project/muster/inventory"
)

// lockLocally refuses to change a cluster that another process of this user and computer is changing. A host waits
// minutes for such a lock, which may be that of a lost connection, so two commands that begin together would each lock some
// hosts and wait for the others. If no lock can be made here, unlock is nil, and the hosts' locks still protect them.
//
// The lock is that of fcntl(2), which names its holder and does not exclude the same process.
func lockLocally(inv inventory.Inventory) (unlock func(), err error) {
	file := lockFile(inv)
	if file == nil {
		return nil, nil
	}
	lock := unix.Flock_t{Type: unix.F_WRLCK}
	if unix.FcntlFlock(file.Fd(), unix.F_SETLK, &lock) == nil {
		return func() { _ = file.Close() }, nil
	}
	defer file.Close()
	if unix.FcntlFlock(file.Fd(), unix.F_GETLK, &lock) == nil && lock.Type != unix.F_UNLCK {
		return nil, fmt.Errorf("another muster on this computer (process %d) is changing the cluster %s: wait for it to end, and run the same command again",
			lock.Pid, inv.Cluster)
	}
	return nil, nil
}

// lockFile opens the file of a cluster's lock; nil if that is not possible. Clusters may have the same name.
func lockFile(inv inventory.Inventory) *os.File {
	dir, err := userdir.CreateState("locks")
	control := inv.WithRole(inventory.ControlPlane)
	if err != nil || len(control) == 0 {
		return nil
	}
	place := sha256.Sum256(fmt.Appendln(nil, control[0].Address, control[0].SSH.Host, control[0].SSH.Port))
	file, _ := os.OpenFile(filepath.Join(dir, fmt.Sprintf("%s-%x", inv.Cluster, place[:6])), os.O_CREATE|os.O_RDWR, 0o600)
	return file
}
