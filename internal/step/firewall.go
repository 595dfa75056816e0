// SPDX-License-Identifier: Apache-2.0

package step

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"net/netip"
	"os"
	"regexp"
	"slices"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/network/firewall"
	"github.com/muster-project/muster/templates"
)

// FirewallPath has the Firewall step that was executed last. It exists on the hosts whose
// firewall muster manages.
const FirewallPath = templates.FirewallPath

// Firewalls that muster manages.
const (
	UFW       = "ufw"
	Firewalld = "firewalld"
)

const firewalldUnit = "firewalld.service"

var ufwEnabled = regexp.MustCompile(`(?mi)^ENABLED=["']?yes`)

// Firewalls returns those of UFW and Firewalld that run on a host or start at boot.
func Firewalls(ctx context.Context, h *host.Host) ([]string, error) {
	var all []string
	conf, err := ReadIfExists(h, "/etc/ufw/ufw.conf")
	if err != nil {
		return nil, err
	}
	if ufwEnabled.MatchString(conf) && MayExist(h, "/usr/sbin/ufw") { // a removed package leaves its files
		all = append(all, UFW)
	}
	if !MayExist(h, "/usr/sbin/firewalld") {
		return all, nil
	}
	state, err := h.Units.State(ctx, firewalldUnit)
	if state.Active || state.Enabled {
		all = append(all, Firewalld)
	}
	return all, err
}

// Firewall adds rules to ufw and firewalld, and deletes those that it added before and that are
// not among them. They are part of the permanent configuration, so they outlast a reload and a
// reboot. A rule of ufw that an administrator has added for the same packets stays as it is.
type Firewall struct {
	firewall.Rules
	Own []netip.Addr `json:"Own"` // of the host
	// Keep is set if no rule is deleted: the cluster has hosts that the inventory lacks.
	Keep bool `json:"Keep,omitempty"`
}

var _ = Declare[Firewall]("firewall", Inverted)

func (Firewall) String() string { return "firewall rules " + FirewallPath }

// Touches returns the record. A reset that finds the step in the journal calls CloseFirewalls.
func (Firewall) Touches() []Touch { return TouchPaths(FirewallPath) }

// RecordedFirewall returns the step that was executed last; found is false if there is none.
func RecordedFirewall(h *host.Host) (f Firewall, found bool, err error) {
	text, err := ReadIfExists(h, FirewallPath)
	if text == "" || err != nil {
		return f, false, err
	}
	if err := json.Unmarshal([]byte(text), &f); err != nil {
		return f, true, fmt.Errorf("read %s: %w: delete the file, and set network.openFirewall to true", FirewallPath, err)
	}
	return f, true, nil
}

// resolve returns the step with all rules that the host is to have.
func (f Firewall) resolve(h *host.Host) (Firewall, error) {
	if !f.Keep {
		return f, nil
	}
	before, _, err := RecordedFirewall(h)
	return Firewall{Rules: f.With(before.Rules), Own: f.Own}, err
}

// record returns the step that writes FirewallPath. Without rules, as after an undo, the firewall
// is not managed.
func (f Firewall) record() Step {
	if len(f.Input) == 0 {
		return Absent{Path: FirewallPath}
	}
	data, _ := json.Marshal(f) // of strings and addresses
	return File{Path: FirewallPath, Mode: 0o644, Data: string(data) + "\n"}
}

// firewalldFiles returns the steps that write the zone and the policies of firewalld, or remove those without rules.
func (f Firewall) firewalldFiles() List {
	steps := List{Absent{Path: firewall.ZonePath}}
	if zone := f.Zone(); zone != "" {
		steps[0] = File{Path: firewall.ZonePath, Mode: 0o644, Data: zone}
	}
	for _, p := range []firewall.Policy{
		{Name: "muster-input", About: "Written by muster: what this host of the cluster accepts", To: "HOST", Rules: f.Input},
		{Name: "muster-forward", About: "Written by muster: what this host forwards for pods", To: "ANY", Rules: f.Forward},
	} {
		if len(p.Rules) == 0 {
			steps = append(steps, Absent{Path: p.Path()})
		} else {
			steps = append(steps, File{Path: p.Path(), Mode: 0o644, Data: p.XML()})
		}
	}
	return steps
}

// ufwCommands returns what makes ufw match the step. Rules are added before others are deleted,
// so that no connection between hosts is refused meanwhile.
func (f Firewall) ufwCommands(h *host.Host) ([][]string, error) {
	var have []firewall.UFWRule
	for _, name := range firewall.UFWFiles() {
		text, err := ReadIfExists(h, name)
		if err != nil {
			return nil, err
		}
		have = append(have, firewall.ParseUFW(text)...)
	}
	present, wanted := map[firewall.UFWMatch]bool{}, map[firewall.UFWMatch]bool{}
	for _, r := range have {
		present[r.UFWMatch] = true
	}
	var commands [][]string
	for _, r := range f.UFW(f.Own) {
		wanted[r.UFWMatch] = true
		if !present[r.UFWMatch] {
			commands = append(commands, r.Add())
		}
	}
	for _, r := range have {
		if r.Ours() && !wanted[r.UFWMatch] {
			commands = append(commands, r.Delete())
		}
	}
	return commands, nil
}

// ufwFiles returns the steps that write the sections of ufw's files that differ. A file keeps its mode.
func (f Firewall) ufwFiles(h *host.Host) (List, error) {
	var steps List
	for _, section := range f.UFWSections() {
		info, err := os.Stat(h.Path(section.Path))
		if errors.Is(err, fs.ErrNotExist) { // ufw does not filter this family
			continue
		}
		text, errRead := ReadIfExists(h, section.Path)
		if err = cmp.Or(err, errRead); err != nil {
			return nil, err
		}
		if wanted := section.In(text); wanted != text {
			steps = append(steps, File{Path: section.Path, Mode: info.Mode().Perm(), Data: wanted})
		}
	}
	return steps, nil
}

// applyUFW loads the files before it deletes a rule that they replace. With reload it does so even if they are up to date.
func (f Firewall) applyUFW(ctx context.Context, h *host.Host, reload bool) error {
	files, err := f.ufwFiles(h)
	if err != nil {
		return err
	}
	commands, err := f.ufwCommands(h)
	if err != nil {
		return err
	}
	if err := writeAll(ctx, h, files); err != nil {
		return err
	}
	if reload || len(files) > 0 {
		commands = slices.Insert(commands, 0, []string{"ufw", "reload"})
	}
	for _, argv := range commands {
		if err := RunToEnd(ctx, h, argv...); err != nil {
			return err
		}
	}
	return nil
}

// Done compares the record and the configuration of the firewalls.
func (f Firewall) Done(ctx context.Context, h *host.Host) (bool, error) {
	f, err := f.resolve(h)
	if err != nil {
		return false, err
	}
	active, err := Firewalls(ctx, h)
	if err != nil {
		return false, err
	}
	files := List{f.record()}
	if slices.Contains(active, Firewalld) {
		files = append(files, f.firewalldFiles()...)
	}
	for _, s := range files {
		if done, err := s.Done(ctx, h); !done || err != nil {
			return false, err
		}
	}
	if !slices.Contains(active, UFW) {
		return true, nil
	}
	if files, err = f.ufwFiles(h); err != nil || len(files) > 0 {
		return false, err
	}
	commands, err := f.ufwCommands(h)
	return err == nil && len(commands) == 0, err
}

// Do changes the firewalls. The record differs from the step until they have loaded the rules.
func (f Firewall) Do(ctx context.Context, h *host.Host) error {
	f, err := f.resolve(h)
	if err != nil {
		return err
	}
	active, err := Firewalls(ctx, h)
	if err != nil {
		return err
	}
	interrupted, _, _ := RecordedFirewall(h) // a damaged record is replaced
	begun := f
	begun.Keep = true
	if err := begun.record().Do(ctx, h); err != nil {
		return err
	}
	if err := f.apply(ctx, h, active, interrupted.Keep); err != nil {
		return err
	}
	return f.record().Do(ctx, h)
}

func (f Firewall) apply(ctx context.Context, h *host.Host, firewalls []string, reload bool) error {
	if slices.Contains(firewalls, UFW) {
		if err := f.applyUFW(ctx, h, reload); err != nil {
			return err
		}
	}
	if !slices.Contains(firewalls, Firewalld) {
		return nil
	}
	for _, s := range f.firewalldFiles() {
		if err := s.Do(ctx, h); err != nil {
			return err
		}
	}
	state, err := h.Units.State(ctx, firewalldUnit)
	if err == nil && state.Active {
		_, err = h.Exec.Run(ctx, nil, "firewall-cmd", "--reload")
	}
	return err
}

// CloseFirewalls deletes the rules that Firewall has added, also from a firewall that was
// switched off since.
func CloseFirewalls(ctx context.Context, h *host.Host) error {
	installed := slices.DeleteFunc([]string{UFW, Firewalld}, func(name string) bool { return !MayExist(h, "/usr/sbin/"+name) })
	return Firewall{}.apply(ctx, h, installed, false)
}

func (f Firewall) Changes(_ context.Context, h *host.Host) ([]Change, error) {
	f, err := f.resolve(h)
	if err != nil {
		return nil, err
	}
	before, _, err := RecordedFirewall(h)
	before.Keep = false
	return []Change{{Target{TargetFile, FirewallPath}, before, f, before.Rules.String(), f.Rules.String()}}, err
}
