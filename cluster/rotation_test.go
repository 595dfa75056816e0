// SPDX-License-Identifier: Apache-2.0

package cluster_test

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/internal/agent/facts"
	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/templates"
)

// starts counts how often the services were started that no request can do without.
func (f *fleet) starts() map[string]int {
	all := map[string]int{}
	for name, w := range f.worlds {
		for _, unit := range []string{templates.EtcdService, templates.APIServerService} {
			all[name+" "+unit] = w.Units.Restarts[unit]
		}
	}
	return all
}

// From each stage there is a way back and a way on. etcd and the API servers only restart for
// the last one, once.
func TestRotationFromEachStage(t *testing.T) {
	for _, stage := range cluster.Stages(pki.New) {
		for _, back := range []bool{true, false} {
			t.Run(fmt.Sprintf("%s, back %t", stage.Name, back), func(t *testing.T) {
				f := newFleet(t, 1, stacked(1, 1)...)
				before, starts := f.cas(), f.starts()
				f.rotate(cluster.RotateCA{To: pki.New, Algorithm: pki.ECDSAP384}, stage.Name)
				if got := f.starts(); stage.Name != "drop" && !maps.Equal(got, starts) {
					t.Errorf("started %v, before %v", got, starts)
				}
				if back && stage.Name == "drop" {
					f.rotate(cluster.RotateCA{To: pki.Former}, "drop") // which deletes what is left, and finds nothing
					f.replaced(before, pki.CAs())
					return
				}
				if back {
					f.rotate(cluster.RotateCA{To: pki.Former}, "drop")
					if got := f.starts(); !maps.Equal(got, starts) {
						t.Errorf("started %v, before %v", got, starts)
					}
					if !maps.Equal(f.cas(), before) {
						t.Error("the CAs are not those from before")
					}
					return
				}
				if stage.Name != "drop" {
					f.rotate(cluster.RotateCA{To: pki.New}, "drop")
				}
				for name, n := range f.starts() {
					if starts[name] > 0 && n != starts[name]+1 {
						t.Errorf("%s was started %d times, before %d", name, n, starts[name])
					}
				}
				f.replaced(before, pki.CAs())
			})
		}
	}
}

// API servers with the features of Kubernetes 1.35 learn of the new CA of kubelets by a restart, before
// that signs anything.
func TestRotationBeforeReloads(t *testing.T) {
	f := newFleet(t, 1, "cp-1 control-plane,etcd", "cp-2 control-plane", "w-1 worker")
	f.readsOnce, f.APIServers = true, map[string]cluster.APIVersion{}
	for _, name := range f.Inventory.ControlPlanes() {
		f.APIServers[name] = cluster.APIVersion{Version: f.Inventory.Kubernetes, Emulated: "1.35"}
	}
	before, want := f.cas(), f.starts()
	for _, name := range f.Inventory.ControlPlanes() {
		want[name+" "+templates.APIServerService]++
	}
	for _, to := range []pki.Generation{pki.New, pki.Former, pki.New} {
		f.rotate(cluster.RotateCA{To: to}, "reissue")
		if got := f.starts(); !maps.Equal(got, want) {
			t.Errorf("to the %s CAs: started %v, want %v", to, got, want)
		}
	}
	f.rotate(cluster.RotateCA{To: pki.New}, "drop")
	f.replaced(before, pki.CAs())
}

// replaced checks that some CAs are others than before, and the rest is the same.
func (f *fleet) replaced(before map[string]string, want []pki.CA) {
	f.t.Helper()
	for file, cert := range f.cas() {
		is := slices.ContainsFunc(want, func(ca pki.CA) bool { return strings.HasSuffix(file, "/"+ca.CertFile()) })
		if (cert != before[file]) != is {
			f.t.Errorf("%s was replaced: %t", file, !is)
		}
	}
}

// Whenever a rotation is interrupted, and in whichever direction it goes on then, all services
// accept each other.
func TestInterruptedRotations(t *testing.T) {
	for seed := range uint64(8) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			f := newFleet(t, seed, "cp-1 control-plane,etcd", "cp-2 control-plane", "w-1 worker")
			before := f.cas()
			goal := cluster.RotateCA{ServiceAccounts: seed%3 == 0}
			for range 4 {
				f.steps = f.rand.IntN(60)
				goal.To = pki.Generations()[f.rand.IntN(2)]
				f.rotate(goal, cluster.Stages(pki.New)[f.rand.IntN(4)].Name)
				f.steps = -1
				if f.rand.IntN(3) == 0 { // which changes nothing about the CAs
					f.reach(cluster.Converge{})
				}
			}
			f.observe()
			if !f.Rotating() {
				before = f.trustedCAs() // an interrupted first stage leaves files
			}
			if seed%2 == 0 {
				f.rotate(cluster.RotateCA{To: pki.Former}, "drop")
				f.cas()
				return
			}
			if len(f.RotationStages(pki.New)) == 1 { // which cannot include service accounts any more
				f.rotate(cluster.RotateCA{To: pki.New}, "drop")
			}
			f.rotate(cluster.RotateCA{To: pki.New, ServiceAccounts: true}, "drop")
			f.replaced(before, pki.Shared())
		})
	}
}

// rotating returns a cluster in the middle of a rotation.
func rotating(t *testing.T, since time.Time, trusted []pki.Generation, signs pki.Generation) *sim {
	t.Helper()
	s := newSim(t, stacked(3, 2)...)
	s.Time = time.Now()
	for _, name := range s.Inventory.ControlPlanes() {
		f := s.Facts[name]
		f.Rotation = map[pki.CA]pki.Replacement{}
		for _, ca := range pki.Shared() {
			f.Rotation[ca] = pki.Replacement{Trusted: trusted, Signs: signs, Since: since, Algorithm: pki.ECDSAP256, IDs: map[pki.Generation]string{pki.Former: "f", pki.New: "n"}}
		}
		s.Facts[name] = f
	}
	return s
}

func TestRotationRefuses(t *testing.T) {
	long := time.Now().Add(-48 * time.Hour)
	for _, test := range []struct {
		name string
		goal cluster.RotateCA
		make func(*sim)
		want string // empty if it is not refused
	}{
		{"all answer", cluster.RotateCA{Step: cluster.DropFormer}, func(*sim) {}, ""},
		{"a worker is off", cluster.RotateCA{Step: cluster.PresentNew}, func(s *sim) { s.dies("w-1") }, ""},
		{"a worker is off at the end", cluster.RotateCA{Step: cluster.DropFormer}, func(s *sim) { s.dies("w-1") }, "w-1 does not answer, and this step would lock it out: it may have certificates of the CA that is dropped: start it, or remove it with `muster remove --dead`, and run the same command again"},
		{"a control plane is off", cluster.RotateCA{Step: cluster.SignNew}, func(s *sim) { s.dies("cp-3") }, "cp-3 does not answer, and this step would lock it out"},
		{"a dead control plane knows the new keys", cluster.RotateCA{Step: cluster.SignNew}, func(s *sim) { s.dies("cp-3") }, "which prints how to replace the keys that it knows"},
		{"an unlisted worker", cluster.RotateCA{Step: cluster.DropFormer}, func(s *sim) { s.Nodes["w-9"] = node("True") }, "w-9 is part of the cluster and would be locked out"},
		{"another algorithm", cluster.RotateCA{Step: cluster.TrustBoth, Algorithm: pki.RSA3072}, func(*sim) {}, "its algorithm is ecdsa-p256"},
		{"no algorithm", cluster.RotateCA{Step: cluster.TrustBoth, Algorithm: "ed25519"}, func(*sim) {}, "choose one of ecdsa-p256, ecdsa-p384, rsa-3072"},
		{"tokens are valid", cluster.RotateCA{Step: cluster.DropFormer}, func(s *sim) { s.Time = long.Add(time.Minute) }, "pods may have tokens of the other key"},
		{"service accounts are only now included", cluster.RotateCA{Step: cluster.DropFormer, ServiceAccounts: true}, func(s *sim) {
			for _, f := range s.Facts {
				delete(f.Rotation, pki.ServiceAccounts)
			}
		}, "complete it without --service-accounts"},
		{"service accounts are included", cluster.RotateCA{Step: cluster.DropFormer, ServiceAccounts: true}, func(*sim) {}, ""},
		{"no new CAs", cluster.RotateCA{Step: cluster.SignNew}, func(s *sim) {
			for name, f := range s.Facts {
				f.Rotation = nil
				s.Facts[name] = f
			}
		}, "the first step creates them"},
	} {
		s := rotating(t, long, pki.Generations(), pki.New)
		test.make(s)
		test.goal.To = pki.New
		_, err := s.Plan(s.State, test.goal)
		if (err == nil) != (test.want == "") || err != nil && !strings.Contains(err.Error(), test.want) {
			t.Errorf("%s: got %v, want %q", test.name, err, test.want)
		}
		var refused *cluster.RefusedError
		if strings.Contains(test.want, "lock it out") && (!errors.As(err, &refused) || !cluster.Unreachable(err)) {
			t.Errorf("%s: %v does not have why the host does not answer", test.name, err)
		}
	}
}

func TestRotationStages(t *testing.T) {
	for _, test := range []struct {
		trusted     []pki.Generation
		signs       pki.Generation
		back, ahead string
	}{
		{[]pki.Generation{pki.Former}, pki.Former, "drop", "trust reissue switch drop"},
		{pki.Generations(), pki.Former, "trust reissue drop", "trust reissue switch drop"},
		{pki.Generations(), pki.New, "trust reissue drop", "trust reissue switch drop"},
		{[]pki.Generation{pki.New}, pki.New, "trust reissue drop", "drop"},
	} {
		s := rotating(t, time.Now(), test.trusted, test.signs)
		for to, want := range map[pki.Generation]string{pki.Former: test.back, pki.New: test.ahead} {
			var names []string
			for _, stage := range s.RotationStages(to) {
				names = append(names, stage.Name)
			}
			if got := strings.Join(names, " "); got != want {
				t.Errorf("%v, %s signs, to %s: %s, want %s", test.trusted, test.signs, to, got, want)
			}
		}
	}
	s := rotating(t, time.Now(), []pki.Generation{pki.New}, pki.New)
	f := s.Facts["cp-1"]
	f.Rotation = nil
	s.Facts["cp-1"] = f
	if len(s.RotationStages(pki.Former)) > 0 {
		t.Error("there is a way back to CAs whose keys are being deleted")
	}
	if s := (cluster.State{Facts: map[string]facts.Facts{"cp-1": {Signs: true}}}); s.Rotating() || len(s.RotationStages(pki.Former)) != 1 || len(s.RotationStages(pki.New)) != 4 {
		t.Error("without a rotation there is no way back, and all stages are left")
	}
}
