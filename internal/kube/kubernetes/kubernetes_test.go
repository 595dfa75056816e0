// SPDX-License-Identifier: Apache-2.0

package kubernetes_test

import (
	"slices"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/util/version"

	"github.com/muster-project/muster/internal/kube/kubernetes"
)

// The table has consecutive minor releases, so that a cluster can be upgraded from one to the
// next.
func TestReleases(t *testing.T) {
	all := kubernetes.Releases()
	for i, r := range all {
		v, err := version.ParseSemantic(r.Version)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := time.Parse(time.RFC3339, r.Date); err != nil {
			t.Errorf("%s: %v", r.Version, err)
		}
		if newest := version.MustParseSemantic(all[0].Version); int(v.Minor()) != int(newest.Minor())-i {
			t.Errorf("%s: want one release of each minor, the newest first", r.Version)
		}
	}
	if kubernetes.Newest() != all[0] {
		t.Errorf("the newest is %v", kubernetes.Newest())
	}
}

func TestNearest(t *testing.T) {
	all := kubernetes.Releases()
	newest, middle, oldest := all[0].Version, all[1].Version, all[2].Version
	for v, want := range map[string]string{
		newest: newest, middle: middle, oldest: oldest,
		all[1].Minor():           middle,
		all[1].Minor() + ".0":    middle,
		all[1].Minor() + ".99":   middle,
		"v" + all[1].Minor():     middle,
		all[2].Minor() + ".99":   oldest,
		"1.2.3":                  oldest,
		"1.999.0":                newest,
		"2.0.0":                  newest,
		"latest":                 newest,
		"":                       newest,
		"1":                      newest,
		all[2].Minor() + ".0-rc": oldest,
	} {
		if got := kubernetes.Nearest(v).Version; got != want {
			t.Errorf("%q: got %s, want %s", v, got, want)
		}
	}
}

func TestSupported(t *testing.T) {
	for _, r := range kubernetes.Releases() {
		if !kubernetes.Supported(r.Version) || !kubernetes.Supported(r.Minor()+".0") || kubernetes.Supported(r.Minor()+"0.1") || kubernetes.Supported(r.Minor()) {
			t.Errorf("releases of %s", r.Minor())
		}
	}
	if kubernetes.Supported("1.2.3") || kubernetes.Supported("") {
		t.Error("a version of no supported minor release is accepted")
	}
}

func TestMinors(t *testing.T) {
	var minors []string
	for _, r := range kubernetes.Releases() {
		minors = append(minors, r.Minor())
	}
	slices.Reverse(minors)
	if got, want := kubernetes.Minors(), minors[0]+", "+minors[1]+" and "+minors[2]; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
