// SPDX-License-Identifier: Apache-2.0

package debugcmd

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"github.com/muster-project/muster/cmd/internal/cli/console"
	"github.com/muster-project/muster/cmd/internal/cli/session"
	"github.com/muster-project/muster/internal/health/support"
	"github.com/muster-project/muster/internal/text/prose"
)

type supportOptions struct {
	session.Flags
	to string
}

// NewSupportCommand returns the command support.
func NewSupportCommand() *cobra.Command {
	var o supportOptions
	cmd := &cobra.Command{
		Use:     "support [HOST...]",
		Short:   "Collect logs and state in one file, without secrets",
		Example: "muster support",
		Long: "Collect diagnostic data in one archive for a support request. The archive contains the cluster's state, objects " +
			"and events, and the configuration, logs, routes and firewall rules of the named hosts.\n\n" +
			"By default all hosts are included. In a large cluster the default is the control planes and the unhealthy hosts, up to 20. " +
			"If the API or some hosts are unreachable, muster collects the rest and reports what is missing.\n\n" +
			"Of your own objects the archive has only names, labels, images, addresses and states: no environment, arguments, " +
			"annotations, data, messages or logs. In muster's own objects, files and logs, keys, tokens and passwords are redacted. Addresses, host " +
			"names and object names are not redacted, so review the archive before you publish it.",
		RunE: o.RunE(session.Visits, o.run),
	}
	o.Add(cmd)
	cmd.Flags().StringVar(&o.to, "to", "", "`file` to write (default muster-support-CLUSTER-TIME.tar.gz in the current directory)")
	return cmd
}

func (o *supportOptions) run(ctx context.Context, c *session.Session, hosts []string) error {
	if _, err := c.Hosts(hosts); err != nil {
		return err
	}
	begun := time.Now()
	a, err := c.Inspect().Support(ctx, hosts, c.Source, c.Status)
	if err != nil {
		return err
	}
	name := fmt.Sprintf("muster-support-%s-%s", c.Inventory.Cluster, begun.UTC().Format("20060102-150405"))
	path := cmp.Or(o.to, name+".tar.gz")
	if err := printSupport(c.Out, a, path); err != nil {
		return err
	}
	return writeSupport(a, path, name, begun)
}

// printSupport prints what the archive has, one line for the same file of all hosts, and what is missing.
func printSupport(out io.Writer, a *support.Archive, path string) error {
	type row struct {
		name, about string
		files       int
		size        int64
	}
	var rows []*row
	known := map[string]*row{}
	for _, f := range a.Files() {
		name := f.Name
		if parts := strings.Split(name, "/"); parts[0] == "hosts" {
			name = "hosts/HOST/" + parts[len(parts)-1]
		} else if parts[0] == "api" {
			name, f.About = "api/*.json", "events, and objects of kube-system and of the cluster"
		}
		if known[name] == nil {
			known[name] = &row{name: name, about: f.About}
			rows = append(rows, known[name])
		}
		known[name].files++
		known[name].size += int64(len(f.Content))
	}
	t := console.NewTable(out)
	t.AppendHeader(table.Row{"CONTENT", "FILES", "SIZE", "ABOUT"})
	for _, r := range rows {
		t.AppendRow(table.Row{r.name, r.files, prose.Bytes(r.size), r.about})
	}
	t.SetColumnConfigs([]table.ColumnConfig{{Number: 4, WidthMax: 30, WidthMaxEnforcer: prose.Fill}})
	t.Render()
	var below strings.Builder
	for i, m := range a.Missing() {
		if i == 0 {
			below.WriteString("\nMissing:\n")
		}
		below.WriteString(prose.Wrap("  ", m))
	}
	below.WriteString("\n" + prose.Wrap("", "Secrets are masked; addresses and names are not. The file, which only you can read, is "+path))
	_, err := io.WriteString(out, below.String())
	return err
}

// writeSupport writes the archive to a new file.
func writeSupport(a *support.Archive, path, name string, at time.Time) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	if errors.Is(err, os.ErrExist) {
		return fmt.Errorf("%s exists already: name another file with --to", path)
	}
	if err != nil {
		return fmt.Errorf("create the file for the archive: %w", err)
	}
	if err := errors.Join(a.Write(f, name, at), f.Close()); err != nil {
		return errors.Join(fmt.Errorf("write %s: %w", filepath.Base(path), err), os.Remove(path))
	}
	return nil
}
