// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bytes"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/muster-project/muster/e2e/program"
	"github.com/muster-project/muster/internal/lab"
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
	r.idle, err = b.idle(ctx, l, "pause", kubectl)
	return r, err
}

// command runs a program with the inventory, the kubeconfig and the bundle of the run.
func (b *bench) command(ctx context.Context, name string, args ...string) ([]byte, error) {
	cmd := exec.CommandContext(ctx, name, args...)
	cmd.Env = append(os.Environ(),
		"MUSTER_INVENTORY="+filepath.Join(b.dir, "inventory.yaml"), "KUBECONFIG="+filepath.Join(b.dir, "kubeconfig"), "MUSTER_BUNDLE="+b.bundle.Dir())
	return program.Output(cmd)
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
