// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/muster-project/muster/e2e/bench/document"
	"github.com/muster-project/muster/e2e/program"
	"github.com/muster-project/muster/internal/poll"
	"github.com/muster-project/muster/lab"
)

// musterRun installs one control plane, then has a worker join.
func (b *bench) musterRun(ctx context.Context, l *lab.Lab) (musterRun, error) {
	var r musterRun
	inventory := filepath.Join(b.dir, "inventory.yaml")
	whole, err := os.ReadFile(l.Inventory())
	if err != nil {
		return r, err
	}
	two, err := without(whole, secondWorker)
	if err != nil {
		return r, err
	}
	alone, err := without(two, worker)
	if err != nil {
		return r, err
	}
	if err := os.RemoveAll(filepath.Join(b.dir, "kubeconfig")); err != nil {
		return r, err
	}
	do := func(file []byte, machine string, report *runReport, args ...string) (cost, error) {
		if err := os.WriteFile(inventory, file, 0o600); err != nil {
			return cost{}, err
		}
		return b.timed(ctx, l, machine, "muster "+args[0], func(ctx context.Context) error {
			out, err := b.command(ctx, b.muster, append(args, "-o", "json")...)
			if err == nil {
				*report, err = parseReport(out)
				b.say("phases: %v", report.Phases)
			}
			return err
		})
	}
	if r.init, err = do(alone, controlPlane, &r.initReport, "init"); err != nil {
		return r, err
	}
	if r.join, err = do(two, worker, &r.joinReport, "join", worker); err != nil {
		return r, err
	}
	kubectl := func(args string) error {
		_, err := b.command(ctx, filepath.Join(b.dir, "kubectl"), strings.Fields(args)...)
		return err
	}
	if r.idle, err = b.idle(ctx, l, "pause", kubectl); err != nil {
		return r, err
	}
	if err := kubectl("delete deployment idle --cascade=foreground"); err != nil {
		return r, err
	}
	if _, err := do(whole, secondWorker, new(runReport), "apply"); err != nil {
		return r, err
	}
	r.daily, err = b.daily(ctx, l)
	return r, err
}

// command runs a program with the inventory, the kubeconfig and the bundle of the run.
func (b *bench) command(ctx context.Context, name string, args ...string) ([]byte, error) {
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Env = append(os.Environ(),
		"MUSTER_INVENTORY="+filepath.Join(b.dir, "inventory.yaml"), "KUBECONFIG="+filepath.Join(b.dir, "kubeconfig"), "MUSTER_BUNDLE="+b.bundle.Dir())
	return program.Output(cmd)
}

// dailyRounds is how often a run repeats the short commands, in turn.
const dailyRounds = 5

// daily measures commands that find nothing to do, beside a login to each host.
func (b *bench) daily(ctx context.Context, l *lab.Lab) (d daily, err error) {
	var logins [][]string
	for _, machine := range []string{controlPlane, worker, secondWorker} {
		ssh, err := l.SSH(machine)
		if err != nil {
			return d, err
		}
		logins = append(logins, append(ssh, "true"))
	}
	together := func(commands ...[]string) time.Duration {
		begun := time.Now()
		var all errgroup.Group
		for _, argv := range commands {
			all.Go(func() error {
				_, err := b.command(ctx, argv[0], argv[1:]...)
				return err
			})
		}
		err = errors.Join(err, all.Wait())
		return time.Since(begun)
	}
	poll.Sleep(ctx, idleAfter)
	var ssh, apply, status []time.Duration
	for range dailyRounds {
		ssh, apply, status = append(ssh, together(logins...)), append(apply, together([]string{b.muster, "apply"})), append(status, together([]string{b.muster, "status"}))
	}
	d = daily{ssh: document.Median(ssh), apply: document.Median(apply), status: document.Median(status)}

	// A change that takes no time itself, so that all the rest is the gate.
	whole, unread := os.ReadFile(l.Inventory())
	err = errors.Join(err, unread, os.WriteFile(filepath.Join(b.dir, "inventory.yaml"), append(whole, "sysctl: {vm.swappiness: 1}\n"...), 0o600))
	d.gate = (together([]string{b.muster, "apply"}) - d.apply) / time.Duration(len(logins))
	return d, err
}

// without cuts the worker out of an inventory as the lab writes it: hosts are
// the last key, ordered by address, so it is the end of the file.
func without(inventory []byte, host string) ([]byte, error) {
	const entry = "  - name: "
	before, after, ok := bytes.Cut(inventory, []byte(entry+host+"\n"))
	if !ok || bytes.Contains(after, []byte(entry)) {
		return nil, fmt.Errorf("the lab's inventory does not end with host %s:\n%s", host, inventory)
	}
	return before, nil
}
