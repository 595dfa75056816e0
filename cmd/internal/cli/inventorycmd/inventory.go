// SPDX-License-Identifier: Apache-2.0

// Package inventorycmd has the commands that write an inventory, and set up SSH for it.
package inventorycmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/muster-project/muster/cmd/internal/cli/console"
	"github.com/muster-project/muster/cmd/internal/cli/session"
	"github.com/muster-project/muster/internal/inventoryfile"
	"github.com/muster-project/muster/internal/kube/kustomization/render"
	"github.com/muster-project/muster/internal/text/prose"
	"github.com/muster-project/muster/internal/workerpool/poolplan"
	"github.com/muster-project/muster/inventory"
)

// NewInventoryCommand returns the command inventory.
func NewInventoryCommand() *cobra.Command {
	cmd := &cobra.Command{Use: "inventory", Short: "Write, check and print the inventory file"}
	cmd.AddCommand(newInventoryNewCommand(), newInventoryImportCommand(), newInventoryCheckCommand(), newInventoryShowCommand(), newInventorySchemaCommand())
	return cmd
}

type inventoryCheckOptions struct{ session.Flags }

func newInventoryCheckCommand() *cobra.Command {
	var o inventoryCheckOptions
	cmd := &cobra.Command{
		Use:     "check",
		Short:   "Validate the inventory file",
		Long:    "Validate the inventory file, without connecting to any host. The contents of image archives are not read; `muster check` verifies them.",
		Example: "muster inventory check -f prod.yaml",
		Args:    cobra.NoArgs,
		RunE:    console.RunE(o.run),
	}
	o.AddFile(cmd)
	console.AddOutput(cmd, &o.Output)
	return cmd
}

func (o *inventoryCheckOptions) run(_ context.Context, s console.Streams, _ []string) error {
	inv, err := inventoryfile.Read(o.File)
	s.Warn(inv.API.OIDC.Warning())
	warnOfVariables(s, inv)
	for _, path := range inv.Settings.Images {
		if _, err := os.Stat(path); err != nil {
			s.Warn(fmt.Sprintf("an archive of images is missing (%v): `muster images save --to FILE` creates one", err))
		}
	}
	if err == nil {
		warnOfPoolKeys(s, inv)
		if faults := laterFaults(inv); faults != nil {
			err = fmt.Errorf("%s: %w", o.File, faults)
		}
	}
	if report := reportInventory(s.Out, o.Output, o.File, inv, err); report != nil {
		return report
	}
	return err
}

// laterFaults returns those that do not keep an inventory from being read, but that a run would meet.
func laterFaults(inv inventory.Inventory) (faults inventory.Faults) {
	for _, file := range inv.Settings.AllManifests() {
		if _, err := render.Attachment(file.Text); err != nil {
			faults = append(faults, inventory.Fault{Path: "manifests", Problem: fmt.Sprintf("the kustomization in %s: %v", file.Path, err)})
		}
	}
	for i, p := range inv.Pools {
		for _, subnet := range p.Subnets {
			if free := subnet.Addr().BitLen() - subnet.Bits(); free < 31 && p.Max > 1<<free {
				problem := fmt.Sprintf("max is %d, and %s has only %d addresses", p.Max, subnet, 1<<free)
				faults = append(faults, inventory.Fault{Path: fmt.Sprintf("pools[%d].max", i), Problem: problem, Hint: "lower it, or write a larger subnet"})
			}
		}
	}
	return faults
}

// warnOfPoolKeys returns no error, as a computer that only checks the file need not have the keys.
func warnOfPoolKeys(s console.Streams, inv inventory.Inventory) {
	home, _ := os.UserHomeDir() // a key below it is then missing
	if _, err := poolplan.ReadSecrets(inventory.Inventory{Pools: inv.Pools}, home); err != nil {
		s.Warn(err.Error())
	}
}

// warnOfVariables names paths for SSH that look as if a shell or a template should expand them.
func warnOfVariables(s console.Streams, inv inventory.Inventory) {
	seen := make(map[string]bool)
	for _, h := range inv.Hosts {
		for hop := &h.SSH; hop != nil; hop = hop.Bastion {
			for _, path := range slices.Concat(hop.Keys, hop.KnownHosts) {
				if !seen[path] && (strings.Contains(path, "$") || strings.Contains(path, "{{")) {
					s.Warn(path + ": variables are not expanded; write the path out, or begin it with ~/")
				}
				seen[path] = true
			}
		}
	}
}

type inventoryShowOptions struct {
	session.Flags
	origins bool
	set     *pflag.FlagSet
}

func newInventoryShowCommand() *cobra.Command {
	var o inventoryShowOptions
	cmd := &cobra.Command{
		Use:     "show",
		Short:   "Print the inventory, merged with its defaults and base file",
		Example: "muster inventory show --origins",
		Long:    "Print the inventory as muster reads it. If the inventory has a base file, a comment on each value shows the file and line that set it.",
		Args:    cobra.NoArgs,
		RunE:    console.RunE(o.run),
	}
	o.AddFile(cmd)
	o.set = cmd.Flags()
	o.set.BoolVar(&o.origins, "origins", false, "show the file and line that set each value (on by default if there is a base file)")
	return cmd
}

func (o *inventoryShowOptions) run(_ context.Context, s console.Streams, _ []string) error {
	inv, text, err := inventoryfile.ReadText(o.File)
	if err != nil {
		return err
	}
	warnOfVariables(s, inv)
	explained, several, err := inventory.Explain(text, inventoryfile.Dir(o.File), o.File)
	if err != nil {
		return err
	}
	if !o.set.Changed("origins") {
		o.origins = several
	}
	if !o.origins {
		explained = inventory.Marshal(inv)
	}
	_, err = s.Out.Write(explained)
	return err
}

// reportInventory prints what was found. Text says it only of a file without
// faults: those are printed as the command's error.
func reportInventory(out io.Writer, output console.Format, path string, inv inventory.Inventory, err error) error {
	var faults inventory.Faults
	if err != nil && !errors.As(err, &faults) {
		return nil // the file could not be read; the caller says so
	}
	if output.Structured() {
		if faults == nil {
			faults = inventory.Faults{} // an empty list, not null
		}
		return console.Encode(out, output, struct {
			Schema string           `json:"schema"`
			File   string           `json:"file"`
			Valid  bool             `json:"valid"`
			Hosts  int              `json:"hosts"`
			Faults inventory.Faults `json:"faults"`
		}{"muster/inventory-check/v1", path, err == nil, len(inv.Hosts), faults})
	}
	if err != nil {
		return nil
	}
	var pools string
	for _, p := range inv.Pools {
		pools += fmt.Sprintf(", pool %s (%d to %d nodes)", p.Name, p.Min, p.Max)
	}
	return console.Streams{Out: out}.Resultf("%s: no errors; cluster %s, Kubernetes %s, %s (control-plane %d, etcd %d, worker %d)%s", path, inv.Cluster, inv.Kubernetes,
		prose.Plural(len(inv.Hosts), "host"), len(inv.WithRole(inventory.ControlPlane)), len(inv.WithRole(inventory.Etcd)), len(inv.WithRole(inventory.Worker)), pools)
}
