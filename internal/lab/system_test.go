// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"slices"
	"strings"
	"testing"
)

func TestEachSystemHasAScriptAndAnImageOfItsOwn(t *testing.T) {
	var images []string
	for _, s := range systems() {
		if script, err := s.script(); err != nil || (script == "") != s.isDefault() {
			t.Errorf("%s: %v: %q", s.name, err, script)
		}
		if slices.Contains(images, s.image()) {
			t.Errorf("%s shares %s", s.name, s.image())
		}
		images = append(images, s.image())
		for _, other := range systems() {
			if s.name != other.name && strings.HasPrefix(s.kind()+"-", other.kind()+"-") {
				t.Errorf("images of %s would be pruned as those of %s", s.name, other.name)
			}
		}
	}
}

func TestWithSystems(t *testing.T) {
	for names, want := range map[string]string{
		"":                     "debian debian debian",
		"redhat":               "redhat redhat redhat",
		"redhat next ubuntu24": "redhat next ubuntu24",
		"redhat next":          "2 systems for 3 machines",
		"rocky":                `unknown system "rocky": choose from debian, ubuntu22`,
	} {
		machines, err := WithSystems(Standard(1, 2, 0, 0), strings.Fields(names)...)
		var spec Spec
		if err == nil {
			spec, err = Spec{Machines: machines}.withDefaults()
		}
		var got []string
		for _, m := range spec.Machines {
			got = append(got, m.System)
		}
		if err != nil {
			got = append(got, err.Error())
		}
		if !strings.Contains(strings.Join(got, " "), want) {
			t.Errorf("%q: got %q, want %q", names, got, want)
		}
	}
}

func TestAMachineKeepsItsSystem(t *testing.T) {
	before := record{Name: "demo", Machines: []machineRecord{{Name: "cp-1"}}}
	if _, err := machineFor(before, Machine{Name: "cp-1", System: DefaultSystem}); err != nil {
		t.Errorf("a lab from before there were systems: %v", err)
	}
	if _, err := machineFor(before, Machine{Name: "cp-1", System: "redhat"}); err == nil || !strings.Contains(err.Error(), "has the system debian, not redhat") {
		t.Errorf("got %v", err)
	}
}
