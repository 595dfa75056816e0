// SPDX-License-Identifier: Apache-2.0

package step

import (
	"context"
	"io"
	"regexp"
	"time"

	"golang.org/x/mod/semver"

	"github.com/muster-project/muster/internal/agent/host"
)

// CNIPlugin describes a program of github.com/containernetworking/plugins. Calico, Cilium and Multus replace
// some of them whenever their pods start.
type CNIPlugin struct {
	Version string // such as v1.10.0
	Used    bool   `json:",omitempty"` // by muster's own network, which accepts no older one
}

// pluginAbout matches what a plugin prints without a command (pkg/utils/buildversion).
var pluginAbout = regexp.MustCompile(`(?m)^CNI \S+ plugin (v[0-9.]+)?`)

// yields reports whether another program's copy of the plugin stays: a newer one, or one that has replaced
// muster's and does not break the network.
func (p CNIPlugin) yields(ctx context.Context, h *host.Host, name string) bool {
	if p.Version == "" {
		return false
	}
	written := writtenSum(h, name)
	if sum, err := h.Sum(name); err != nil || sum == written {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, time.Minute)
	defer cancel()
	out, _ := CombinedOutput(ctx, h, nil, name) // a copy that does not run is replaced
	about := pluginAbout.FindStringSubmatch(out)
	if about == nil {
		return false
	}
	order := semver.Compare(about[1], p.Version)
	return order > 0 || written != "" && (order == 0 || !p.Used)
}

// CombinedOutput runs a program, and returns its standard output and error.
func CombinedOutput(ctx context.Context, h *host.Host, stdin io.Reader, argv ...string) (string, error) {
	out, err := h.Exec.Run(ctx, stdin, append([]string{"sh", "-c", `exec "$@" 2>&1`, "sh"}, argv...)...)
	return string(out), err
}
