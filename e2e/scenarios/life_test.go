// SPDX-License-Identifier: Apache-2.0

//go:build vm

package scenarios

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/util/version"

	"github.com/muster-project/muster/internal/bundle"
	"github.com/muster-project/muster/internal/bundle/bundletest"
	"github.com/muster-project/muster/internal/lab"
	"github.com/muster-project/muster/inventory"
)

// TestLife is the scenario of `make e2e`: what must never break, on one cluster of three systems.
// With -inventory it is that of `make certify`.
//
//verify:cores 2
func TestLife(t *testing.T) {
	var s servers
	if *ownInventory != "" {
		s = ownServers(t, *ownInventory)
	} else {
		members := []string{"worker", "etcd"}
		s = newServers(t, lab.Spec{Name: "e2e-life", Machines: []lab.Machine{
			{Name: "cp-1", System: "ubuntu24"}, {Name: "w-1", System: "redhat", Roles: members}, {Name: "w-2", System: "ubuntu22", Roles: members},
		}})
	}
	parts := []part{
		{"init", s.install},
		{"sample answers", s.sample},
		{"protections are on", s.protected},
		{"second apply writes nothing", s.unchanged},
		{"upgrade", s.upgrade},
		{"a member of etcd is lost", s.loseMember},
		{"backup and restore", s.restore},
	}
	if s.lab != nil {
		parts = append(parts, part{"packets take the tunnel", s.encapsulate})
	} else { // TestSystems has these for the lab
		parts = append(parts, part{"firewalls are reloaded", s.reloadFirewalls}, part{"reboot", s.rebootAll})
	}
	inOrder(t, append(parts, part{"reset leaves nothing", s.leave}))
}

// part is a part of a scenario.
type part struct {
	name string
	run  func(t *testing.T)
}

// inOrder runs parts until one fails.
func inOrder(t *testing.T, parts []part) {
	for _, p := range parts {
		if !t.Run(p.name, p.run) {
			t.FailNow()
		}
	}
}

// upgrade installs the next patch version, and restarts no container.
func (s servers) upgrade(t *testing.T) {
	from := strings.TrimPrefix(s.kubectl(t, "get", "nodes", "-o", "jsonpath={.items[0].status.nodeInfo.kubeletVersion}"), "v")
	to := s.bundleOfNextPatch(t, from)
	before := s.containers(t)
	t.Log(s.muster(t, "upgrade", to, "--yes"))
	for _, v := range strings.Fields(s.kubectl(t, "get", "nodes", "-o", "jsonpath={.items[*].status.nodeInfo.kubeletVersion}")) {
		if v != "v"+to {
			t.Errorf("a kubelet has %s, want %s", v, to)
		}
	}
	if got := s.kubectl(t, "get", "--raw", "/version"); !strings.Contains(got, `"v`+to+`"`) {
		t.Errorf("the API server has not %s: %s", to, got)
	}
	if diff := difference(before, s.containers(t)); diff != "" {
		t.Errorf("containers were restarted:\n%s", diff)
	}
	s.answers(t)
}

// bundleOfNextPatch has all later commands use a bundle whose Kubernetes reports the next patch
// version, and returns that. Its code is the same: a second release takes ten minutes to compile,
// and TestUpgrade has the real ones.
func (u *user) bundleOfNextPatch(t *testing.T, from string) string {
	t.Helper()
	patch := version.MustParseSemantic(from)
	to := patch.WithPatch(patch.Patch() + 1).String()
	if len(to) != len(from) {
		to = from[:len(from)-1] + "8" // a way back is an upgrade of the programs, too
	}
	var place struct{ Directory string }
	must(t, json.Unmarshal([]byte(u.muster(t, "bundle", "list", "-o", "json").stdout), &place))
	b, err := bundle.Open(place.Directory)
	must(t, err)
	dir := u.dir + "/next-patch"
	must(t, os.CopyFS(dir, os.DirFS(place.Directory)))
	all := b.Artifacts()
	a := &all[slices.IndexFunc(all, func(a bundle.Artifact) bool { return a.Name == "kubernetes" })]
	a.Version = to
	for i, f := range a.Files {
		r, err := b.OpenFile(f)
		must(t, err)
		program, err := io.ReadAll(r)
		must(t, errors.Join(err, r.Close()))
		a.Files[i] = bundletest.Put(t, dir, f.Name, string(bytes.ReplaceAll(program, []byte("v"+from), []byte("v"+to))), f.Mode)
	}
	must(t, bundle.Write(dir, all))
	u.env = append(u.env, "MUSTER_BUNDLE="+dir)
	return to
}

// loseMember takes a member of etcd down. The cluster continues, reports the loss, and
// takes the member back.
func (s servers) loseMember(t *testing.T) {
	members := s.withRole(inventory.Etcd)
	if len(members) < 3 && s.lab == nil { // never in the lab, where the part has to run
		t.Skip("the inventory has fewer than three members")
	}
	machine := members[len(members)-1]
	must(t, s.hosts.Kill(t.Context(), machine))
	eventually(t, time.Minute, "a write with one of three members down", func() error {
		if r := s.run(t, "kubectl", "", "create", "configmap", "written"); r.code != 0 && !strings.Contains(r.stderr, "already exists") {
			return fmt.Errorf("%s", r)
		}
		return nil
	})
	if r := s.run(t, "muster", "", "status"); r.code == 0 || !strings.Contains(r.stdout+r.stderr, machine) {
		t.Errorf("status does not report %s: %s", machine, r)
	}
	must(t, s.hosts.Start(t.Context(), machine))
	s.runsAgain(t, 3*time.Minute)
}

// encapsulate changes the pod network to what it is in clouds, and between subnets.
func (s servers) encapsulate(t *testing.T) {
	s.edit(t, "\nhosts:", "\nnetwork: {encapsulation: always}\nhosts:")
	s.muster(t, "apply")
	for _, m := range s.machines {
		if routes := s.on(t, m.Name, "ip route show dev flannel.1"); strings.Count(routes, " via ") != len(s.machines)-1 {
			t.Errorf("routes of %s through the tunnel:\n%s", m.Name, routes)
		}
	}
	s.answers(t)
	s.podsConnect(t)
}

// restore returns the cluster to a backup.
func (s servers) restore(t *testing.T) {
	s.kubectl(t, "create", "secret", "generic", "password", "--from-literal=text=secret")
	t.Log(s.muster(t, "backup", "create", "--to", s.dir))
	s.kubectl(t, "delete", "secret", "password")
	s.kubectl(t, "create", "configmap", "later")
	t.Log(s.muster(t, "restore", s.backupFile(t), "--yes"))
	if got := s.kubectl(t, "get", "secret", "password", "-o", "go-template={{.data.text | base64decode}}"); got != "secret" {
		t.Errorf("the restored Secret has %q", got)
	}
	if got := s.kubectl(t, "get", "configmap", "later", "--ignore-not-found"); got != "" {
		t.Errorf("an object from after the backup is there: %s", got)
	}
	s.runsAgain(t, 2*time.Minute)
	s.answers(t)
}
