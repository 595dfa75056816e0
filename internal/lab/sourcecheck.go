// SPDX-License-Identifier: Apache-2.0

package lab

import (
	"context"
	"fmt"
	"os/exec"
	"strings"

	"github.com/vishvananda/netns"
)

// sourceRules returns the input of nft that makes the bridge drop packets whose source is not
// the address of the machine that sent them, or that removes these rules.
func sourceRules(r record) string {
	const table = "table bridge source-check"
	rules := table + "\ndelete " + table + "\n"
	if !r.SourceCheck {
		return rules
	}
	rules += table + " {\nchain prerouting {\ntype filter hook prerouting priority filter\n"
	for _, m := range r.Machines {
		rules += fmt.Sprintf("iifname %q ip saddr != %s counter drop\n", tapOf(m.Address), m.Address)
		rules += fmt.Sprintf("iifname %q ip6 saddr != { ::, fe80::/10, %s } counter drop\n", tapOf(m.Address), address6Of(m.Address))
	}
	return rules + "}\n}\n"
}

// checkSources applies sourceRules in the lab's namespace.
func checkSources(ctx context.Context, ns netns.NsHandle, r record) error {
	cmd := exec.CommandContext(ctx, "nft", "-f", "-")
	cmd.Stdin = strings.NewReader(sourceRules(r))
	return onThread(ns, -1, func() error {
		if out, err := cmd.CombinedOutput(); err != nil {
			return fmt.Errorf("filter source addresses: %s %s: it needs the package nftables and a kernel with NF_TABLES_BRIDGE", err.Error(), lastLines(string(out), 3))
		}
		return nil
	})
}
