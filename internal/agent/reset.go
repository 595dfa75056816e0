// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/muster-project/muster/internal/agent/facts"
	"github.com/muster-project/muster/internal/poll"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/hoststep"
	"github.com/muster-project/muster/templates"
)

// reloader is a service manager that can reload its unit files.
type reloader interface {
	Reload(ctx context.Context) error
}

// undo executes a step of a reset, and returns what it could not restore. It can be
// repeated after an interruption at any point.
func (a *Agent) undo(ctx context.Context, s step.Undo) (left []string, err error) {
	entries, err := ReadJournal(a.Host)
	if err != nil {
		return nil, err
	}
	if len(entries) == 0 && exists(a.Host.Path(facts.ClusterFile)) {
		return nil, fmt.Errorf("%s is missing: it records the host's state before the install, so nothing can be restored, and nothing was changed; restore %s from a backup, or reinstall the machine",
			step.JournalPath, StateDir)
	}
	a.removed = remover{}
	err = s.Reset(ctx, resetter{a, entries})
	return a.notRestored(), err
}

// resetter is the step.Resetter for the entries of a journal.
type resetter struct {
	*Agent
	entries []Entry
}

func (r resetter) StopUnits(ctx context.Context) error { return r.stopUnits(ctx, r.entries, false) }

func (r resetter) EndProcesses(ctx context.Context, groups []string) error {
	if !startedUnits(r.entries) {
		return nil
	}
	return r.endProcesses(ctx, groups)
}

func (r resetter) CleanUp(ctx context.Context, s step.CleanUp) error {
	if !startedUnits(r.entries) {
		return nil
	}
	return r.cleanUp(ctx, s)
}

func (r resetter) Unmount(ctx context.Context, below []string) error {
	if !startedUnits(r.entries) {
		return nil
	}
	return errors.Join(r.unmount(ctx, below, adopted(r.entries)), r.stopUnits(ctx, r.entries, true))
}

func (r resetter) RemoveNetwork(ctx context.Context, s step.RemoveNetwork) error {
	if !startedUnits(r.entries) {
		return nil
	}
	r.unloadBridgeFilter(ctx, r.entries)
	return r.removeNetwork(ctx, s)
}

func (r resetter) RestoreProtections(ctx context.Context) error {
	return r.restoreProtections(ctx, r.entries)
}

func (r resetter) ReplayJournal(ctx context.Context, install bool) error {
	if install {
		r.entries = installed(r.entries)
	}
	return r.replay(ctx, r.entries)
}

func (r resetter) StartFormerUnits(ctx context.Context) error {
	return errors.Join(r.forgetUnits(ctx), r.startUnits(ctx, r.entries), r.unprepare(ctx))
}

func (r resetter) Compare(ctx context.Context) error {
	if adopted(r.entries) {
		r.notef("%s", afterAdoption)
		return nil
	}
	return r.compare(ctx)
}

func (r resetter) RemoveMuster(ctx context.Context, dirs []string) error {
	return r.removeSelf(ctx, dirs)
}

// startedUnits reports whether muster has started units of a cluster on the host. If not,
// its pods, containers and networks belong to another runtime.
func startedUnits(entries []Entry) bool {
	return slices.ContainsFunc(entries, func(e Entry) bool {
		return e.Before != nil && e.Before.Kind == step.TouchUnit && e.Before.Name != templates.StandbyTimer
	})
}

// begun reports whether the journal has an entry of a step, which Journal.needsEnd has to list.
func begun(entries []Entry, s step.Step) bool {
	return slices.ContainsFunc(entries, func(e Entry) bool { return e.Identify() == step.IDOf(s) })
}

// needsEnd reports whether the entry for the end of a step is read: in a reset, or to find the edits of a file that has
// no checksum (package step, lastExecuted).
func (j *Journal) needsEnd(id step.ID) bool {
	if id.Kind == step.IDOf(step.File{}).Kind {
		_, err := os.Lstat(j.host.Path(id.Key))
		return !errors.Is(err, fs.ErrNotExist)
	}
	read := step.List{step.Module{}, step.Firewall{}, step.PolicyModule{}, hoststep.NoSwap{}}
	return slices.ContainsFunc(read, func(s step.Step) bool { return step.IDOf(s).Kind == id.Kind })
}

// unloadBridgeFilter unloads br_netfilter if muster has loaded it. Other modules have no effect
// without a user, but this one sends the packets of all bridges through the firewall.
func (a *Agent) unloadBridgeFilter(ctx context.Context, entries []Entry) {
	const name = "br_netfilter"
	if !begun(entries, step.Module{Name: name}) || !exists(a.Host.Path("/sys/module/"+name+"/refcnt")) {
		return
	}
	// modprobe -r would unload bridge, too, and delete the host's bridges with it.
	if _, err := a.Host.Exec.Run(ctx, nil, "rmmod", name); err != nil {
		a.notef("the kernel module %s stays loaded until the next boot: %v", name, err)
	}
}

func (a *Agent) restoreProtections(ctx context.Context, entries []Entry) error {
	var errs []error
	if begun(entries, step.Firewall{}) {
		errs = append(errs, step.CloseFirewalls(ctx, a.Host))
	}
	if begun(entries, step.PolicyModule{}) {
		errs = append(errs, step.RemovePolicyModule(ctx, a.Host))
	}
	return errors.Join(errs...)
}

// stopUnits stops the services, or the mounts of their data. A host that is only stopped keeps these.
func (a *Agent) stopUnits(ctx context.Context, entries []Entry, mounts bool) error {
	var errs []error
	for _, e := range slices.Backward(entries) {
		if e.Before != nil && e.Before.Kind == step.TouchUnit && strings.HasSuffix(e.Before.Name, ".mount") == mounts {
			errs = append(errs, a.Host.Units.Remove(ctx, e.Before.Name))
		}
	}
	return errors.Join(errs...)
}

func (a *Agent) endProcesses(ctx context.Context, groups []string) error {
	for _, group := range groups {
		if err := endGroup(ctx, filepath.Join(a.Host.Path("/sys/fs/cgroup"), group)); err != nil {
			return fmt.Errorf("end processes of %s: %w", group, err)
		}
		if filepath.Ext(group) == ".slice" { // systemd has a unit for it
			if err := a.Host.Units.Remove(ctx, group); err != nil {
				return err
			}
			continue
		}
		removeGroup(ctx, filepath.Join(a.Host.Path("/sys/fs/cgroup"), group))
	}
	return nil
}

// removeGroup removes a control group whose processes were killed. systemd removes that of
// a service only while the unit is loaded.
func removeGroup(ctx context.Context, dir string) {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	var groups []string
	_ = filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err == nil && d.IsDir() {
			groups = append(groups, path)
		}
		return ignoreGone(err)
	})
	for _, group := range slices.Backward(groups) {
		// It is busy while the last process ends.
		_ = poll.Until(ctx, func(context.Context) (bool, error) { return !errors.Is(os.Remove(group), syscall.EBUSY), nil })
	}
}

// endGroup kills the processes of a control group and of those below it.
func endGroup(ctx context.Context, dir string) error {
	kill, err := os.OpenFile(filepath.Join(dir, "cgroup.kill"), os.O_WRONLY, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return endEach(ctx, dir) // Linux before 5.14 has no such file
	}
	if err != nil {
		return err
	}
	_, err = kill.WriteString("1")
	return errors.Join(ignoreGone(err), kill.Close())
}

// killPause is the time between killing processes and checking whether they have ended.
const killPause = 100 * time.Millisecond

// endEach kills the processes one by one until none is left, as they may start others in
// the meantime. It gives up after 100 attempts: a process that waits for a disk may never
// end.
func endEach(ctx context.Context, dir string) error {
	for range 100 {
		alive := 0
		err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
			if err != nil || d.Name() != "cgroup.procs" {
				return ignoreGone(err)
			}
			pids, err := os.ReadFile(path)
			for pid := range strings.FieldsSeq(string(pids)) {
				if n, err := strconv.Atoi(pid); err == nil && n > 1 && syscall.Kill(n, syscall.SIGKILL) == nil {
					alive++
				}
			}
			return ignoreGone(err)
		})
		if err != nil || alive == 0 {
			return err
		}
		if !poll.Sleep(ctx, killPause) {
			return context.Cause(ctx)
		}
	}
	return nil
}

func (a *Agent) cleanUp(ctx context.Context, s step.CleanUp) error {
	missing := func(path string) bool {
		_, err := os.Stat(a.Host.Target(path))
		return errors.Is(err, fs.ErrNotExist)
	}
	if missing(s.Argv[0]) || len(s.For) > 0 && !slices.ContainsFunc(s.For, func(path string) bool { return !missing(path) }) {
		return nil
	}
	_, err := a.Host.Exec.Run(ctx, nil, s.Argv...)
	return err
}

func (a *Agent) removeNetwork(ctx context.Context, s step.RemoveNetwork) error {
	var errs []error
	for _, name := range s.Links {
		errs = append(errs, a.kernel().DeleteLink(name))
	}
	errs = append(errs, a.removeRoutes(s.Subnets))
	for _, table := range s.Tables {
		name := strings.Fields(table)
		if _, err := a.Host.Exec.Run(ctx, nil, append([]string{"nft", "list", "table"}, name...)...); err != nil {
			continue // no such table
		}
		_, err := a.Host.Exec.Run(ctx, nil, append([]string{"nft", "delete", "table"}, name...)...)
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

// removeRoutes deletes the routes to other hosts' pods, which flannel creates if the hosts
// share a network segment. Its subnet file has the pods' networks.
func (a *Agent) removeRoutes(subnets string) error {
	env, err := os.ReadFile(a.Host.Path(subnets))
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	return a.kernel().DeleteRoutes(podNetworks(string(env)))
}

// podNetworks parses FLANNEL_NETWORK and FLANNEL_IPV6_NETWORK, which are separated by
// commas (flannel's pkg/subnet WriteSubnetFile).
func podNetworks(env string) []netip.Prefix {
	var networks []netip.Prefix
	for line := range strings.Lines(env) {
		key, value, _ := strings.Cut(strings.TrimSpace(line), "=")
		if key != "FLANNEL_NETWORK" && key != "FLANNEL_IPV6_NETWORK" {
			continue
		}
		for text := range strings.SplitSeq(value, ",") {
			if p, err := netip.ParsePrefix(text); err == nil {
				networks = append(networks, p)
			}
		}
	}
	return networks
}

func (a *Agent) forgetUnits(ctx context.Context) error {
	if r, ok := a.Host.Units.(reloader); ok {
		return r.Reload(ctx)
	}
	return nil
}

// compare reports the differences from the snapshot that was taken before the install.
func (a *Agent) compare(ctx context.Context) error {
	before, err := readSnapshot(a.Host)
	if err != nil || before == nil {
		return err
	}
	a.awaitPodLinks(ctx, before)
	now, err := Snapshot(ctx, a.Host, a.kernel())
	if list, _ := os.ReadFile(a.Host.Path(hoststep.PackagesPath)); slices.Contains(strings.Fields(string(list)), "nftables") {
		now = slices.DeleteFunc(now, func(line string) bool { return strings.HasPrefix(line, "nft ") }) // the rules could not be read before
	}
	a.removed.notes = append(a.removed.notes, Difference(before, now)...)
	return err
}

// awaitPodLinks waits for the end of veth devices that the snapshot lacks. The kernel deletes a pod's device together with its
// network namespace, in a work queue (cleanup_net in net/core/net_namespace.c).
func (a *Agent) awaitPodLinks(ctx context.Context, before []string) {
	ctx, cancel := context.WithTimeout(ctx, 20*time.Second)
	defer cancel()
	isNew := func(line string) bool { return strings.HasSuffix(line, " veth") && !slices.Contains(before, line) }
	_ = poll.Until(ctx, func(ctx context.Context) (bool, error) { // the comparison reports those that stay
		lines, err := a.kernel().Network(ctx)
		return !slices.ContainsFunc(lines, isNew), err
	})
}

// notRestored lists what the current step has not restored, with the reasons.
func (a *Agent) notRestored() []string {
	lines := a.removed.notes
	for _, path := range a.removed.left {
		lines = append(lines, fmt.Sprintf("%s is left as it is: a file system is mounted there that the cluster did not mount", a.hostPath(path)))
	}
	return lines
}

// notef adds a line to what the current step reports as not restored.
func (a *Agent) notef(format string, args ...any) {
	a.removed.notes = append(a.removed.notes, fmt.Sprintf(format, args...))
}

// hostPath is the inverse of Host.Path.
func (a *Agent) hostPath(path string) string {
	return filepath.Join("/", strings.TrimPrefix(path, a.Host.Root))
}

// removeSelf removes the journal first. It has been undone by now, and a reset that is
// repeated could not undo it again without the saved files.
func (a *Agent) removeSelf(ctx context.Context, dirs []string) error {
	if err := errors.Join(a.Journal.forget(), a.removed.remove(ctx, journalPath(a.Host))); err != nil {
		return err
	}
	var errs []error
	for _, own := range dirs {
		errs = append(errs, a.removeOwn(ctx, own))
	}
	return errors.Join(errs...)
}

// removeOwn removes one of muster's own directories. If it is a link or a mount point, an
// administrator created it: it is emptied and kept.
func (a *Agent) removeOwn(ctx context.Context, name string) error {
	path := a.Host.Path(name)
	if err := a.removed.empty(ctx, path, nil); err != nil {
		return err
	}
	info, err := os.Lstat(path)
	if err != nil || !info.IsDir() {
		return ignoreGone(err)
	}
	return a.removeNew(ctx, path, false)
}
