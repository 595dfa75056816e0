// SPDX-License-Identifier: Apache-2.0

// Package fapolicy describes the rules that a cluster needs from fapolicyd, which denies the execution of programs
// that no package has installed.
package fapolicy

import (
	"slices"
	"strings"
)

// Dirs returns the directories from which a node executes programs: muster's, the CNI plugins, and those of
// images and volumes. fapolicyd sees the target of a link, so a rule for /opt/muster/bin is not enough.
func Dirs() []string {
	return []string{"/opt/muster/", "/opt/cni/", "/var/lib/containerd/", "/run/containerd/", "/var/lib/kubelet/"}
}

const allow = "allow perm=any all : dir="

// Remedy describes how to add the rules. The first rule that matches decides, and the first stock rule that denies is
// in 30-patterns.rules.
func Remedy() string {
	return "write a line `" + allow + "DIR` for each of " + strings.Join(Dirs(), ", ") + " into /etc/fapolicyd/rules.d/25-muster.rules, and run: fagenrules --load"
}

// Missing returns those of Dirs that the rules (fapolicyd.rules(5)) do not allow for all programs before they deny
// the execution of all files. It does not evaluate narrower rules, sets or the trust database.
func Missing(rules string) []string {
	missing := Dirs()
	for line := range strings.Lines(rules) {
		rule := strings.Join(strings.Fields(line), " ")
		if strings.HasPrefix(rule, "deny") && strings.HasSuffix(rule, " all : all") && !strings.Contains(rule, "perm=open") {
			break
		}
		prefixes, ok := strings.CutPrefix(rule, allow)
		if !ok {
			continue
		}
		for prefix := range strings.SplitSeq(prefixes, ",") {
			missing = slices.DeleteFunc(missing, func(dir string) bool { return prefix != "" && strings.HasPrefix(dir, prefix) })
		}
	}
	return missing
}
