// SPDX-License-Identifier: Apache-2.0

//go:build vm

package scenarios

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
	"time"

	"github.com/muster-project/muster/e2e/outage"
	"github.com/muster-project/muster/internal/daemon/etcd"
	"github.com/muster-project/muster/internal/lab"
)

// ledger is an application with a volume, which begins on cp-3.
const ledger = `{apiVersion: v1, kind: PersistentVolumeClaim, metadata: {name: ledger}, spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}}
---
{apiVersion: apps/v1, kind: StatefulSet, metadata: {name: ledger}, spec: {selector: {matchLabels: {app: ledger}}, template: {metadata: {labels: {app: ledger}}, spec: {
  affinity: {nodeAffinity: {requiredDuringSchedulingIgnoredDuringExecution: {nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: In, values: [cp-3, cp-4]}]}]}}},
  terminationGracePeriodSeconds: 1, volumes: [{name: data, persistentVolumeClaim: {claimName: ledger}}],
  containers: [{name: main, image: app, args: [pause], volumeMounts: [{name: data, mountPath: /data}]}]}}}}
`

const ledgerKustomization = `namespace: default
resources: [ledger.yaml]
images: [{name: app, newName: muster.local/agnhost, newTag: 2.66.1}]
`

// TestSmallSite swaps one of three servers that do everything, and then gives all of them new addresses. Both commands
// are killed at each of their stages, while a client writes to the API.
//
//verify:cores 2
//verify:uses internal/bundle/modules/local-path-provisioner internal/bundle/modules/restic
func TestSmallSite(t *testing.T) {
	all := []string{"control-plane", "etcd", "worker"}
	u := newUser(t, lab.Spec{Name: "e2e-site", Machines: []lab.Machine{
		{Name: "cp-1", Roles: all}, {Name: "cp-2", Roles: all}, {Name: "cp-3", Roles: all}, {Name: "cp-4", Roles: all, Spare: true},
	}})
	u.nameDemo(t)
	bare := u.states(t, "cp-3")
	app := filepath.Join(u.dir, "app")
	must(t, os.CopyFS(app, fstest.MapFS{"ledger.yaml": {Data: []byte(ledger)}, "kustomization.yaml": {Data: []byte(ledgerKustomization)}}))
	u.muster(t, "bundle", "build", "--addons", "local-path")
	u.muster(t, "bundle", "extract", "agnhost", "--to", u.dir)
	u.edit(t, "\napi:\n", fmt.Sprintf("\nimages: [%s/agnhost.tar]\nmanifests: [%s]\naddons: {local-path: {}}\napi:\n  vip: %s\n", u.dir, app, vip))
	u.muster(t, "init")
	u.kubectl(t, "exec", "ledger-0", "--", "sh", "-c", "echo orders >/data/table")
	writers := []*outage.Writer{u.write(t, "cp-1", u.tunnel(t, "cp-1", "127.0.0.1:6443"))}

	u.follow(t, "high-availability.md", "Swap a server", func(r *runbook) {
		r.edit(r.t, regexp.MustCompile(`  - name: cp-3\n(    .*\n)+`).FindString(r.file(r.t)), "")
		r.list(r.t, "cp-4")
		swap := []string{"replace", "cp-3", "--with", "cp-4", "--yes"}
		r.killAt(r.t, "etcd (install)", swap...)
		r.killAt(r.t, "kubelet  ", swap...)
		r.killAt(r.t, "test pods on", swap...)
		r.hasVoters(r.t, 4)
		r.outage(r.t, writers, func() error { return r.lab.Pause(r.t.Context(), "cp-2") })
		must(r.t, r.lab.Resume(r.t.Context(), "cp-2"))
		r.hasVoters(r.t, 4)
		for _, at := range []string{"of cp-3 (move)", "(servers)", "of cp-3 (node)"} {
			r.killAt(r.t, at, swap...)
		}
		r.hasVoters(r.t, 3)
		r.do("muster replace cp-3 --with cp-4 --yes")
		if diff := difference(bare["cp-3"], r.on(r.t, "cp-3", state)); diff != "" {
			r.t.Errorf("cp-3 is not as it was:\n%s", diff)
		}
		must(r.t, r.lab.Kill(r.t.Context(), "cp-3"))
		r.siteWorks(r.t)
	})

	stage(t, "new addresses", func(t *testing.T) {
		const next = "10.77.0.109"
		u.move(t, "10.77.0.", "10.77.0.1")
		// A scheduled backup begins now, and keeps trying the former addresses of etcd.
		u.on(t, "cp-1", `printf '[Timer]\nOnActiveSec=1\nAccuracySec=1\nUnit=muster-backup.service\n' >/run/systemd/system/now.timer && systemctl start now.timer`)
		u.edit(t, "vip: "+vip, "vip: "+next)
		for _, at := range []string{"cert  ", "etcd  ", "kubelet  "} {
			u.killAt(t, at, "apply")
		}
		t.Log(u.muster(t, "apply"))
		u.on(t, "cp-1", "journalctl -u muster-backup | grep 'trying again'")
		u.siteWorks(t)
		conn, err := u.lab.Dial(t.Context(), next+":6443")
		must(t, err)
		must(t, conn.Close())
	})
	stage(t, "no write is lost", func(t *testing.T) { u.confirmed(t, writers) })
}

// killAt kills muster once it has printed a text.
func (u *user) killAt(t *testing.T, text string, args ...string) {
	t.Helper()
	r := u.runUntil(t, text, func(p *os.Process) { _ = p.Kill() }, "muster", args...) // it may have ended
	t.Logf("to be killed at %q: %s", text, r)
	if r.code > 0 {
		t.FailNow()
	} else if r.code == 0 {
		t.Errorf("muster has not printed %q", text)
	}
}

// hasVoters waits until etcd has a number of members, all of which are healthy and have a vote.
func (u *user) hasVoters(t *testing.T, want int) {
	t.Helper()
	eventually(t, time.Minute, "the members of etcd", func() error {
		var list etcd.MemberList
		r := u.run(t, "muster", "", "etcd", "members", "-o", "json")
		err := json.Unmarshal([]byte(r.stdout), &list)
		if err != nil || len(list.Members) != want || slices.ContainsFunc(list.Members, func(m etcd.Member) bool { return m.Learner || !m.Healthy }) {
			return fmt.Errorf("want %d: %s", want, r)
		}
		return nil
	})
}

func (u *user) siteWorks(t *testing.T) {
	t.Helper()
	u.survives(t)
	u.runsAgain(t, time.Minute)
	if got := u.kubectl(t, "exec", "ledger-0", "--", "cat", "/data/table"); got != "orders" {
		t.Errorf("the volume has %q", got)
	}
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute) // a scheduled backup that fails would go on for 15
	defer cancel()
	if r := u.runIn(ctx, t, "", nil, "muster", "backup", "create"); r.code != 0 {
		t.Errorf("backup create: %s", r)
	}
	if r := u.muster(t, "plan"); !strings.Contains(r.stdout, "nothing would change") {
		t.Errorf("plan: %s", r)
	}
}
