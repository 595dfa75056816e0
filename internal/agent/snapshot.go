// SPDX-License-Identifier: Apache-2.0

package agent

import (
	"bufio"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/muster-project/muster/internal/agent/host"
	"github.com/muster-project/muster/internal/system/mountinfo"
)

// Snapshot describes everything on the host that an install may change, as sorted lines:
// files, links, addresses, routes, rules, nftables, IPVS and mounts. Two snapshots of an
// unchanged host are equal.
func Snapshot(ctx context.Context, h *host.Host, k Kernel) ([]string, error) {
	all, err := k.Network(ctx)
	if err != nil {
		return nil, fmt.Errorf("take snapshot: %w", err)
	}
	for _, part := range []func(context.Context, *host.Host) ([]string, error){
		fileLines, nftLines, ipvsLines, mountLines,
	} {
		lines, err := part(ctx, h)
		if err != nil {
			return nil, fmt.Errorf("take snapshot: %w", err)
		}
		all = append(all, lines...)
	}
	slices.Sort(all)
	return all, nil
}

// passing matches lines that change without an install: elements of nftables sets, such as
// the addresses that fail2ban blocks, and what systemd mounts for logins and services.
var passing = regexp.MustCompile(`^nft [^:]*: (elements = .*|.*,|[^{]* })$|^mount /run/(user|credentials)/`)

// Difference lists the lines that are in one snapshot only, with the prefix "- " if it is
// before, and "+ " if it is now.
func Difference(before, now []string) []string {
	if slices.ContainsFunc(before, oldFile.MatchString) {
		before, now = comparable(before), comparable(now)
	}
	before, now = slices.DeleteFunc(slices.Clone(before), passing.MatchString), slices.DeleteFunc(slices.Clone(now), passing.MatchString)
	var diff []string
	for _, line := range before {
		if _, found := slices.BinarySearch(now, line); !found {
			diff = append(diff, "- "+line)
		}
	}
	for _, line := range now {
		if _, found := slices.BinarySearch(before, line); !found {
			diff = append(diff, "+ "+line)
		}
	}
	return diff
}

// nftLines lists tables, chains and rules; -s leaves counters out.
func nftLines(ctx context.Context, h *host.Host) ([]string, error) {
	out, err := h.Exec.Run(ctx, nil, "nft", "-s", "list", "ruleset")
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil // no nft on this host
	}
	if err != nil {
		return nil, err
	}
	var lines []string
	table := ""
	for line := range strings.Lines(string(out)) {
		line = strings.TrimSpace(line)
		if strings.HasPrefix(line, "table ") {
			table = strings.TrimSuffix(line, " {")
		}
		if line != "" && line != "}" {
			lines = append(lines, fmt.Sprintf("nft %s: %s", table, line))
		}
	}
	return lines, nil
}

// ipvsLines lists the virtual services and real servers without their counters.
func ipvsLines(_ context.Context, h *host.Host) ([]string, error) {
	f, err := os.Open(h.Path("/proc/net/ip_vs"))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	defer f.Close()
	var lines []string
	scan := bufio.NewScanner(f)
	for scan.Scan() {
		fields := strings.Fields(scan.Text())
		if len(fields) < 2 || fields[1] == "RemoteAddress:Port" {
			continue // headings appear when the module is loaded
		}
		if fields[0] == "TCP" || fields[0] == "UDP" || fields[0] == "SCTP" || fields[0] == "->" {
			lines = append(lines, "ipvs "+strings.Join(fields[:min(4, len(fields))], " "))
		}
	}
	return lines, scan.Err()
}

func mountLines(_ context.Context, h *host.Host) ([]string, error) {
	mounts, err := mountPoints(h)
	for i, m := range mounts {
		mounts[i] = mountLine(m)
	}
	return mounts, err
}

func mountLine(point string) string { return "mount " + point }

// mountPoints returns the host's mount points in the order they were mounted.
func mountPoints(h *host.Host) ([]string, error) {
	f, err := os.Open(h.Path("/proc/self/mountinfo"))
	if err != nil {
		return nil, err
	}
	defer f.Close()
	return mountinfo.Points(f)
}

func snapshotPath(h *host.Host) string { return h.Path(StateDir + "/before.json") }

// readSnapshot returns nil if none was taken.
func readSnapshot(h *host.Host) ([]string, error) {
	data, err := os.ReadFile(snapshotPath(h))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	var lines []string
	err = json.Unmarshal(data, &lines)
	return lines, err
}

// keepSnapshot takes the snapshot that a later reset compares with. It keeps an existing
// one, which is from before the first install.
func keepSnapshot(ctx context.Context, h *host.Host, k Kernel) error {
	if _, err := os.Stat(snapshotPath(h)); err == nil {
		return nil
	}
	lines, err := Snapshot(ctx, h, k)
	if err != nil {
		return err
	}
	data, err := json.Marshal(lines)
	if err != nil {
		return err
	}
	return h.WriteFile(StateDir+"/before.json", 0o600, "", strings.NewReader(string(data)))
}
