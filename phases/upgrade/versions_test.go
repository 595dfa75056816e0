// SPDX-License-Identifier: Apache-2.0

package upgrade_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/muster-project/muster/internal/testutil/golden"
	"github.com/muster-project/muster/phases/upgrade"
)

// running returns components from lines such as "cp-1 kube-apiserver 1.36.3".
func running(t testing.TB, lines ...string) []upgrade.Component {
	t.Helper()
	var all []upgrade.Component
	for _, line := range lines {
		f := strings.Fields(line)
		all = append(all, upgrade.Component{Host: f[0], Program: upgrade.Program(f[1]), Version: f[2]})
	}
	return all
}

// The examples of https://kubernetes.io/releases/version-skew-policy/, "Supported version
// skew", with 1.36 as the current version.
func TestSkewPolicy(t *testing.T) {
	one, two := []string{"cp-1 kube-apiserver 1.36.3"}, []string{"cp-1 kube-apiserver 1.36.3", "cp-2 kube-apiserver 1.35.4"}
	for _, c := range []struct {
		servers   []string
		component string // without its version
		supported string // of 1.32 to 1.37
	}{
		{one, "cp-2 kube-apiserver", "1.35 1.36 1.37"}, // with 1.37 it is the newest one
		{one, "w-1 kubelet", "1.33 1.34 1.35 1.36"},
		{two, "w-1 kubelet", "1.33 1.34 1.35"},
		{one, "cp-1 kube-controller-manager", "1.35 1.36"},
		{one, "cp-1 kube-scheduler", "1.35 1.36"},
		// "communicate with a load balancer that can route to any kube-apiserver instance"
		{two, "other kube-controller-manager", "1.35"},
		{two, "other kube-scheduler", "1.35"},
		// Those of muster connect to their own host.
		{two, "cp-1 kube-scheduler", "1.35 1.36"},
		{two, "cp-2 kube-scheduler", "1.34 1.35"},
	} {
		var supported []string
		for minor := 32; minor <= 37; minor++ {
			version := fmt.Sprint("1.", minor)
			if upgrade.Skew(running(t, append(c.servers[:len(c.servers):len(c.servers)], c.component+" v"+version+".0")...)) == nil {
				supported = append(supported, version)
			}
		}
		if got := strings.Join(supported, " "); got != c.supported {
			t.Errorf("%s with %q: got %s, want %s", c.component, c.servers, got, c.supported)
		}
	}
}

// releases are what muster can install in these tests.
var releases = []string{"1.36.8", "1.35.4", "1.36.10", "1.37.3", "1.37.1"}

// The prerequisites of the same page, "Supported component upgrade order", and what muster
// reports otherwise.
func TestCheck(t *testing.T) {
	control := func(version string) []string {
		return []string{"cp-1 kube-apiserver " + version, "cp-1 kube-controller-manager " + version, "cp-1 kube-scheduler " + version}
	}
	var text strings.Builder
	for _, c := range []struct {
		name    string
		running []string
		want    string
	}{
		{"a new cluster", nil, "1.37.3"},
		{"a patch release", control("v1.36.3"), "1.36.10"},
		{"an earlier patch release", control("v1.36.10"), "1.36.8"},
		{"the next minor version", append(control("v1.35.4"), "w-1 kubelet v1.35.4"), "1.36.8"},
		{"two minor versions", append(control("v1.35.4"), "w-1 kubelet v1.35.4"), "1.37.3"},
		{"two minor versions, the first of which muster does not have", control("v1.33.2"), "1.35.4"},
		{"an earlier minor version", control("v1.36.8"), "1.35.4"},
		{"an earlier minor version than muster has", control("v1.39.0"), "1.37.3"},
		{"kubelets three versions behind", append(control("v1.36.8"), "w-1 kubelet v1.34.1", "w-2 kubelet v1.33.1"), "1.37.3"},
		{"kubelets two versions behind", append(control("v1.36.8"), "w-1 kubelet v1.34.1"), "1.37.3"},
		{"an upgrade that was interrupted", append(control("v1.36.8"), "cp-2 kube-apiserver v1.35.4"), "1.36.8"},
		{"another one after it", append(control("v1.36.8"), "cp-2 kube-apiserver v1.35.4"), "1.37.3"},
		{"a scheduler that was left behind", []string{"cp-1 kube-apiserver v1.36.8", "cp-1 kube-scheduler v1.35.4"}, "1.37.3"},
		{"a control plane that was off for two upgrades", append(control("v1.37.1"), "cp-2 kube-apiserver v1.35.4"), "1.37.3"},
		{"no version", control("v1.36.8"), "latest"},
		{"another Kubernetes", control("v2.0.0"), "1.37.3"},
		{"another program", []string{"cp-1 kube-proxy 1.36.8"}, "1.36.8"},
	} {
		fmt.Fprintf(&text, "%s:\n  %v\n", c.name, upgrade.Check(running(t, c.running...), c.want, releases))
	}
	golden.Equal(t, "versions.golden", []byte(text.String()))
}

// state has the minor versions of programs in the order in which an upgrade replaces them.
type state [6]int

var programs = []string{
	"cp-1 kube-apiserver", "cp-1 kube-controller-manager", "cp-2 kube-apiserver", "cp-2 kube-controller-manager", "w-1 kubelet", "w-2 kubelet",
}

func (s state) running(t *testing.T) []upgrade.Component {
	t.Helper()
	var lines []string
	for i, program := range programs {
		lines = append(lines, fmt.Sprintf("%s 1.%d.0", program, s[i]))
	}
	return running(t, lines...)
}

// However often upgrades are interrupted, and whatever version is wanted next, Check allows
// only steps that the policy supports, and names one that leads on.
func TestEveryWayFollowsThePolicy(t *testing.T) {
	const first, last = 30, 36
	var all []string
	for minor := first; minor <= last; minor++ {
		all = append(all, fmt.Sprintf("1.%d.0", minor))
	}
	begin := state{first, first, first, first, first, first}
	seen := map[state]bool{begin: true}
	for next := []state{begin}; len(next) > 0; next = next[1:] {
		s := next[0]
		now := s.running(t)
		if err := upgrade.Skew(now); err != nil {
			t.Fatalf("%v: %v", s, err)
		}
		for minor := first; minor <= last; minor++ {
			err := upgrade.Check(now, all[minor-first], all)
			if err != nil {
				leadsOn(t, s, err, all)
				continue
			}
			for i := range s {
				if s[i] == minor {
					continue
				}
				after := s
				after[i] = minor
				if !seen[after] {
					seen[after] = true
					next = append(next, after)
				}
				if i < 4 {
					break // the next program waits for it; kubelets wait for none
				}
			}
		}
	}
	if !seen[state{last, last, last, last, last, last}] || !seen[state{last, last, last, last, last - 3, last}] {
		t.Errorf("only %d states were reached", len(seen))
	}
}

// leadsOn checks that the release which an error names is possible, and changes something.
func leadsOn(t *testing.T, s state, err error, releases []string) {
	t.Helper()
	var step *upgrade.StepError
	if !errors.As(err, &step) || step.Next == "" {
		t.Fatalf("%v: %v", s, err)
	}
	if err := upgrade.Check(s.running(t), step.Next, releases); err != nil {
		t.Fatalf("%v: %v, but that is not possible either: %v", s, step, err)
	}
	if same := strings.Repeat(step.Next+" ", len(s)); !step.Downgrade && same == strings.Join(versionsOf(s), " ")+" " {
		t.Fatalf("%v: %v, which it has", s, step)
	}
}

func versionsOf(s state) []string {
	var all []string
	for _, minor := range s {
		all = append(all, fmt.Sprintf("1.%d.0", minor))
	}
	return all
}

func TestParseAPIServer(t *testing.T) {
	c, err := upgrade.ParseAPIServer("cp-1", []byte(`{"major":"1","minor":"36+","gitVersion":"v1.36.3-rc.1+a1b2","platform":"linux/amd64"}`))
	if err != nil || c.String() != "kube-apiserver on cp-1 has 1.36.3-rc.1+a1b2" {
		t.Errorf("got %s, %v", c, err)
	}
	for _, answer := range []string{"", "{}", `{"gitVersion":"master"}`} {
		if _, err := upgrade.ParseAPIServer("cp-1", []byte(answer)); err == nil || !strings.Contains(err.Error(), "cp-1") {
			t.Errorf("%q: %v", answer, err)
		}
	}
}

func FuzzCheck(f *testing.F) {
	for _, seed := range []string{"1.36.3", "v1.37.0-rc.1", "1.99999999999999999999", "1", "", "1.36", "1.-1.0", "2.0.0", " v1.36.3 x"} {
		f.Add(seed, "1.36.3")
		f.Add("1.36.3", seed)
	}
	f.Fuzz(func(t *testing.T, has, want string) {
		c := []upgrade.Component{{Host: "cp-1", Program: upgrade.APIServer, Version: has}}
		err := upgrade.Check(c, want, []string{has, want, "1.36.3"})
		if err == nil && upgrade.Skew(c) != nil {
			t.Errorf("%q to %q is possible, but %v", has, want, upgrade.Skew(c))
		}
	})
}
