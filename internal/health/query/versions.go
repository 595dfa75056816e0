// SPDX-License-Identifier: Apache-2.0

package query

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"sync"

	"k8s.io/apimachinery/pkg/util/version"

	"github.com/muster-project/muster/inventory"
	"github.com/muster-project/muster/phases/upgrade"
)

// APIVersion is the version of an API server.
type APIVersion struct {
	Version string // such as 1.37.3
	// Emulated is the minor version whose APIs it has, such as 1.36: that of its own version,
	// or an older one as long as an upgrade can be undone.
	Emulated string
}

// APIVersions returns the versions of the API servers on the named hosts that answer.
func APIVersions(ctx context.Context, inv inventory.Inventory, control []string, r Runner) map[string]APIVersion {
	all := make(map[string]APIVersion)
	var mu sync.Mutex
	var asked sync.WaitGroup
	for _, host := range control {
		asked.Go(func() {
			out, err := Get(ctx, inv, []string{host}, r, upgrade.VersionPath)
			if err != nil {
				return // it is not running
			}
			if v, err := parseAPIVersion(host, out); err == nil {
				mu.Lock()
				defer mu.Unlock()
				all[host] = v
			}
		})
	}
	asked.Wait()
	return all
}

// parseAPIVersion decodes the answer of an API server to upgrade.VersionPath.
func parseAPIVersion(host string, answer []byte) (APIVersion, error) {
	server, err := upgrade.ParseAPIServer(host, answer)
	if err != nil {
		return APIVersion{}, err
	}
	v := APIVersion{strings.TrimPrefix(server.Version, "v"), MinorOf(server.Version)}
	var emulation struct{ EmulationMajor, EmulationMinor string }
	if err := json.Unmarshal(answer, &emulation); err == nil && emulation.EmulationMinor != "" {
		v.Emulated = emulation.EmulationMajor + "." + emulation.EmulationMinor
	}
	return v, nil
}

// Emulates reports whether the API server has the APIs of an older version, to which the
// cluster can return.
func Emulates(v APIVersion) bool { return MinorOf(v.Version) != v.Emulated }

// MinorOf returns the minor version of a release, such as 1.37, or "" for another text.
func MinorOf(release string) string {
	v, err := version.ParseGeneric(release)
	if err != nil {
		return ""
	}
	return fmt.Sprintf("%d.%d", v.Major(), v.Minor())
}

// Later reports whether a version is later than another one. A text that is no version is
// earlier than all.
func Later(a, b string) bool {
	v, err := version.ParseGeneric(a)
	if err != nil {
		return false
	}
	other, err := version.ParseGeneric(b)
	return err != nil || v.GreaterThan(other)
}

// Latest returns the latest of some versions, or "" if there is none.
func Latest(versions []string) string {
	found := ""
	for _, v := range versions {
		if Later(v, found) {
			found = v
		}
	}
	return found
}
