// SPDX-License-Identifier: Apache-2.0

package cluster_test

import (
	"encoding/json"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/muster-project/muster/cluster"
	"github.com/muster-project/muster/internal/pki"
	"github.com/muster-project/muster/internal/step"
	"github.com/muster-project/muster/internal/step/certstep"
	"github.com/muster-project/muster/phases/leave"
	"github.com/muster-project/muster/plan"
	"github.com/muster-project/muster/templates"
)

// A cluster was off until all its certificates had expired. Its members of etcd refuse
// each other, no API server is ready, and no question about nodes, members or revocations
// is answered. All hosts still get new certificates, and nothing else is lost.
func TestApplyAfterAllCertificatesHaveExpired(t *testing.T) {
	for _, size := range []int{1, 3} {
		s := newSim(t, stacked(size, 2)...)
		s.Nodes, s.Members, s.NoRevocations = nil, nil, errors.New("Unauthorized")
		for name, f := range s.Facts {
			f.Member, f.Serves, f.Served = size == 1 && f.Member, false, f.Serves
			s.Facts[name] = f
		}
		p, err := s.Plan(s.State, cluster.Converge{Drain: leave.Drain{Timeout: time.Minute}})
		if err != nil {
			t.Fatalf("%d control planes: %v", size, err)
		}
		s.check(t, p)
		renewed := map[string]int{}
		for _, task := range p.Tasks {
			for _, each := range task.Steps {
				switch each := each.(type) {
				case certstep.Certificate, certstep.Identity:
					renewed[task.Host]++
				case certstep.Authority:
					if task.Host != "cp-1" {
						t.Errorf("%s: %s", task.ID(), each)
					}
				case step.File:
					if each.Path == templates.AuthorizationPath && !each.Keep {
						t.Errorf("%s accepts machines that have left", task.ID())
					}
				}
			}
		}
		for _, h := range s.Inventory.Hosts {
			if renewed[h.Name] < 4 {
				t.Errorf("%s gets %d certificates", h.Name, renewed[h.Name])
			}
		}
	}
}

// Control planes sign for a new machine, and neither for the former one of its name nor
// for one that has left without a successor.
func TestSignersKnowWhoHasLeft(t *testing.T) {
	s := newSim(t, append(stacked(1, 2), "db-1 etcd", "db-2 etcd")...)
	s.Time = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	left := s.Time.Add(-time.Hour)
	for _, name := range []string{"w-1", "db-1", "w-9"} {
		s.Revocations = append(s.Revocations, pki.Revoke(name, nil, left))
	}
	p, err := s.Plan(s.State, cluster.Converge{})
	if err != nil {
		t.Fatal(err)
	}
	for name, want := range map[string]time.Time{"w-1": left, "db-1": left, "w-2": {}, "db-2": {}} {
		if entry := signerHost(t, p, name); entry == nil || !entry.Since.Equal(want) {
			t.Errorf("%s: %+v, want certificates since %s", name, entry, want)
		}
	}
	refused := 0
	for _, task := range p.Tasks {
		for _, each := range task.Steps {
			if absent, ok := each.(step.Absent); ok && strings.HasPrefix(absent.Path, "/etc/muster/hosts/") {
				refused++
				if absent.Path != templates.SignerHostPath("w-9") {
					t.Errorf("%s: %s", task.ID(), absent)
				}
			}
		}
	}
	if refused != 1 {
		t.Errorf("%d hosts are refused, want w-9", refused)
	}
}

func signerHost(t *testing.T, p plan.Plan, name string) *templates.SignerHost {
	t.Helper()
	for _, task := range p.Tasks {
		for _, each := range task.Steps {
			if f, ok := each.(step.File); ok && f.Path == templates.SignerHostPath(name) {
				var entry templates.SignerHost
				if err := json.Unmarshal([]byte(f.Data), &entry); err != nil {
					t.Fatal(err)
				}
				return &entry
			}
		}
	}
	return nil
}
