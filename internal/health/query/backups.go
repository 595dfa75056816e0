// SPDX-License-Identifier: Apache-2.0

package query

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"

	"filippo.io/age"

	"github.com/muster-project/muster/backup"
	"github.com/muster-project/muster/internal/hostconn"
	"github.com/muster-project/muster/remote"
	"github.com/muster-project/muster/templates"
)

// Backup is a backup that a host has.
type Backup struct {
	backup.Entry
	On string `json:"on"` // its control plane or, if that lacks it, a host with a replica
	// Replicas are the hosts that have a replica of it.
	Replicas []string `json:"replicas,omitempty"`
	// dir is where it is there; empty is templates.BackupDir.
	dir string
}

// StandbyCopy returns a backup that a host of a second site has fetched.
func StandbyCopy(e backup.Entry, host string) *Backup {
	return &Backup{Entry: e, On: host, dir: templates.StandbyDir}
}

// BackupPath returns the path of a backup's file on its host.
func BackupPath(b Backup) string { return cmp.Or(b.dir, templates.BackupDir) + "/" + b.Backup.Name }

// AllSnapshots asks the hosts side by side. Answers and errors are in their order.
func AllSnapshots(ctx context.Context, r Runner, hosts []string) ([]backup.Snapshots, []error) {
	found, errs := make([]backup.Snapshots, len(hosts)), make([]error, len(hosts))
	var asked sync.WaitGroup
	for i, host := range hosts {
		asked.Go(func() { found[i], errs[i] = Snapshots(ctx, r, host) })
	}
	asked.Wait()
	return found, errs
}

// Snapshots returns the backups of one host.
func Snapshots(ctx context.Context, r Runner, host string) (backup.Snapshots, error) {
	var found backup.Snapshots
	out, err := r.Run(ctx, host, templates.BinDir+"/muster-etcd", "snapshots", "-o", "json")
	if exit := new(remote.ExitError); errors.As(err, &exit) && exit.Code == CommandNotFound {
		err = errors.New("muster-etcd is not installed: if the host has lost its disk, run `muster replace HOST`, or for the only control plane `muster restore FILE`")
	}
	if err != nil {
		return found, &hostconn.HostError{Host: host, Err: fmt.Errorf("list its backups: %w", err)}
	}
	if err := json.Unmarshal(out, &found); err != nil {
		return found, &hostconn.HostError{Host: host, Err: fmt.Errorf("decode the list of its backups: %w", err)}
	}
	return found, nil
}

// KeyWarning returns a warning if none of the keys opens the backup, which may be nil, and "" otherwise.
func (b *Backup) KeyWarning(keys []age.Identity) string {
	if b == nil {
		return ""
	}
	err := b.CheckKeys(keys)
	if !errors.Is(err, backup.ErrNoKey) {
		return ""
	}
	return "the backup cannot be restored from here: " + err.Error() + ". --key names a key in another place. If the key is lost, " +
		"list your public key in `backup.recipients`, then run `muster apply` and `muster backup create`"
}
