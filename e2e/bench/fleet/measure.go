// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/muster-project/muster/e2e/fakefleet"
	"github.com/muster-project/muster/e2e/program"
	"github.com/muster-project/muster/internal/bundle"
	"github.com/muster-project/muster/internal/testutil/sshtest"
)

// The commands that are measured.
const (
	install = "first apply"
	check   = "check"
	preview = "plan"
	repeat  = "second apply"
)

// row is a command on a fleet.
type row struct {
	hosts            int
	latency          time.Duration
	command          string
	muster, ansible  cost          // that of ansible is zero if it has not run
	fastest, slowest time.Duration // of muster's runs
}

// cost is what one run of a program has taken.
type cost struct {
	wall, cpu time.Duration
	hostsCPU  time.Duration // of this process, which has the hosts
	memory    int64         // peak of its process, in bytes
	traffic   int64         // bytes of SSH in both directions, of all hosts
	writes    int           // files, starts of services and writes to the API, of all hosts
}

// start starts a fleet with three control planes. stop ends it, and deletes its files.
func (o options) start(hosts int) (f *fakefleet.Fleet, stop func(), err error) {
	dir := filepath.Join(o.dir, fmt.Sprint(hosts))
	shell := sshtest.Shell("PATH=/usr/sbin:/usr/bin:/sbin:/bin", "HOME="+dir, "LANG=C.UTF-8")
	f, err = fakefleet.Start(fakefleet.Options{Dir: dir, ControlPlanes: 3, Workers: hosts - 3, Foreign: shell})
	return f, func() { _ = errors.Join(f.Close(), os.RemoveAll(dir)) }, err // the directory above is deleted at the end
}

// measure returns a row for each size, latency and command. Each runs o.runs times, each time on a new fleet, and a row has
// the run with the median time. The sizes take turns, as the speed of a computer may drift.
func (o options) measure(ctx context.Context) ([]row, error) {
	all := make([][]row, o.runs)
	for i := range all {
		for _, hosts := range o.hosts {
			rows, err := o.measureOnce(ctx, hosts, hosts <= o.ansible)
			if err != nil {
				return nil, fmt.Errorf("%d hosts: %w", hosts, err)
			}
			all[i] = append(all[i], rows...)
		}
	}
	rows := slices.Clone(all[o.runs/2])
	for i := range rows {
		var costs, peer []cost
		for _, run := range all {
			costs, peer = append(costs, run[i].muster), append(peer, run[i].ansible)
		}
		byTime := func(a, b cost) int { return cmp.Compare(a.wall, b.wall) }
		slices.SortFunc(costs, byTime)
		slices.SortFunc(peer, byTime)
		rows[i].ansible = peer[o.runs/2]
		rows[i].muster, rows[i].fastest, rows[i].slowest = costs[o.runs/2], costs[0].wall, costs[o.runs-1].wall
		for _, c := range costs {
			rows[i].muster.writes = max(rows[i].muster.writes, c.writes) // one write in any run is too many
		}
	}
	return rows, nil
}

// measureOnce installs a cluster, and runs all commands on it.
func (o options) measureOnce(ctx context.Context, hosts int, ansible bool) ([]row, error) {
	f, stop, err := o.start(hosts)
	if err != nil {
		return nil, err
	}
	defer stop()
	first := row{hosts: hosts, command: install}
	if first.muster, _, err = o.run(f, o.command(ctx, f, "apply")); err != nil {
		return nil, err
	}
	rows := []row{first}
	for _, latency := range o.latencies {
		f.SetLatency(latency)
		var facts, files cost
		if ansible {
			if facts, files, err = o.runAnsible(ctx, f); err != nil {
				return nil, err
			}
		}
		for _, r := range []row{{command: check, ansible: facts}, {command: preview, ansible: files}, {command: repeat, ansible: files}} {
			r.hosts, r.latency = hosts, latency
			if r.muster, _, err = o.run(f, o.command(ctx, f, strings.TrimPrefix(r.command, "second "))); err != nil {
				return nil, err
			}
			rows = append(rows, r)
		}
	}
	if broken := f.Violations(); len(broken) > 0 {
		return nil, errors.New(strings.Join(broken, "; "))
	}
	return rows, nil
}

func (o options) command(ctx context.Context, f *fakefleet.Fleet, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, o.muster, args...)
	cmd.Env = append(os.Environ(), f.Env()...)
	return cmd
}

// run measures a program, and returns its standard output.
func (o options) run(f *fakefleet.Fleet, cmd *exec.Cmd) (c cost, out []byte, err error) {
	var stdout, stderr bytes.Buffer
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	used := ownCPU()
	before, begun := f.Counts(), time.Now()
	usage, err := program.Measure(cmd)
	if err != nil {
		text := stdout.String() + stderr.String()
		return c, nil, fmt.Errorf("%s: %w\n%s", cmd, err, text[max(0, len(text)-2000):])
	}
	c.wall, c.cpu, c.memory = usage.Wall, usage.CPU, usage.Memory
	c.hostsCPU = ownCPU() - used
	now := f.Counts()
	written, err := f.Written(begun)
	c.traffic = now.Received + now.Sent - before.Received - before.Sent
	c.writes = len(written) + now.Starts + now.APIWrites - before.Starts - before.APIWrites
	fmt.Fprintf(o.log, "%d hosts, %s %s: %.1f s, %.1f s of CPU, %d MB, %d writes\n",
		len(f.Machines), filepath.Base(cmd.Path), filepath.Base(cmd.Args[1]), c.wall.Seconds(), c.cpu.Seconds(), c.memory/1e6, c.writes)
	return c, stdout.Bytes(), err
}

// ownCPU returns the CPU time of this process, without that of its children.
func ownCPU() time.Duration {
	var usage syscall.Rusage
	_ = syscall.Getrusage(syscall.RUSAGE_SELF, &usage) // fails only for invalid arguments
	return time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
}

const sharingHosts = 50

// bundlesSent installs a cluster, and returns how many bundles the operator has sent.
func (o options) bundlesSent(ctx context.Context) (float64, error) {
	f, stop, err := o.start(sharingHosts)
	if err != nil {
		return 0, err
	}
	defer stop()
	if err := f.Describe(fakefleet.Shape{ControlPlanes: 3, Workers: sharingHosts - 3, Padding: 100 << 10}); err != nil {
		return 0, err
	}
	_, out, err := o.run(f, o.command(ctx, f, "apply", "-o", "json"))
	if err != nil {
		return 0, err
	}
	var report struct{ BytesSent int64 }
	b, err := bundle.Open(f.BundlePath())
	if err := errors.Join(err, json.Unmarshal(out, &report)); err != nil {
		return 0, err
	}
	var size int64 // of what a cluster without add-ons needs
	for _, a := range b.Artifacts() {
		if a.Kind == bundle.Binary && a.Name != "cert-manager-kinds" || a.Name == "pause" || a.Name == "coredns" {
			size += a.BlobSize()
		}
	}
	if report.BytesSent < size {
		return 0, fmt.Errorf("muster reports %d bytes as sent, less than the bundle's %d", report.BytesSent, size)
	}
	return float64(report.BytesSent) / float64(size), nil
}
