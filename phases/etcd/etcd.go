// SPDX-License-Identifier: Apache-2.0

// Package etcd plans the members of the cluster's database.
//
// On hosts it owns etcd.service, /etc/muster/etcd.yaml, /etc/muster/etcd-initial.yaml
// and /var/lib/etcd.
package etcd

import (
	"fmt"
	"net/netip"
	"slices"
	"time"

	"github.com/muster-project/muster/internal/daemon/etcd"
	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/apistep"
	"github.com/muster-project/muster/internal/step/etcdstep"
	"github.com/muster-project/muster/internal/units"
	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases"
	"github.com/muster-project/muster/phases/cert"
	"github.com/muster-project/muster/phases/preflight"
	"github.com/muster-project/muster/plan"
	"github.com/muster-project/muster/templates"
)

// Phase is the etcd phase.
type Phase struct{}

// Name is the phase's name.
func (Phase) Name() string { return "etcd" }

// Kind implements phases.Kinded.
func (Phase) Kind() plan.TaskKind { return plan.Database }

// About is the help text.
func (Phase) About() string { return "run the members of etcd, with mutual TLS" }

// Before returns the tasks that the API server of a host waits for: its own member,
// which is ready when there is a quorum, or all members. One that runs does not wait for
// running members on other control planes: their services may wait for it, and only one
// of the two hosts has a slot at a time.
func Before(c phases.Cluster, h inventory.Host) []plan.ID {
	if h.Has(inventory.Etcd) {
		return ids([]inventory.Host{h})
	}
	return ids(slices.DeleteFunc(c.WithRole(inventory.Etcd), func(member inventory.Host) bool {
		return c.Facts[h.Name].Serves && c.Facts[member.Name].Member && member.Has(inventory.ControlPlane)
	}))
}

func ids(hosts []inventory.Host) []plan.ID {
	var all []plan.ID
	for _, h := range hosts {
		all = append(all, plan.Task{Host: h.Name, Phase: "etcd"}.ID())
	}
	return all
}

// waits are the members that have to be healthy before one may be restarted.
// Those that do not run are started side by side: a new member's unit is only
// started once there is a quorum. Then come those that run, one at a time by
// their lane: each restart leaves a majority.
func waits(c phases.Cluster, h inventory.Host) []plan.ID {
	if !c.Facts[h.Name].Member {
		return nil
	}
	var stopped []inventory.Host
	for _, m := range c.WithRole(inventory.Etcd) {
		if !c.Facts[m.Name].Member {
			stopped = append(stopped, m)
		}
	}
	return ids(stopped)
}

// ClientURLs are where the API server of a host reaches etcd: the host's own member
// where there is one, so that a changed list of members restarts no API server, and
// else all members.
func ClientURLs(c phases.Cluster, h inventory.Host) []string {
	if h.Has(inventory.Etcd) {
		return []string{loopback(h)}
	}
	return MemberURLs(c)
}

// MemberURLs are where clients on other hosts reach the members.
func MemberURLs(c phases.Cluster) []string {
	var urls []string
	for _, h := range c.WithRole(inventory.Etcd) {
		urls = append(urls, url(h, units.EtcdClientPort))
	}
	return urls
}

func url(h inventory.Host, port uint16) string {
	return "https://" + netip.AddrPortFrom(h.Address, port).String()
}

// ForJoin makes a new member known to the others.
func (Phase) ForJoin(j phases.Join, t plan.Task) (plan.Task, bool) {
	return t, j.NewMember && j.Serves(t.Host)
}

// Plan installs and starts every member; see waits for their order.
func (p Phase) Plan(c phases.Cluster) ([]plan.Task, error) {
	var tasks []plan.Task
	moved := preflight.MovedMembers(c.Inventory, c.Facts)
	for _, h := range c.WithRole(inventory.Etcd) {
		programs, err := c.On(h).Programs("muster-etcd")
		if err != nil {
			return nil, err
		}
		install := plan.Task{
			Host: h.Name, Phase: p.Name(), Part: "install", Kind: plan.Upload, Steps: programs.Stage, Needs: []plan.ID{preflight.Task(h.Name)},
		}
		steps, err := member(c, h)
		if err != nil {
			return nil, err
		}
		if slices.Contains(moved, h.Name) {
			steps = append(steps, preflight.WriteMark(c.Inventory, h))
		}
		tasks = append(tasks, install, plan.Task{
			Host: h.Name, Phase: p.Name(), Steps: append(programs.Use, steps...), Needs: append(waits(c, h), install.ID(), cert.Task(h.Name)),
		})
	}
	formed, err := p.formed(c)
	return append(tasks, formed...), err
}

// formed tells the members of a new cluster, once all are healthy, that it exists: none
// of them may form another one if it loses its data.
func (p Phase) formed(c phases.Cluster) ([]plan.Task, error) {
	var tasks []plan.Task
	members := c.WithRole(inventory.Etcd)
	for _, h := range members {
		i := initial(c, h)
		if i.State == etcd.Existing {
			continue
		}
		i.State = etcd.Existing
		file, err := initialFile(i, h)
		if err != nil {
			return nil, err
		}
		tasks = append(tasks, plan.Task{Host: h.Name, Phase: p.Name(), Part: "formed", Steps: step.List{file}, Needs: ids(members)})
	}
	return tasks, nil
}

func initialFile(i etcd.Initial, h inventory.Host) (step.File, error) {
	data, err := i.Render(h.Name)
	if err != nil {
		return step.File{}, fmt.Errorf("initial etcd cluster of %s: %w", h.Name, err)
	}
	return step.File{Path: templates.EtcdInitialPath, Mode: 0o644, Data: string(data)}, nil
}

func configFile(c phases.Cluster, h inventory.Host) (step.File, error) {
	data, err := config(c, h).Render()
	if err != nil {
		return step.File{}, fmt.Errorf("etcd configuration of %s: %w", h.Name, err)
	}
	return step.File{Path: templates.EtcdConfigPath, Mode: 0o644, Data: string(data)}, nil
}

func member(c phases.Cluster, h inventory.Host) (step.List, error) {
	config, err := configFile(c, h)
	if err != nil {
		return nil, err
	}
	unit, err := phases.File(phases.Unit(templates.EtcdService), templates.EtcdUnit{Watchdog: !h.IsNode()})
	if err != nil {
		return nil, err
	}
	initial, err := initialFile(initial(c, h), h)
	if err != nil {
		return nil, err
	}
	steps := step.List{
		step.Directory{Path: templates.EtcdDataDir, Mode: 0o700, Owner: templates.EtcdUser, Whole: true},
		config,
		initial,
		unit,
	}
	if returns(c, h) {
		steps = append(steps, command("rejoin"))
	}
	return append(append(steps, Spared(c, h)...), run(c, h), Healthy()), nil
}

// Spared returns the step that waits until the others have a quorum, before a member that works is restarted. The
// lane does not know of a member that has failed since its own turn, or since the run began.
func Spared(c phases.Cluster, h inventory.Host) step.List {
	if !c.Facts[h.Name].Member || slices.Contains(c.Down, h.Name) || len(c.WithRole(inventory.Etcd)) < 3 {
		return nil
	}
	return step.List{etcdstep.QuorumWithout{Member: h.Name, Before: units.Etcd().Step(), Timeout: 3 * time.Minute}}
}

// run returns the step that starts or restarts a member. Requests to the API server of the same
// host would fail without it, so that one stops before and starts after it, while its clients use
// the others. The only API server runs on, as a member starts much faster, unless CAs are
// replaced, which restarts it anyway.
func run(c phases.Cluster, h inventory.Host) step.Step {
	member := units.Etcd().Step()
	others := slices.ContainsFunc(c.ControlPlanes(), func(o inventory.Host) bool { return o.Name != h.Name && c.Facts[o.Name].Serves })
	if h.Has(inventory.ControlPlane) && c.Facts[h.Name].Serves && c.Facts[h.Name].Member && (others || len(c.CARotation.CAs) > 0) {
		return step.Together{Units: []step.Unit{member, units.APIServer().Step()}}
	}
	return member
}

// Healthy waits until the member of a host serves. /readyz fails for a learner, /health while an
// alarm is raised (etcd, server/etcdserver/api/etcdhttp/health.go). That about space must not stop
// the run that raises the quota, one member after the other.
func Healthy() apistep.Healthy {
	check := command("health")
	check.URLs = []string{etcd.DefaultMetricsURL + "/readyz", etcd.DefaultMetricsURL + "/health?exclude=" + etcd.NoSpace}
	return check
}

// command waits for a command of muster-etcd to succeed.
func command(name string) apistep.Healthy {
	return apistep.Healthy{
		Argv: []string{templates.BinDir + "/muster-etcd", name, "--config", templates.EtcdConfigPath},
		Unit: templates.EtcdService, Timeout: 3 * time.Minute,
	}
}

// returns reports whether a host has the data of a member that does not run while
// others do: the cluster may have removed it, and would refuse it with that data.
func returns(c phases.Cluster, h inventory.Host) bool {
	f := c.Facts[h.Name]
	return f.Database && !f.Member && slices.ContainsFunc(c.WithRole(inventory.Etcd), func(m inventory.Host) bool { return c.Facts[m.Name].Member })
}

// initial only counts for a member without data. Once a host has data, no other may
// form a cluster: a member that has lost its disk would vote without knowing what it
// had confirmed. The same is true once an API server has worked: data that are missing
// now may be on a disk that is not mounted. The member's own data say nothing: if it
// reads this, its first start was cut off before there was an entry in them.
func initial(c phases.Cluster, member inventory.Host) etcd.Initial {
	i := etcd.Initial{Token: c.Cluster(), State: etcd.New}
	for _, m := range c.WithRole(inventory.Etcd) {
		i.Cluster = append(i.Cluster, etcd.Peer{Name: m.Name, URL: url(m, units.EtcdPeerPort)})
	}
	for _, h := range c.Hosts {
		if f := c.Facts[h.Name]; f.Serves || f.Served || f.Database && h.Name != member.Name {
			i.State = etcd.Existing
		}
	}
	return i
}

// loopback is where clients on the same host reach a member.
func loopback(h inventory.Host) string {
	if h.Address.Is6() {
		return "https://[::1]:2379"
	}
	return "https://127.0.0.1:2379"
}

// timings are the same for all members, whichever of them are restarted now.
func timings(c phases.Cluster) (heartbeat, election time.Duration) {
	var current, rtt, fsync time.Duration
	for _, h := range c.WithRole(inventory.Etcd) {
		f := c.Facts[h.Name]
		current, rtt, fsync = max(current, f.Heartbeat), max(rtt, f.Delays.RoundTrip), max(fsync, f.Delays.Fsync)
	}
	return etcd.Timings(current, rtt, fsync)
}

func config(c phases.Cluster, h inventory.Host) etcd.Config {
	heartbeat, election := timings(c)
	var metrics []string
	if c.Settings.ExposeMetrics {
		metrics = []string{etcd.DefaultMetricsURL, "http://" + netip.AddrPortFrom(h.Address, 2381).String()}
	}
	return etcd.Config{
		Heartbeat: heartbeat, Election: election, MetricsURLs: metrics, QuotaBytes: c.EtcdQuota,
		Name: h.Name, DataDir: templates.EtcdDataDir,
		ListenPeerURLs: []string{url(h, units.EtcdPeerPort)}, AdvertisePeerURLs: []string{url(h, units.EtcdPeerPort)},
		ListenClientURLs: []string{url(h, units.EtcdClientPort), loopback(h)}, AdvertiseClientURLs: []string{url(h, units.EtcdClientPort)},
		InitialFile: templates.EtcdInitialPath,
		Peer:        tlsFiles(pki.EtcdPeer(h.Name)),
		Client:      tlsFiles(pki.EtcdServer(h.Name)),
		Health:      tlsFiles(pki.EtcdHealthClient(h.Name)),
	}
}

func tlsFiles(r pki.Request) etcd.TLS {
	return etcd.TLS{Cert: phases.PKI(r.CertFile()), Key: phases.PKI(r.KeyFile()), CA: phases.PKI(r.CA.CertFile())}
}
