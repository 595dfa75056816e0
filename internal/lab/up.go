// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"

	"golang.org/x/sync/errgroup"

	"github.com/muster-project/muster/internal/system/atomicfile"
)

// Up makes the lab, or what is missing of it, starts the machines that are
// stopped, and returns when each one lets SSH in. Machines that the Spec adds
// to an existing lab are made; one that the Spec lacks is a fault. progress
// may be nil; it is called by one goroutine at a time.
func Up(ctx context.Context, spec Spec, progress func(Event)) (*Lab, error) {
	spec, err := spec.withDefaults()
	if err != nil {
		return nil, err
	}
	d, err := dirOf(spec.Name)
	if err != nil {
		return nil, err
	}
	t := newTeller(progress)
	l := &Lab{dir: d, driver: uml{}}
	if err := l.make(ctx, spec, t); err != nil {
		return nil, fmt.Errorf("lab %s: %w", spec.Name, err)
	}
	waits, waiting := errgroup.WithContext(ctx)
	for _, m := range l.record.Machines {
		waits.Go(func() error { return l.awaitBoot(waiting, m, t.about(m.Name)) })
	}
	if err := waits.Wait(); err != nil {
		return nil, fmt.Errorf("lab %s: %w", spec.Name, err)
	}
	return l, nil
}

// make creates everything, and returns when the machines have begun to boot.
func (l *Lab) make(ctx context.Context, spec Spec, t *teller) error {
	unlock, err := lock(ctx, lockOf(l.dir), alone, func() { t.say("lab", "waiting for another muster that uses it") })
	if err != nil {
		return err
	}
	defer unlock() //nolint:errcheck // the lock ends with its descriptor either way
	before, err := l.dir.load()
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if before.Driver, err = checkComputer(before.Driver, spec.Machines, t); err != nil {
		return err
	}
	if l.record, err = merge(ctx, before, spec); err != nil {
		return err
	}
	if err := l.takeImages(ctx, t); err != nil {
		return err
	}
	if err := l.writeFiles(); err != nil {
		return err
	}
	t.say("network", "namespace "+l.Namespace())
	ns, err := l.connect(ctx, spec.Forwarder)
	if err != nil {
		return err
	}
	defer ns.Close() //nolint:errcheck // the namespace has a name
	if before.SourceCheck || spec.SourceCheck {
		if err := checkSources(ctx, ns, l.record); err != nil {
			return err
		}
	}
	for _, m := range l.record.Machines {
		if err := l.start(ctx, ns, m); err != nil {
			return fmt.Errorf("start %s: %w", m.Name, err)
		}
	}
	return nil
}

// writeFiles writes what the lab and each new machine has on disk. lab.json is
// last: what it names exists.
func (l *Lab) writeFiles() error {
	signer, err := l.dir.ensureClientKey()
	if err != nil {
		return err
	}
	modules, err := os.ReadFile(l.dir.path(modulesFile))
	if err != nil && !errors.Is(err, fs.ErrNotExist) { // QEMU's machines have their modules in the image
		return err
	}
	for i := range l.record.Machines {
		if err := l.writeMachine(&l.record.Machines[i], keyLine(signer.PublicKey()), modules); err != nil {
			return fmt.Errorf("%s: %w", l.record.Machines[i].Name, err)
		}
	}
	hosts, err := knownHosts(l.record.Machines)
	if err != nil {
		return err
	}
	if err := atomicfile.Write(l.dir.path(knownHostsFile), 0o600, hosts); err != nil {
		return err
	}
	if err := l.writeInventory(); err != nil {
		return fmt.Errorf("write the inventory: %w", err)
	}
	return l.dir.save(l.record)
}

func (l *Lab) writeInventory() error {
	if l.record.Bare {
		if err := os.Remove(l.Inventory()); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return err
		}
		return nil
	}
	doc, err := renderInventory(l.record, l.dir)
	if err != nil {
		return err
	}
	return atomicfile.Write(l.Inventory(), 0o600, doc)
}

// writeMachine makes a machine's directory once. Its key in m tells that it is
// complete.
func (l *Lab) writeMachine(m *machineRecord, authorizedKey string, modules []byte) error {
	if m.HostKey != "" {
		return nil
	}
	dir := l.dir.machine(m.Name)
	if err := errors.Join(os.RemoveAll(dir), os.MkdirAll(dir, 0o700)); err != nil {
		return err
	}
	host, err := newKeyPair(m.Name)
	if err != nil {
		return err
	}
	gateway := netip.MustParseAddr(gatewayAddress)
	data, err := archive(m.system().adaptSeed(seed(m.Name, newMachineID(), authorizedKey, host, m.Address, gateway), authorizedKey, m.Address, gateway))
	if err != nil {
		return err
	}
	// Two archives in one file: guest/init reads past the end of the first.
	if err := atomicfile.Write(filepath.Join(dir, seedFile), 0o600, append(data, modules...)); err != nil {
		return err
	}
	m.HostKey = host.public
	return nil
}
