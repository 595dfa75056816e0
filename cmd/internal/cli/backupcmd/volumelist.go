// SPDX-License-Identifier: Apache-2.0

package backupcmd

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"github.com/muster-project/muster/cmd/internal/cli/console"
	"github.com/muster-project/muster/cmd/internal/cli/session"
	"github.com/muster-project/muster/internal/health"
	"github.com/muster-project/muster/internal/kube"
	"github.com/muster-project/muster/internal/system/atomicfile"
	"github.com/muster-project/muster/internal/text/prose"
	"github.com/muster-project/muster/internal/volumes"
)

// listedVolume is a row of `muster volumes list`.
type listedVolume struct {
	health.Volume
	// Deleted is set if its claim is. It has no Node once only its backups are left.
	Deleted   bool             `json:"deleted,omitempty"`
	DeletedAt time.Time        `json:"deletedAt,omitzero"`
	Path      string           `json:"path,omitempty"`
	Requested string           `json:"requested,omitempty"`
	UsedBytes *int64           `json:"usedBytes,omitempty"` // nil if its node did not answer
	Task      string           `json:"task,omitempty"`      // the progress of a move or a restore
	Backups   []volumes.Backup `json:"backups"`
}

func newVolumeListCommand() *cobra.Command {
	var flags session.Flags
	cmd := &cobra.Command{
		Use: "list [CLAIM]", Short: "List the volumes, or the backups of one", Args: cobra.MaximumNArgs(1),
		Example: "muster volumes list\nmuster volumes list shop/data-db-0",
		RunE: flags.RunE(session.Reads, func(ctx context.Context, c *session.Session, args []string) error {
			all, err := listVolumes(ctx, c, args)
			switch {
			case err != nil:
				return err
			case flags.Output.Structured():
				return console.Encode(c.Out, flags.Output, struct {
					Schema  string         `json:"schema"`
					Volumes []listedVolume `json:"volumes"`
				}{"muster/volume-list/v1", all})
			}
			return printVolumes(c.Out, all, len(args) > 0, time.Now())
		}),
	}
	flags.Add(cmd)
	console.AddOutput(cmd, &flags.Output)
	return cmd
}

func listVolumes(ctx context.Context, c *session.Session, args []string) ([]listedVolume, error) {
	s, err := volumes.ReadSurvey(c.Backups().Get(ctx))
	if err != nil {
		return nil, err
	}
	all := []listedVolume{}
	for _, v := range s.Volumes {
		t, _ := s.TaskOf(v.Name())
		all = append(all, listedVolume{
			Volume:  health.DescribeVolume(v, c.Inventory.Backup.Every, c.Backups().ManagesVolumes(s)),
			Deleted: v.Released(), Path: v.Spec.Local.Path, Requested: v.Spec.Capacity.Storage,
			Task: t.Progress, Backups: append([]volumes.Backup{}, v.Record.Backups...),
		})
		if v.Released() {
			all[len(all)-1].DeletedAt = v.Status.Since
		}
	}
	for _, r := range s.Records {
		exists := slices.ContainsFunc(s.Volumes, func(v volumes.Volume) bool { return v.Claim() == r.Claim && v.Name() == r.Volume })
		if b, _ := r.Newest(volumes.Choice{}); !exists && len(r.Backups) > 0 {
			all = append(all, listedVolume{Volume: health.Volume{Claim: r.Claim, Name: r.Volume, Backup: b.Time, Keeper: r.Keeper}, Deleted: true, Backups: r.Backups})
		}
	}
	if len(args) > 0 {
		claim, err := s.FullName(args[0])
		if err != nil {
			return nil, err
		}
		all = slices.DeleteFunc(all, func(v listedVolume) bool { return v.Claim != claim })
	}
	measure(ctx, c, all)
	return all, nil
}

// sizesScript prints a line for each directory. du fails for a file that is deleted meanwhile, and prints the sum anyway.
const sizesScript = `for d; do size=$(du -s -B1 "$d/"); echo "${size%%[!0-9]*}"; done`

// measure adds the space that the volumes use.
func measure(ctx context.Context, c *session.Session, all []listedVolume) {
	ctx, cancel := context.WithTimeout(ctx, 20*time.Second)
	defer cancel()
	byNode := map[string][]*listedVolume{}
	for i, v := range all {
		if _, listed := c.Inventory.Host(v.Node); listed && kube.IsDirectory(v.Path) {
			byNode[v.Node] = append(byNode[v.Node], &all[i])
		}
	}
	var asking sync.WaitGroup
	for node, own := range byNode {
		asking.Go(func() {
			argv := []string{"timeout", "15", "sh", "-c", sizesScript, "sh"}
			for _, v := range own {
				argv = append(argv, v.Path)
			}
			out, _ := c.Pool.Run(ctx, node, argv...) // it has the sizes up to the timeout
			for i, line := range strings.Split(string(out), "\n") {
				if used, err := strconv.ParseInt(line, 10, 64); err == nil && i < len(own) {
					own[i].UsedBytes = &used
				}
			}
		})
	}
	asking.Wait()
}

func printVolumes(out io.Writer, all []listedVolume, withBackups bool, now time.Time) error {
	if len(all) == 0 {
		_, err := fmt.Fprintln(out, "There is no volume.")
		return err
	}
	t := console.NewTable(out)
	t.AppendHeader(table.Row{"CLAIM", "NODE", "USED", "REQUEST", "BACKUP", "KEPT ON"})
	var below strings.Builder
	for _, v := range all {
		claim, used, age := v.Claim, "-", "none"
		if v.Deleted && slices.ContainsFunc(all, func(other listedVolume) bool { return other.Claim == v.Claim && !other.Deleted }) {
			claim += " (old)"
		} else if v.Deleted {
			claim += " (deleted)"
		}
		if v.UsedBytes != nil {
			used = atomicfile.Size(*v.UsedBytes)
		}
		if !v.Backup.IsZero() {
			age = prose.Ago(now.Sub(v.Backup))
		} else if v.OptedOut {
			age = "-"
		}
		t.AppendRow(table.Row{claim, cmp.Or(v.Node, "-"), used, cmp.Or(v.Requested, "-"), age, cmp.Or(v.Keeper, "-")})
		notes := append(v.Problems, v.Task)
		if v.Unprotected != "" && !v.OptedOut {
			notes = append(notes, "not protected: "+v.Unprotected)
		}
		if withBackups && !v.DeletedAt.IsZero() {
			notes = append(notes, fmt.Sprintf("its data of %s is on %s, in the PersistentVolume %s", v.DeletedAt.Format(time.RFC3339), v.Node, v.Name))
		}
		for _, note := range slices.DeleteFunc(notes, func(note string) bool { return note == "" }) {
			below.WriteString("\n" + prose.Wrap("", v.Claim+": "+note))
		}
	}
	t.Render()
	if withBackups {
		fmt.Fprintln(out)
		printVolumeBackups(out, all)
	}
	_, err := io.WriteString(out, below.String())
	return err
}

func printVolumeBackups(out io.Writer, all []listedVolume) {
	t := console.NewTable(out)
	t.AppendHeader(table.Row{"TIME", "SIZE", "PAUSE", "CONSISTENT", "SNAPSHOT", "OF"})
	for _, v := range all {
		of := "this claim"
		if v.Deleted {
			of = "deleted claim"
		}
		for _, b := range v.Backups {
			consistent := "yes"
			if b.Inconsistent != "" {
				consistent = "NO"
			}
			t.AppendRow(table.Row{b.Time.Format(time.RFC3339), atomicfile.Size(b.Bytes), fmt.Sprintf("%.2fs", b.PauseSeconds), consistent, b.ShortID(), of})
		}
	}
	t.SortBy([]table.SortBy{{Number: 1, Mode: table.Dsc}})
	t.Render()
}
