// SPDX-License-Identifier: Apache-2.0

package inspect

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/muster-project/muster/internal/health/query"
	"github.com/muster-project/muster/internal/hostconn"
	"github.com/muster-project/muster/internal/units"
	"github.com/muster-project/muster/templates"
)

// Unit is a systemd unit of a host, as `systemctl show` reports it.
type Unit struct {
	Name       string
	State, Sub string // such as active and running
	Since      string // in the time zone of the host; empty if its state has never changed
	Restarts   int    // by systemd, after it had failed
	Memory     uint64 // bytes; 0 if it is not known
}

// Units returns the units that should run on a host.
func (c *Cluster) Units(ctx context.Context, host string) ([]Unit, error) {
	h, _ := c.Inventory.Host(host) // the pool has the error
	return unitsOn(ctx, c.Pool, host, units.Units(units.On(c.Inventory, h)))
}

func unitsOn(ctx context.Context, r query.Runner, host string, names []string) ([]Unit, error) {
	out, err := r.Run(ctx, host, append([]string{"systemctl", "show", "--property=LoadState,ActiveState,SubState,StateChangeTimestamp,NRestarts,MemoryCurrent"}, names...)...)
	if err != nil {
		return nil, fmt.Errorf("read the units of %s: %w", host, err)
	}
	blocks := strings.Split(strings.TrimSpace(string(out)), "\n\n") // in the order of the names
	if len(blocks) != len(names) {
		return nil, fmt.Errorf("read the units of %s: systemctl has returned %d of %d", host, len(blocks), len(names))
	}
	all := make([]Unit, len(names))
	for i, block := range blocks {
		has := map[string]string{}
		for line := range strings.SplitSeq(block, "\n") {
			key, value, _ := strings.Cut(line, "=")
			has[key] = value
		}
		u := Unit{Name: names[i], State: has["ActiveState"], Sub: has["SubState"], Since: has["StateChangeTimestamp"]}
		if has["LoadState"] != "loaded" {
			u.Sub = has["LoadState"]
		}
		u.Restarts, _ = strconv.Atoi(has["NRestarts"])                // a timer has none
		u.Memory, _ = strconv.ParseUint(has["MemoryCurrent"], 10, 64) // or "[not set]"
		all[i] = u
	}
	return all, nil
}

// Journal returns the last lines that a unit has logged on a host. For a timer they are those of its service.
func (c *Cluster) Journal(ctx context.Context, host, unit string, lines int) (string, error) {
	if name, ok := strings.CutSuffix(unit, ".timer"); ok {
		unit = name + ".service"
	}
	out, err := c.Pool.Run(ctx, host, "journalctl", "--no-pager", "--quiet", "--output=short-iso", "--no-hostname", "--lines="+strconv.Itoa(lines), "--unit="+unit)
	if err != nil {
		return "", fmt.Errorf("read the log of %s on %s: %w", unit, host, err)
	}
	return string(out), nil
}

// Release is one version of an artifact of the bundle, with the hosts that have it.
type Release struct {
	Artifact, Version string
	// InUse are the hosts that start its programs. Kept are those that have some of them besides: from before an
	// upgrade, or for one that has begun.
	InUse, Kept []string
}

// Releases returns the versions that hosts have.
func Releases(ctx context.Context, r query.Runner, hosts []string) ([]Release, []*hostconn.HostError) {
	listings, errs := make([][]byte, len(hosts)), make([]error, len(hosts))
	var asked sync.WaitGroup
	for i, host := range hosts {
		asked.Go(func() {
			listings[i], errs[i] = r.Run(ctx, host, "find", templates.ReleasesDir, templates.BinDir, "-maxdepth", "2", "-printf", `%p %l\n`)
		})
	}
	asked.Wait()
	var failed []*hostconn.HostError
	found := map[[2]string]Release{}
	for i, host := range hosts {
		if errs[i] != nil {
			failed = append(failed, &hostconn.HostError{Host: host, Err: errs[i]})
			continue
		}
		for key, inUse := range releasesIn(string(listings[i])) {
			one := found[key]
			one.Artifact, one.Version = key[0], key[1]
			if inUse {
				one.InUse = append(one.InUse, host)
			} else {
				one.Kept = append(one.Kept, host)
			}
			found[key] = one
		}
	}
	return slices.SortedFunc(maps.Values(found), func(a, b Release) int {
		return cmp.Or(cmp.Compare(a.Artifact, b.Artifact), cmp.Compare(a.Version, b.Version))
	}), failed
}

// releasesIn returns artifacts with their versions, and whether a link leads there. Each line has a path, and the
// target if that is a link. The directories are ARTIFACT/VERSION-CHECKSUM; see phases.Programs.
func releasesIn(listing string) map[[2]string]bool {
	all := map[[2]string]bool{}
	for line := range strings.SplitSeq(listing, "\n") {
		path, target, _ := strings.Cut(line, " ")
		within, ok := strings.CutPrefix(cmp.Or(target, path), templates.ReleasesDir+"/")
		names := strings.Split(within, "/")
		if !ok || len(names) < 2 || !strings.Contains(names[1], "-") {
			continue
		}
		key := [2]string{names[0], names[1][:strings.LastIndex(names[1], "-")]}
		all[key] = all[key] || target != ""
	}
	return all
}
