// SPDX-License-Identifier: Apache-2.0

package clustercmd

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"os/user"
	"runtime"
	"slices"

	"github.com/muster-project/muster/cmd/internal/cli/console"
	"github.com/muster-project/muster/cmd/internal/cli/render"
	"github.com/muster-project/muster/cmd/internal/cli/session"
	"github.com/muster-project/muster/cmd/internal/machines"
	"github.com/muster-project/muster/internal/inventoryfile"
	"github.com/muster-project/muster/internal/inventoryfile/draft"
	"github.com/muster-project/muster/internal/system/atomicfile"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases/preflight"
	"github.com/muster-project/muster/remote/ssh"
	"github.com/muster-project/muster/templates"
)

// start runs init, and once more if the person has allowed it to prepare the hosts.
func (o *initOptions) start(ctx context.Context, s console.Streams, args []string) error {
	if o.local {
		if err := o.localInventory(ctx, s); err != nil {
			return err
		}
	}
	offer := false
	run := func(c *session.Session) error {
		err := o.run(ctx, c, args)
		offer = !c.Inventory.Settings.Prepare && slices.ContainsFunc(render.Unfit(err), func(f preflight.Finding) bool {
			return f.Severity == preflight.Error && preflight.Preparable(f)
		})
		return err
	}
	err := o.With(ctx, s, session.Changes, run)
	if offer && !o.Yes && !o.DryRun && s.Attended() && o.addPrepare(ctx, s) {
		return o.With(ctx, s, session.Changes, run)
	}
	return err
}

// addPrepare asks for consent, and reports whether it has added the key to the file. It does not ask if the file has the key.
func (o *initOptions) addPrepare(ctx context.Context, s console.Streams) bool {
	text, unread := os.ReadFile(o.File)
	if !bytes.HasSuffix(text, []byte("\n")) {
		text = append(text, '\n')
	}
	text = append(text, "prepare: true\n"...)
	if _, invalid := inventory.ParseIn(bytes.NewReader(text), inventoryfile.Dir(o.File)); unread != nil || invalid != nil {
		return false
	}
	if s.Typed(ctx, "muster can install the missing packages, and turn swap off. Type yes to add `prepare: true` to "+o.File+" and go on:", "yes") != nil {
		return false
	}
	err := inventoryfile.Replace(o.File, text)
	if err != nil {
		s.Warn(err.Error())
	}
	return err == nil
}

// localInventory writes the inventory of this machine, unless an earlier run has.
func (o *initOptions) localInventory(ctx context.Context, s console.Streams) error {
	if runtime.GOOS != "linux" || os.Geteuid() != 0 {
		return errors.New("--local needs root on a Linux machine: run `sudo muster init --local` there")
	}
	if root, err := user.LookupId("0"); err == nil && os.Getenv("HOME") == "" { // cloud-init sets none
		if err := os.Setenv("HOME", root.HomeDir); err != nil {
			return err
		}
	}
	switch inv, err := inventoryfile.Read(o.File); {
	case errors.Is(err, fs.ErrNotExist):
	case err == nil && slices.ContainsFunc(inv.Hosts, lacksMachineID):
		return o.addMachineID(s)
	case err == nil && !slices.ContainsFunc(inv.Hosts, ssh.IsLocal):
		return fmt.Errorf("%s describes other machines: run `muster init` for those, or name a new file with --file", o.File)
	default:
		return err
	}
	if o.DryRun {
		return fmt.Errorf("a dry run needs an inventory, and does not write %s: run the command without --dry-run", o.File)
	}
	text, err := describeThisMachine(ctx)
	if err != nil {
		return err
	}
	s.Notef("writing the inventory %s", o.File)
	return atomicfile.Write(o.File, 0o644, text)
}

func lacksMachineID(h inventory.Host) bool { return ssh.MayBeLocal(h) && h.SSH.MachineID == "" }

// addMachineID completes the entry that earlier releases have written: --local shows that this machine is meant. In another
// form the file stays as it is, and the first connection reports what to write.
func (o *initOptions) addMachineID(s console.Streams) error {
	const written = "{local: true}"
	text, err := os.ReadFile(o.File)
	if err != nil || bytes.Count(text, []byte(written)) != 1 {
		return err
	}
	s.Notef("adding the ID of this machine to %s", o.File)
	return inventoryfile.Replace(o.File, bytes.Replace(text, []byte(written), fmt.Appendf(nil, "{local: true, machineID: %q}", ssh.MachineID()), 1))
}

func describeThisMachine(ctx context.Context) ([]byte, error) {
	id := ssh.MachineID()
	if id == "" {
		return nil, errors.New("this machine has no ID in /etc/machine-id: run `systemd-machine-id-setup`")
	}
	conn, err := ssh.Dial(ctx, inventory.Host{Address: netip.MustParseAddr("127.0.0.1"), SSH: inventory.SSH{Local: true, MachineID: id}}, ssh.Options{})
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	m, err := machines.Read(ctx, machines.Login{}, conn)
	if err != nil {
		return nil, err
	}
	if m.Kubernetes == "muster" {
		return nil, errors.New("this machine is already in a cluster: name its inventory with --file; a control plane has a copy in " + templates.InventoryPath)
	}
	d := machines.Draft("local", []machines.Machine{m})
	if len(d.Hosts[0].Address) == 0 {
		return nil, errors.New("`ip address` shows no address but loopback: connect this machine to a network, and install iproute2")
	}
	d.Hosts[0].SSH = draft.SSH{Local: true, MachineID: id}
	return d.Text(), nil
}
