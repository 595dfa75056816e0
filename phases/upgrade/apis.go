// SPDX-License-Identifier: Apache-2.0

package upgrade

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/muster-project/muster/internal/kube/apiuse"
	"github.com/muster-project/muster/phases/preflight"
)

// APIs returns which deprecated APIs clients request, by API server, as pool.APIUse returns
// them. Those that the wanted version lacks are errors. From is the oldest version of the API
// servers; within a minor version no API is removed, and nothing is found.
func APIs(reports map[string]apiuse.Report, from, want string) ([]preflight.Finding, error) {
	has, err := minor(from)
	if err != nil {
		return nil, err
	}
	wanted, err := minor(want)
	if err != nil || wanted <= has {
		return nil, err
	}
	hosts := slices.Sorted(maps.Keys(reports))
	all := apiuse.Merge(slices.Collect(maps.Values(reports))...)
	var breaks, later []preflight.Finding
	for _, u := range all.Uses {
		removed, err := minor(u.Removed)
		goes := err == nil
		// Audit logs also have requests from before the last upgrade.
		if goes && removed <= has || len(u.Clients) == 0 && u.Internal > 0 {
			continue
		}
		measured := describe(u, all.Since)
		for _, host := range hosts {
			if !slices.ContainsFunc(reports[host].Uses, func(one apiuse.Use) bool { return one.API == u.API }) {
				continue
			}
			if goes && removed <= wanted {
				breaks = append(breaks, found(removedAPIs, host, measured))
			} else {
				later = append(later, found(deprecatedAPIs, host, measured))
			}
		}
	}
	return append(breaks, later...), nil
}

// mostClients is how many clients of an API are named.
const mostClients = 5

// describe names an API and its clients.
func describe(u apiuse.Use, since time.Time) string {
	text := u.String()
	if u.Removed != "" {
		text += ", removed in " + u.Removed
	}
	var clients []string
	for _, c := range u.Clients[:min(len(u.Clients), mostClients)] {
		clients = append(clients, c.String())
	}
	switch {
	case len(clients) == 0 && since.IsZero():
		return text + ": there is no audit log that names the clients"
	case len(clients) == 0:
		return fmt.Sprintf("%s: the audit log, which begins on %s, has no client", text, since.UTC().Format(apiuse.TimeFormat))
	}
	if more := len(u.Clients) - len(clients) + u.More; more > 0 {
		clients = append(clients, fmt.Sprintf("and %d more", more))
	}
	return text + ": " + strings.Join(clients, ", ")
}
