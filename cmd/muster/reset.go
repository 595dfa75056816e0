// SPDX-License-Identifier: Apache-2.0

package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/kubeconfig"
	"github.com/muster-project/muster/phases/leave"
	"github.com/muster-project/muster/pki"
	"github.com/muster-project/muster/pool"
)

func newResetCommand(s streams) *cobra.Command {
	var flags clusterFlags
	var yes bool
	var kube kubeconfigFlags
	cmd := &cobra.Command{
		Use:   "reset [HOST...]",
		Short: "Take the cluster away and return the hosts to what they were",

		SuggestFor: []string{"delete", "destroy", "down", "uninstall"},
		Long: "Ends everything that runs in the cluster, deletes its data, replays the journal of\n" +
			"each host backwards, and compares the host with how it was before the install.\n\n" +
			"With names it takes these hosts out of the cluster, which goes on without them.\n" +
			"Their pods end at once, and their volumes of local-path are deleted: `muster remove`\n" +
			"moves pods away first. Afterwards take the hosts out of the inventory.",
		RunE: func(cmd *cobra.Command, hosts []string) error {
			c, err := flags.open(s, true)
			if err != nil {
				return err
			}
			defer c.close()
			if len(hosts) > 0 {
				return c.remove(cmd.Context(), cluster.Remove{Hosts: hosts, Drain: leave.Drain{DeleteLocalData: true}}, yes)
			}
			return c.reset(cmd.Context(), kube, yes)
		},
	}
	flags.add(cmd)
	cmd.Flags().StringVar(&kube.path, "kubeconfig", "", "file to take the cluster from (default: as kubectl has it)")
	cmd.Flags().BoolVar(&yes, "yes", false, "do not ask")
	return cmd
}

// reset takes the whole cluster away. Hosts that cannot be reached are reported, and do
// not keep the others from it.
func (s *session) reset(ctx context.Context, kube kubeconfigFlags, yes bool) error {
	question := fmt.Sprintf("This deletes cluster %s with all its data on %s, the volumes of local-path included.", s.Inventory.Cluster, plural(len(s.Inventory.Hosts), "host"))
	if err := s.confirm(ctx, yes, question); err != nil {
		return err
	}
	s.LeaveOut = cluster.NotConnected
	have, err := s.observe(ctx)
	if err != nil {
		return untouched(err)
	}
	p, err := s.Plan(have, cluster.Reset{})
	if err != nil {
		return untouched(err)
	}
	// The entries of the kubeconfig are found by the CA, which the reset deletes.
	ca, caErr := s.Pool.Authority(ctx, pki.Kubernetes)
	if err := errors.Join(s.undo(ctx, p), notReset(have)); err != nil || caErr != nil {
		return err
	}
	return s.forget(kube, ca)
}

// notReset returns an error for each host that a reset left out.
func notReset(have cluster.State) error {
	var errs []error
	for _, name := range slices.Sorted(maps.Keys(have.LeftOut)) {
		errs = append(errs, &pool.HostError{Host: name, Err: fmt.Errorf("%w; it was NOT reset: run the same command again once it can be reached", have.LeftOut[name])})
	}
	return errors.Join(errs...)
}

// confirm has the person type the cluster's name: what follows cannot be
// undone.
func (s *session) confirm(ctx context.Context, yes bool, what string) error {
	if yes {
		return nil
	}
	return s.typed(ctx, what+" Type the cluster's name to go on: ", s.Inventory.Cluster)
}

// typed has the person type an answer to a question, and returns an error for any other one.
func (s streams) typed(ctx context.Context, question, want string) error {
	fmt.Fprint(s.err, question)
	answer := make(chan string, 1)
	go func() { // left behind when Ctrl-C comes first: a read cannot be taken back
		line, err := bufio.NewReader(s.in).ReadString('\n')
		if err != nil { // no answer has ended the line of the question
			fmt.Fprintln(s.err)
		}
		answer <- strings.TrimSpace(line)
	}()
	select {
	case <-ctx.Done():
		fmt.Fprintln(s.err)
		return cluster.ErrNothingChanged
	case line := <-answer:
		if line != want {
			return errors.New("not confirmed; nothing was changed (--yes goes without asking)")
		}
	}
	return nil
}

// forget takes the cluster out of the operator's kubeconfig.
func (s *session) forget(kube kubeconfigFlags, ca []byte) error {
	if err := kube.defaults(s.Inventory.Cluster); err != nil {
		return err
	}
	names, err := kubeconfig.Remove(kube.path, ca)
	if err != nil {
		return fmt.Errorf("take the cluster out of your kubeconfig: %w", err)
	}
	for _, name := range names {
		fmt.Fprintf(s.out, "context %s is no longer in %s\n", name, kube.path)
	}
	return nil
}
