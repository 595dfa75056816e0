// SPDX-License-Identifier: Apache-2.0

package daemon

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/spf13/cobra"

	"github.com/muster-project/muster/internal/daemon/etcd"
	"github.com/muster-project/muster/internal/daemon/etcd/member"
	"github.com/muster-project/muster/internal/daemon/etcd/membership"
	"github.com/muster-project/muster/internal/system/atomicfile"
)

func (c *command) health(ctx context.Context, conf etcd.Config, _ string) error {
	report, err := member.Health(ctx, conf)
	if err != nil {
		return err
	}
	if err := show(c, report, printHealth); err != nil {
		return err
	}
	if !report.Healthy {
		return fmt.Errorf("%w: %s", errUnhealthy, report.Problem)
	}
	return nil
}

func (c *command) members(ctx context.Context, conf etcd.Config, _ string) error {
	list, err := member.Members(ctx, conf)
	if err != nil {
		return err
	}
	return show(c, list, printMembers)
}

func (c *command) whatIfRemoved(ctx context.Context, conf etcd.Config, name string) error {
	report, err := member.WhatIfRemoved(ctx, conf, name)
	if err != nil {
		return err
	}
	if err := show(c, report, printWhatIf); err != nil {
		return err
	}
	if !report.Allowed {
		return membership.Refusal(report.Reason)
	}
	return nil
}

func (c *command) whatIfRecovered(ctx context.Context, conf etcd.Config, _ string) error {
	report, err := member.WhatIfRecovered(ctx, conf)
	if err != nil {
		return err
	}
	if err := show(c, report, printRecovery); err != nil {
		return err
	}
	if report.Reason != "" {
		return membership.Refusal(report.Reason)
	}
	return nil
}

func (c *command) recover(ctx context.Context, conf etcd.Config, _ string) error {
	if err := becomeOwner(conf.DataDir); err != nil {
		return err
	}
	done, err := member.Recover(ctx, conf)
	return c.changed(done, err)
}

// restore reads the snapshot from a file or, if that is "-", from the standard input.
func (c *command) restore(ctx context.Context, conf etcd.Config, file string) error {
	if file == "-" {
		received, err := c.receive(conf.DataDir)
		defer os.Remove(received) // nothing if there is none
		if err != nil {
			return fmt.Errorf("receive the snapshot: %w", err)
		}
		file = received
	}
	done, err := member.Restore(ctx, conf, file)
	return c.changed(done, err)
}

// receive writes the standard input to a new file in a directory, whose file system has to
// have room for the database anyway.
func (c *command) receive(dir string) (string, error) {
	file, err := os.CreateTemp(dir, "snapshot-*")
	if err != nil {
		return "", err
	}
	_, err = io.Copy(file, c.in)
	return file.Name(), atomicfile.Explain(errors.Join(err, file.Close()), dir, dir, 0)
}

func (c *command) remove(ctx context.Context, conf etcd.Config, name string) error {
	done, err := member.Remove(ctx, conf, name)
	return c.changed(done, err)
}

func (c *command) moveLeader(ctx context.Context, conf etcd.Config, name string) error {
	done, err := member.MoveLeader(ctx, conf, name)
	return c.changed(done, err)
}

func (c *command) rejoin(ctx context.Context, conf etcd.Config, _ string) error {
	done, err := member.Rejoin(ctx, conf)
	return c.changed(done, err)
}

func (c *command) defragment(ctx context.Context, conf etcd.Config, _ string) error {
	done, err := member.Defragment(ctx, conf, c.force)
	return c.changed(done, err)
}

func (c *command) completeUpgrade(ctx context.Context, conf etcd.Config, _ string) error {
	done, err := member.CompleteUpgrade(ctx, conf)
	return c.changed(done, err)
}

func (c *command) prepareDowngrade(ctx context.Context, conf etcd.Config, minor string) error {
	done, err := member.PrepareDowngrade(ctx, conf, minor)
	return c.changed(done, err)
}

func (c *command) version(*cobra.Command, []string) error {
	return show(c, etcd.Program{APIVersion: etcd.ReportVersion, Etcd: member.Version()}, func(out io.Writer, p etcd.Program) error {
		return printLines(out, []string{"etcd " + p.Etcd})
	})
}

// changed reports what was done, also if an error ended it.
func (c *command) changed(done []string, err error) error {
	report := etcd.Change{APIVersion: etcd.ReportVersion, Done: append([]string{}, done...)}
	return errors.Join(err, show(c, report, func(out io.Writer, r etcd.Change) error {
		if len(r.Done) == 0 && err == nil {
			r.Done = []string{"nothing to do"}
		}
		return printLines(out, r.Done)
	}))
}

// show writes the report as JSON, or as text does it.
func show[T any](c *command, report T, text func(io.Writer, T) error) error {
	if c.output != "json" {
		return text(c.out, report)
	}
	enc := json.NewEncoder(c.out)
	enc.SetIndent("", "  ")
	return enc.Encode(report)
}

func printHealth(out io.Writer, h etcd.Health) error {
	state := "healthy"
	if !h.Healthy {
		state = "NOT healthy"
	}
	_, err := fmt.Fprintf(out, "%s: %s, %d members (%d learners), leader %s, database %d bytes of %d\n",
		h.Member, state, h.Members, h.Learners, orNone(h.LeaderID), h.DBSize, h.DBQuota)
	return err
}

func printMembers(out io.Writer, list etcd.MemberList) error {
	err := list.WriteTable(out)
	return errors.Join(err, printLines(out, append([]string{""}, list.Notes()...)))
}

func printWhatIf(out io.Writer, r etcd.WhatIf) error {
	if !r.Allowed {
		return nil // the error has the sentence
	}
	return printLines(out, []string{r.Note()})
}

func printRecovery(out io.Writer, r etcd.Recovery) error {
	switch {
	case r.Alone:
		return printLines(out, []string{r.Member + " is the only member"})
	case r.Reason == "":
		return printLines(out, []string{r.Member + " can become a cluster of its own: no other member answers"})
	}
	return nil // the error has the sentence
}

func printLines(out io.Writer, lines []string) error {
	for _, line := range lines {
		if _, err := fmt.Fprintln(out, line); err != nil {
			return err
		}
	}
	return nil
}

func orNone(s string) string {
	if s == "" {
		return "-"
	}
	return s
}
