// SPDX-License-Identifier: Apache-2.0

package fapolicy

import (
	"slices"
	"testing"
)

func TestMissing(t *testing.T) {
	const deny = "deny_audit perm=execute all : all\n"
	var all string
	for _, dir := range Dirs() {
		all += allow + dir + "\n"
	}
	for name, test := range map[string]struct {
		rules string
		want  []string
	}{
		"those of the remedy": {all + deny, nil},
		"after the denial":    {deny + all, Dirs()},
		"only the links":      {allow + "/opt/muster/bin/\n" + deny, Dirs()},
		"a comment":           {"#" + allow + "/\n", Dirs()},
		"a further condition": {allow + "/opt/ trust=1\n", Dirs()},
		"parents in a list":   {"allow  perm=any all : dir=/opt/,/var/lib/\n" + deny, []string{"/run/containerd/"}},
	} {
		if got := Missing(test.rules); !slices.Equal(got, test.want) {
			t.Errorf("%s: got %q, want %q", name, got, test.want)
		}
	}
}
