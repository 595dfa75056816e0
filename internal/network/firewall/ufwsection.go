// SPDX-License-Identifier: Apache-2.0

package firewall

import (
	"fmt"
	"strings"
)

// The first and the last line of muster's section in a file of ufw.
const (
	sectionBegin = "# BEGIN muster\n"
	sectionEnd   = "# END muster\n"
)

// UFWSection has rules that the commands of ufw cannot express, for a file that ufw passes to iptables-restore after
// the administrator's rules (ufw-framework(8)).
type UFWSection struct {
	Path  string
	Rules string // empty if there are none
}

// UFWSections returns the rules for translated connections, for IPv4 and IPv6.
func (r Rules) UFWSections() []UFWSection {
	all := []UFWSection{{Path: "/etc/ufw/after.rules"}, {Path: "/etc/ufw/after6.rules"}}
	for _, a := range r.Forward {
		if !a.Translated {
			continue
		}
		section, chain := &all[0], "ufw-after-forward"
		if a.To.Addr().Is6() {
			section, chain = &all[1], "ufw6-after-forward"
		}
		section.Rules += fmt.Sprintf("-A %s -d %s -m conntrack --ctstate DNAT", chain, a.To)
		if a.NotVia.IsValid() {
			section.Rules += " ! --ctorigdst " + a.NotVia.String()
		}
		section.Rules += " -j ACCEPT\n"
	}
	return all
}

// Table returns the rules as input for iptables-restore, or "" if there are none.
func (s UFWSection) Table() string {
	if s.Rules == "" {
		return ""
	}
	return "*filter\n" + s.Rules + "COMMIT\n"
}

// In returns the content of the file with the section in place of a former one, or at its end.
func (s UFWSection) In(text string) string {
	section := ""
	if s.Rules != "" {
		section = sectionBegin + s.Table() + sectionEnd
	}
	before, rest, _ := strings.Cut(text, sectionBegin)
	if _, after, found := strings.Cut(rest, sectionEnd); found {
		return before + section + after
	}
	if section != "" && text != "" && !strings.HasSuffix(text, "\n") {
		text += "\n"
	}
	return text + section
}
