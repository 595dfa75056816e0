// SPDX-License-Identifier: Apache-2.0

package faults_test

import (
	"slices"
	"strings"
	"time"

	"github.com/muster-project/muster/e2e/fakefleet"
)

// testFound repeats faults that muster did not survive once. They have names, as the faults of a seed change with the plans.
func (s suite) testFound() {
	for _, c := range []struct {
		title, story string
		in           string // the story that has the fault
		kind, victim string
		size         int
		at           fakefleet.Point // What is a part of it
	}{
		{"a member fails before another one is restarted", "new bundle", "new bundle", "reboot", "cp-1", 0, fakefleet.Point{Host: "cp-2", What: "as muster-etcd", After: true}},
		{"a boot applies kernel parameters", "reset of half an install", "install", "reboot", "w-1", 0, fakefleet.Point{Host: "w-1", What: "sysctl.d/zz-muster.conf", After: true}},
		{"kubelets get certificates from a clock that is ahead", "install", "install", "wrong clock", "cp-1", 2, fakefleet.Point{Host: "w-1", What: "unit kubelet.service"}},
		{"a signer's clock is stepped", "undo of half a change", "change", "wrong clock", "cp-1", 4, fakefleet.Point{Host: "cp-1", What: "directory /etc/kubernetes/pki/etcd", After: true}},
	} {
		before := s.fired[c.kind]
		passed := s.test(c.title, 0, c.story, func(i *injector, o outcome) []fault {
			if o.name != c.in {
				return nil
			}
			at := slices.IndexFunc(o.points, func(p fakefleet.Point) bool {
				return p.Host == c.at.Host && p.After == c.at.After && strings.Contains(p.What, c.at.What)
			})
			if at < 0 {
				i.t.Fatalf("%s has no point %s", o.name, c.at)
			}
			kind := kinds()[slices.IndexFunc(kinds(), func(k kind) bool { return k.name == c.kind })]
			return []fault{{kind: kind, at: o.points[at], victim: i.fleet.Machine(c.victim), lasts: 20 * time.Second, size: c.size}}
		})
		if passed && s.fired[c.kind] == before {
			s.Errorf("%s: the fault has not happened", c.title)
		}
	}
}
