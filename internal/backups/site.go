// SPDX-License-Identifier: Apache-2.0

package backups

import (
	"bytes"
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"strconv"
	"strings"
	"sync"

	"filippo.io/age"

	"github.com/muster-project/muster/backup"
	"github.com/muster-project/muster/internal/agent/facts"
	"github.com/muster-project/muster/internal/backupcopy/standby"
	"github.com/muster-project/muster/internal/health/query"
	"github.com/muster-project/muster/internal/hostconn"
	"github.com/muster-project/muster/remote"
	"github.com/muster-project/muster/templates"
)

// Copies is what one control plane of a second site has.
type Copies struct {
	Host string `json:"host"`
	standby.Report
	// Joined reports whether the host is part of a cluster: it waits no longer.
	Joined bool `json:"joined"`
	// Problem is why the host did not answer, or did not run what Fetch has started.
	Problem string `json:"problem,omitempty"`
	fresh   bool   // its last run was that of Fetch
}

// NewestCopy returns the newest copy that can be restored, with its host; nil if there is none.
func NewestCopy(all []Copies) *Backup {
	var newest *Backup
	for _, c := range all {
		if e := c.Newest(); e != nil && (newest == nil || e.Created.After(newest.Created)) {
			newest = query.StandbyCopy(*e, c.Host)
		}
	}
	return newest
}

// standbyProgram is what the hosts of a second site run.
func standbyProgram(args ...string) []string {
	return append([]string{templates.BinDir + "/muster-etcd", "standby"}, args...)
}

// Copies returns what each control plane of a second site has, in their order. The error
// joins those of hosts that did not answer.
func (c *Cluster) Copies(ctx context.Context) ([]Copies, error) {
	all := make([]Copies, len(c.Inventory.ControlPlanes()))
	err := c.eachControlPlane(func(i int, host string) error {
		all[i].Host = host
		_, unmarked := c.Pool.Run(ctx, host, "test", "-e", facts.ClusterFile)
		all[i].Joined = unmarked == nil
		out, err := c.Pool.Run(ctx, host, standbyProgram("status", "-o", "json")...)
		var exit *remote.ExitError
		if errors.As(err, &exit) && exit.Code == query.CommandNotFound {
			err = errors.New("it is not prepared: run `muster standby setup`")
		}
		if err == nil {
			err = json.Unmarshal(out, &all[i].Report)
		}
		if err != nil {
			all[i].Problem = err.Error()
		}
		return err
	})
	return all, err
}

// eachControlPlane calls do for all control planes at the same time, and joins the errors
// with the names of their hosts.
func (c *Cluster) eachControlPlane(do func(i int, host string) error) error {
	hosts := c.Inventory.ControlPlanes()
	errs := make([]error, len(hosts))
	var all sync.WaitGroup
	for i, host := range hosts {
		all.Go(func() {
			if err := do(i, host); err != nil {
				errs[i] = &hostconn.HostError{Host: host, Err: err}
			}
		})
	}
	all.Wait()
	return errors.Join(errs...)
}

// Fetch has the control planes of a second site fetch the newest backup now, and returns what
// they have then.
func (c *Cluster) Fetch(ctx context.Context) []Copies {
	before, _ := c.Copies(ctx)
	failed := make([]error, len(before))
	_ = c.eachControlPlane(func(i int, host string) error {
		_, failed[i] = c.Pool.Run(ctx, host, "systemctl", "start", templates.StandbyService)
		return nil
	})
	after, _ := c.Copies(context.WithoutCancel(ctx)) // the time of ctx is that for the first site
	for i, now := range after {
		was := before[i].LastRun
		after[i].fresh = now.LastRun != nil && (was == nil || !was.Time.Equal(now.LastRun.Time))
		if failed[i] != nil && !after[i].fresh && now.Problem == "" { // otherwise the run has recorded why it failed
			after[i].Problem = fmt.Sprintf("fetch the newest backup: %v; `journalctl -u %s` has more", failed[i], templates.StandbyService)
		}
	}
	return after
}

// Sources returns how others fetch the backups of this cluster from its control
// planes.
func (c *Cluster) Sources(ctx context.Context) ([]standby.Source, error) {
	all := make([]standby.Source, len(c.Inventory.ControlPlanes()))
	return all, c.eachControlPlane(func(i int, name string) error {
		link, err := c.Pool.Link(ctx, name)
		if err != nil {
			return err
		}
		// It ends at once, as its input is empty.
		if _, err := c.Pool.Run(ctx, name, shareCommand()...); err != nil {
			return fmt.Errorf("share its backups: %w: run `muster apply` at this site first, which installs this version", err)
		}
		account, err := link.Account(ctx)
		if err != nil {
			return err
		}
		h, _ := c.Inventory.Host(name)
		all[i] = standby.Source{Name: name, SFTP: backup.SFTP{
			Address: net.JoinHostPort(h.Address.String(), strconv.Itoa(account.Port)), User: account.User, Directory: "/", HostKeys: []string{account.HostKey},
		}}
		return nil
	})
}

func shareCommand() []string { return []string{templates.BinDir + "/muster-etcd", "share"} }

// StandbyKeys returns the public keys of a second site's control planes, which create them
// at the first call.
func (c *Cluster) StandbyKeys(ctx context.Context) ([]string, error) {
	keys := make([]string, len(c.Inventory.ControlPlanes()))
	return keys, c.eachControlPlane(func(i int, host string) error {
		out, err := c.Pool.Run(ctx, host, standbyProgram("key")...)
		words := strings.Fields(string(out))
		if err == nil && len(words) < 2 {
			err = errors.New("it has no SSH key")
		}
		if err != nil {
			return err
		}
		keys[i] = words[0] + " " + words[1] + " muster-standby@" + host
		return nil
	})
}

// Share lets the owners of the keys read the backups of this cluster, and do nothing else
// on its hosts.
func (c *Cluster) Share(ctx context.Context, keys []string) error {
	return c.eachControlPlane(func(_ int, host string) error {
		link, err := c.Pool.Link(ctx, host)
		for _, key := range keys {
			if err != nil {
				break
			}
			err = link.AllowCommand(ctx, key, shareCommand()...)
		}
		return err
	})
}

// headerSize is more than the beginning of a backup that its key is in: 200 bytes for each
// public key.
const headerSize = 64 << 10

// TestCopy has the host of a copy restore it for a test. The private keys stay here: the host
// gets the key of that one backup.
func (c *Cluster) TestCopy(ctx context.Context, b Backup, identities []age.Identity) (standby.Test, error) {
	var test standby.Test
	fail := func(err error) (standby.Test, error) {
		return test, &hostconn.HostError{Host: b.On, Err: fmt.Errorf("test %s: %w", b.Backup.Name, err)}
	}
	begin, err := c.Pool.Run(ctx, b.On, "head", "-c", strconv.Itoa(headerSize), query.BackupPath(b))
	if err != nil {
		return fail(err)
	}
	key, err := backup.FileKey(bytes.NewReader(begin), identities...)
	if err != nil {
		return fail(err)
	}
	link, err := c.Pool.Link(ctx, b.On)
	if err != nil {
		return fail(err)
	}
	secret := hex.EncodeToString(key)
	out, err := link.Run(ctx, remote.Cmd{Argv: standbyProgram("test", b.Backup.Name, "-o", "json"), Stdin: []byte(secret), Secrets: []string{secret}})
	if err != nil {
		return fail(err)
	}
	if err := json.Unmarshal(out.Stdout, &test); err != nil {
		return fail(err)
	}
	return test, nil
}
