// SPDX-License-Identifier: Apache-2.0

// Package addonscmd has the commands for add-ons and the images of the registry.
package addonscmd

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strings"

	"github.com/jedib0t/go-pretty/v6/table"
	"github.com/spf13/cobra"

	"github.com/muster-project/muster/cmd/internal/cli/console"
	"github.com/muster-project/muster/cmd/internal/cli/session"
	"github.com/muster-project/muster/internal/bundle"
	"github.com/muster-project/muster/internal/bundle/bundles"
	"github.com/muster-project/muster/internal/catalogue"
	"github.com/muster-project/muster/internal/inventoryfile"
	"github.com/muster-project/muster/internal/text/prose"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases/addons"
)

// NewAddonsCommand returns the command addons.
func NewAddonsCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "addons", Short: "Enable and disable add-ons in the inventory",
		Long: "Enable and disable add-ons, which are third-party components that run in the cluster. The inventory file lists the enabled add-ons, as in `addons: " +
			"[metrics-server]`. `enable` and `disable` only edit that list. Run `muster apply` afterwards to change the cluster.\n\n" +
			"`muster apply` deletes the objects of a disabled add-on, but keeps its data. To delete the data too, run `muster apply --delete-data NAME`.",
		SuggestFor: []string{"addon", "plugins"},
	}
	cmd.AddCommand(newAddonsListCommand(), newAddonsSetCommand("enable", true), newAddonsSetCommand("disable", false))
	return cmd
}

// addonView is an add-on in `muster addons list -o json`.
type addonView struct {
	Name    string `json:"name"`
	Enabled bool   `json:"enabled"`
	// Version is that of the first image in the bundle; empty if the bundle lacks it.
	Version string `json:"version,omitempty"`
	About   string `json:"about"`
}

type addonsListOptions struct{ session.Flags }

func newAddonsListCommand() *cobra.Command {
	var o addonsListOptions
	cmd := &cobra.Command{
		Use: "list", Short: "List all add-ons, and show which are enabled", Args: cobra.NoArgs,
		Example: "muster addons list",
		RunE:    console.RunE(o.run),
	}
	o.Add(cmd)
	console.AddOutput(cmd, &o.Output)
	return cmd
}

func (o *addonsListOptions) run(_ context.Context, s console.Streams, _ []string) error {
	inv, _, err := inventoryfile.ReadInstalled(o.File)
	if err != nil && (o.File != inventoryfile.Default() || !errors.Is(err, fs.ErrNotExist)) {
		return err
	}
	b, _ := bundles.Open(o.Bundle, inv.Kubernetes) // without a bundle no add-on has a version
	views := addonViews(inv, b)
	if o.Output.Structured() {
		return console.Encode(s.Out, o.Output, struct {
			Schema string      `json:"schema"`
			Addons []addonView `json:"addons"`
		}{"muster/addons/v1", views})
	}
	return printAddons(s.Out, views)
}

func addonViews(inv inventory.Inventory, b *bundle.Bundle) []addonView {
	var views []addonView
	for _, a := range catalogue.All() {
		_, on := inv.Addon(a.Name)
		v := addonView{Name: a.Name, Enabled: on, About: a.About}
		for _, arch := range bundle.Architectures() {
			if b == nil || v.Version != "" {
				break
			}
			if image, err := b.Lookup(bundle.NameFor(a.Images[0].Artifact, arch)); err == nil {
				v.Version = image.Version
			}
		}
		views = append(views, v)
	}
	return views
}

func printAddons(out io.Writer, views []addonView) error {
	var lines strings.Builder
	t := console.NewTable(&lines)
	t.AppendHeader(table.Row{"NAME", "STATE", "IN THE BUNDLE", "FOR"})
	longest := 0
	for _, v := range views {
		longest = max(longest, len(v.Name))
		state := "off"
		if v.Enabled {
			state = "on"
		}
		t.AppendRow(table.Row{v.Name, state, cmp.Or(v.Version, "no"), v.About})
	}
	others := longest + 3 + 5 + 3 + 13 + 3 // the widths of the first three columns
	t.SetColumnConfigs([]table.ColumnConfig{{Number: 4, WidthMax: prose.Width - others, WidthMaxEnforcer: prose.Fill}})
	t.Render()
	_, err := io.WriteString(out, lines.String())
	return err
}

type addonsSetOptions struct {
	session.Flags
	on bool
}

func newAddonsSetCommand(verb string, on bool) *cobra.Command {
	o := addonsSetOptions{on: on}
	cmd := &cobra.Command{
		Use: verb + " NAME...", Short: strings.ToUpper(verb[:1]) + verb[1:] + " add-ons in the inventory file", Args: cobra.MinimumNArgs(1),
		Example: "muster addons " + verb + " metrics-server",
		RunE:    console.RunE(o.run),
	}
	o.Add(cmd)
	return cmd
}

func (o *addonsSetOptions) run(_ context.Context, s console.Streams, names []string) error {
	return setAddons(s, o.Flags, names, o.on)
}

// setAddons changes the inventory file, and prints what to do next.
func setAddons(s console.Streams, flags session.Flags, names []string, on bool) error {
	_, before, err := inventoryfile.ReadText(flags.File)
	if err != nil {
		return err
	}
	text := before
	for _, name := range names {
		if _, ok := catalogue.Find(name); !ok {
			return fmt.Errorf("unknown add-on %q: choose from %s", name, strings.Join(catalogue.Names(), ", "))
		}
		if text, err = inventory.SetAddon(text, inventoryfile.Dir(flags.File), name, on); err != nil {
			return fmt.Errorf("%s: %w", flags.File, err)
		}
	}
	if bytes.Equal(text, before) {
		return s.Resultf("%s already has that setting: nothing was changed.", flags.File)
	}
	if err := inventoryfile.Replace(flags.File, text); err != nil {
		return err
	}
	inv, err := inventoryfile.Read(flags.File)
	if err != nil {
		return err
	}
	next := "`muster apply` changes the cluster, or `muster init` installs it"
	if b, err := bundles.Open(flags.Bundle, inv.Kubernetes); err == nil && on {
		if missing := addons.Missing(inv, b); missing != nil {
			next = "`muster bundle build` adds it to the bundle, and then " + next
		}
	}
	says := fmt.Sprintf("%s is changed.\n%s", flags.File, prose.Paragraph("Next: "+next+"."))
	registry, needs := inv.Addon(catalogue.Registry)
	if _, has := inv.Addon(catalogue.LocalPath); needs && !has && len(registry.Options["storageClass"]) == 0 {
		says += "\n" + prose.Paragraph("The add-on registry needs a default StorageClass. If the cluster has none, run `muster addons enable local-path` first.")
	}
	_, needs = inv.Addon("vpa")
	if _, has := inv.Addon("metrics-server"); needs && !has {
		says += "\n" + prose.Paragraph("The add-on vpa needs the metrics API. If the cluster has none, run `muster addons enable metrics-server` too.")
	}
	return s.Resultf("%s", says)
}
