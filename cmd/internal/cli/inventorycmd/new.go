// SPDX-License-Identifier: Apache-2.0

package inventorycmd

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/cmd/internal/cli/console"
	"github.com/muster-project/muster/cmd/internal/cli/session"
	"github.com/muster-project/muster/cmd/internal/machines"
	"github.com/muster-project/muster/internal/inventoryfile"
	"github.com/muster-project/muster/internal/inventoryfile/draft"
	"github.com/muster-project/muster/internal/inventoryfile/importer"
	"github.com/muster-project/muster/internal/text/prose"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/remote/ssh"
)

// toStandardOutput is the name of a file that stands for the standard output.
const toStandardOutput = "-"

type inventoryNewOptions struct{ file, cluster, key, bastion string }

func newInventoryNewCommand() *cobra.Command {
	var o inventoryNewOptions
	cmd := &cobra.Command{
		Use:   "new [USER@]HOST[:PORT]...",
		Short: "Create a commented inventory file for your machines",
		Long: "Inspect the machines over SSH, and write an inventory file for them. With three or more machines, the first three become control planes; you can change the roles in the file.\n\n" +
			"As with `muster ssh-setup`, you confirm unknown host keys, and muster installs your SSH key on " +
			"machines that accept only a password. Nothing else is changed on the machines. " +
			"Without a terminal, the host keys must already be in ~/.ssh/known_hosts.",
		Example: "muster inventory new root@10.0.0.11 root@10.0.0.12 root@10.0.0.13",
		Args:    cobra.MinimumNArgs(1),
		RunE:    console.RunE(o.run),
	}
	addNewFile(cmd, &o.file)
	cmd.Flags().StringVar(&o.cluster, "cluster", "demo", "name of the cluster")
	cmd.Flags().StringVar(&o.key, "key", "", "private key for SSH (default: the keys that OpenSSH would use)")
	cmd.Flags().StringVar(&o.bastion, "bastion", "", "SSH jump host for the machines, as [user@]host[:port]")
	session.AddConnection(cmd)
	return cmd
}

func (o *inventoryNewOptions) run(ctx context.Context, s console.Streams, args []string) error {
	if err := isFree(o.file); err != nil {
		return err
	}
	hosts, err := newHosts(args, o.key, o.bastion)
	if err != nil {
		return err
	}
	d, err := lookAt(ctx, s, hosts, o.cluster)
	if err != nil {
		return err
	}
	if rel, err := filepath.Rel(inventoryfile.Dir(o.file), o.key); err == nil && o.key != "" && !filepath.IsAbs(o.key) {
		o.key = rel // paths begin at the file
	}
	d.Set(o.key, "ssh", "key")
	d.Set(o.bastion, "ssh", "bastion")
	return writeDraft(ctx, s, d, o.file)
}

func addNewFile(cmd *cobra.Command, file *string) {
	cmd.Flags().StringVarP(file, "file", "f", inventoryfile.Default(), "file to write, which must not exist; - for the standard output")
}

// newHosts returns hosts as far as the arguments of a command describe them.
func newHosts(args []string, key, bastion string) ([]inventory.Host, error) {
	common := inventory.SSH{Agent: true, FirstContact: inventory.Refuse}
	if key != "" {
		common.Keys = []string{key}
	}
	if bastion != "" {
		hop, ok := inventory.ParseJump(bastion)
		if !ok {
			return nil, fmt.Errorf("--bastion: %q is not a machine: write it as ops@jump.example.org:22", bastion)
		}
		hop.Agent, hop.FirstContact, hop.Keys = common.Agent, common.FirstContact, common.Keys
		common.Bastion = &hop
	}
	var hosts []inventory.Host
	for _, arg := range args {
		login, ok := inventory.ParseJump(arg)
		if !ok {
			return nil, fmt.Errorf("%q is not a machine: write it as root@10.0.0.11 or root@10.0.0.11:22", arg)
		}
		h := inventory.Host{Name: arg, SSH: common}
		h.SSH.User, h.SSH.Host, h.SSH.Port = login.User, login.Host, login.Port
		hosts = append(hosts, h)
	}
	return hosts, nil
}

// lookAt connects to machines and drafts their inventory.
func lookAt(ctx context.Context, s console.Streams, hosts []inventory.Host, name string) (*draft.Draft, error) {
	options, err := session.SSHOptions(ctx, s)
	if err != nil {
		return nil, err
	}
	quiet := s
	quiet.Out = s.Err // the standard output may get the file
	if err := (sshSetup{quiet, options}).run(ctx, hosts); err != nil {
		return nil, err
	}
	all := make([]machines.Machine, len(hosts))
	index := make(map[string]int, len(hosts))
	for i, h := range hosts {
		index[h.Name] = i
	}
	errs := side(hosts, func(h inventory.Host) error {
		c, err := ssh.Dial(ctx, h, options)
		if err != nil {
			return &cluster.HostError{Host: h.Name, Err: err}
		}
		defer c.Close()
		m, err := machines.Read(ctx, machines.Login{User: h.SSH.User, Host: h.SSH.Host, Port: h.SSH.Port, HostKey: c.HostKey()}, c)
		if err != nil {
			return &cluster.HostError{Host: h.Name, Err: err}
		}
		all[index[h.Name]] = m
		return nil
	})
	if err := errors.Join(errs...); err != nil {
		return nil, err
	}
	return machines.Draft(name, all), nil
}

type inventoryImportOptions struct{ file string }

func newInventoryImportCommand() *cobra.Command {
	var o inventoryImportOptions
	cmd := &cobra.Command{
		Use:   "import FILE...",
		Short: "Import hosts from another installer, Terraform or Vagrant",
		Long: "Write an inventory file from the files of another tool. FILE can be " + importer.Formats + ".\n\n" +
			"A directory is read as a kubespray inventory, with its group_vars and host_vars. Several files are merged, and - means standard input.\n\n" +
			"Settings that cannot be imported are listed in the output, and in comments at the end of the new file.",
		Example: "muster inventory import kubespray/inventory/berlin\nkubectl get nodes -o yaml > nodes.yaml\nmuster inventory import kubeadm.yaml nodes.yaml\n" +
			"vagrant ssh-config | muster inventory import -",
		Args: cobra.MinimumNArgs(1),
		RunE: console.RunE(o.run),
	}
	addNewFile(cmd, &o.file)
	return cmd
}

func (o *inventoryImportOptions) run(ctx context.Context, s console.Streams, paths []string) error {
	if err := isFree(o.file); err != nil {
		return err
	}
	var d *draft.Draft
	read := make(chan error, 1)
	go func() { // a read of a pipe or a terminal cannot be cancelled
		var err error
		d, err = importer.ReadWithInput(s.In, paths...)
		read <- err
	}()
	select {
	case <-ctx.Done():
		return context.Cause(ctx)
	case err := <-read:
		if err != nil {
			return err
		}
		return writeDraft(ctx, s, d, o.file)
	}
}

// isFree returns an error if there is a file already.
func isFree(file string) error {
	if file == toStandardOutput {
		return nil
	}
	if _, err := os.Lstat(file); !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("%s already exists, and is not overwritten: name another file with --file", file)
	}
	return nil
}

// writeDraft writes a new inventory file, and prints what its author has to do.
func writeDraft(ctx context.Context, s console.Streams, d *draft.Draft, file string) error {
	faults := d.Settle()
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	if file == toStandardOutput {
		if _, err := s.Out.Write(d.Text()); err != nil {
			return err
		}
	} else if err := create(file, d.Text()); err != nil {
		return err
	}
	if len(d.Left) > 0 {
		fmt.Fprintf(s.Err, "Not carried over:\n%s\n\n", strings.Join(d.LeftLines(prose.Width), "\n"))
	}
	if len(d.Notes) > 0 {
		fmt.Fprintf(s.Err, "To check:\n%s\n\n", strings.Join(d.NoteLines(prose.Width), "\n"))
	}
	if len(faults) > 0 {
		fmt.Fprintln(s.Err, "Left to correct:")
		for _, f := range faults {
			fmt.Fprintln(s.Err, prose.Fold("- "+f.String(), prose.Width))
		}
		fmt.Fprintln(s.Err)
	}
	if file == toStandardOutput {
		return nil
	}
	next := "look at it, then run `muster check`"
	if len(faults) > 0 {
		next = "correct it, then run `muster inventory check`"
	}
	return s.Resultf("%s is written, with %s. Next: %s.", file, prose.Plural(len(d.Hosts), "host"), next)
}

// create writes a file that must not exist.
func create(name string, text []byte) error {
	f, err := os.OpenFile(name, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o644)
	if err != nil {
		return err
	}
	_, err = f.Write(text)
	return errors.Join(err, f.Close())
}
