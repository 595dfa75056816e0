// SPDX-License-Identifier: Apache-2.0

package topics

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

func TestSearchRanksSections(t *testing.T) {
	all := []section{
		{"text", terms("Problems"), terms("A disk fails. Replace the disk of the host.")},
		{"heading", terms("Disks"), terms("Disks hold the data of a host.")},
		{"apart", terms("Parts"), terms("The pods of a host have a network.")},
		{"pair", terms("Roles"), terms("A control plane schedules the pod network of each large host.")},
		{"key", terms("Settings"), terms("Set maxPods for the addresses of a host.")},
	}
	for words, want := range map[string][]string{
		"disk":             {"heading", "text"},
		"pod network":      {"pair", "apart", "key"},
		"masters":          {"pair"},
		"control-plane":    {"pair"},
		"scheduling":       {"pair"},
		"max pods":         {"key", "apart", "pair"},
		"maxpods":          {"key"},
		"IP":               {"key"},
		"how do I replace": {"text"},
		"unheard-of disks": {"heading", "text"},
		"the":              nil,
		"?":                nil,
		"":                 nil,
	} {
		if got := search(all, words); !slices.Equal(got, want) {
			t.Errorf("%q finds %q, want %q", words, got, want)
		}
	}
	if got := search(all, "host data"); got[0] != "heading" {
		t.Errorf("the rare word does not decide: %q", got)
	}
}

func TestSearchListsFewSections(t *testing.T) {
	var all []section
	for i := range 2 * maxMatches {
		all = append(all, section{name: fmt.Sprint(i), text: terms("pod")})
	}
	if got := search(all, "pod"); len(got) != maxMatches || !slices.IsSorted(got) {
		t.Errorf("found %q", got)
	}
}

func TestMatchesCanBeShown(t *testing.T) {
	m := New(nil)
	for _, s := range m.sections() {
		topic, part, _ := strings.Cut(s.name, " ")
		if text, err := m.Text(topic, part); err != nil || text == "" {
			t.Errorf("muster help %s shows nothing: %v", s.name, err)
		}
	}
	if got := m.Matches("full disk"); !strings.Contains(got, "muster help emergencies a-disk-is-full\n") {
		t.Errorf("full disk finds:\n%s", got)
	}
	if got := m.Matches("xyzzy"); got != "" {
		t.Errorf("xyzzy finds:\n%s", got)
	}
}
